/** The cluster simulator, as `deno task sweep` runs it. */
import { type Outcome, outcomeOf, type Simulator } from "../sweep/simulator.ts";
import { NO_OVERRIDES, optionsOf, type Overrides, replayCommand } from "./overrides.ts";
import { simulate } from "./simulation.ts";
import { SITUATIONS } from "./situation.ts";

async function run(seed: number, overrides: Overrides): Promise<Outcome> {
  const { violation, counts } = await simulate(optionsOf(seed, overrides));
  if (violation === null) return outcomeOf({ violations: [], counts });
  throw new Error(`${violation.rule}: ${violation.text}\nTrace: ${replayCommand(seed, overrides)}`);
}

function hasReadReplicas(seed: number): boolean {
  const { readReplicaCount, programCount } = optionsOf(seed, NO_OVERRIDES);
  return readReplicaCount > 0 && programCount > 0;
}

/** Clusters with the members, clients and faults that the seed draws. */
export const RAFT: Simulator = {
  requiredEvents: SITUATIONS,
  run: (seed) => run(seed, NO_OVERRIDES),
};

/** Only clusters with read replicas: each run takes the options of the next seed that has some. */
export const READ_REPLICAS: Simulator = {
  requiredEvents: [],
  run(seed) {
    let like = seed + 1;
    while (!hasReadReplicas(like)) like++;
    return run(seed, { ...NO_OVERRIDES, like });
  },
};
