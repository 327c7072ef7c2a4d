/** One seeded run of the queue's simulation, for its test and for `deno task sweep`. */
import { createHash } from "node:crypto";
import { nextTick } from "node:process";
import { World } from "../../../../src/testing/simulator/world.ts";
import { Simulation } from "./simulation.ts";

const ROUNDS = 80;

/** What a set of runs must have exercised. A single run may miss some. */
export const REQUIRED_EVENTS: readonly string[] = [
  "duplicates",
  "successors",
  "cancelled jobs",
  "cancelled attempts",
  "requeued dead letters",
  "attempts ended by a crash",
  "attempts ended by a stop",
  "claims by Next",
  "wake-ups",
  "cancellations of large jobs",
  "cancellations of unclaimed jobs that must run alone",
  "outages at the start of a job",
  "claims lost in an outage",
  "lost responses",
  "workers that drain",
  "jobs that died of crashes",
  "foreign keys among the claims",
  "nested backlogs",
];

/**
 * The store's level at the start and halfway, and the share of workers that lack the Jobs service.
 */
const MODES = {
  "by comparison": { levels: [5, 5], oldShare: 0 },
  "with Next and Wait": { levels: [7, 7], oldShare: 0 },
  "in both ways at once": { levels: [7, 7], oldShare: 0.5 },
  "while the level rises": { levels: [6, 7], oldShare: 0 },
};

/** Runs one seed, and adds how often each thing has happened to `counts`. Returns its trace. */
async function runSimulation(seed: number, mode: unknown, counts: Record<string, number>) {
  const world = new World(seed);
  // A worker's chains of promises are longer than a member's.
  world.drainMicrotasks = () => new Promise((resolve) => nextTick(resolve));
  world.eventRounds = 2;
  const simulation = new Simulation(world, mode, counts);
  let result = null as { error?: unknown } | null;
  simulation.run(ROUNDS).then(() => result = {}, (error) => result = { error });
  await world.runUntil(Infinity, () => result !== null);
  if (result !== null && !("error" in result)) return simulation.trace;
  const trace = simulation.trace.slice(-30).join("\n");
  throw new Error(`Seed ${seed} failed after:\n${trace}`, { cause: result?.error });
}

/**
 * Runs one seed, which also chooses how workers claim jobs.
 * @returns a hash of the history, and the kinds of event that occurred in it
 * @throws if the queue departs from its model
 */
export async function simulateJobs(
  seed: number,
): Promise<{ digest: string; events: Iterable<string> }> {
  const modes = Object.values(MODES);
  const counts: Record<string, number> = {};
  const trace = await runSimulation(seed, modes.at(seed % modes.length), counts);
  return {
    digest: createHash("sha256").update(JSON.stringify([trace, counts])).digest("hex"),
    events: Object.keys(counts).filter((name) => counts[name] > 0),
  };
}
