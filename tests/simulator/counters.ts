/**
 * Counters and key leases in a cluster under faults. The oracle predicts every result and every
 * lease.
 *
 * Left out, beside what `raft_simulators.ts` lists:
 * - Users and the quota for these commands: they go straight to the log, so that invalid ones reach
 *   the state machine. The services' tests cover both.
 * - Keys of other workloads: those predict their own values.
 */
import { MemberError } from "../../src/backend/errors.ts";
import { Login } from "../../src/proto/login.ts";
import type { SimOptions } from "../../src/testing/simulator/sim_options.ts";
import { outcomeOf, type Simulator } from "../sweep/simulator.ts";
import { NO_OVERRIDES, optionsOf } from "./overrides.ts";
import type { CheckedCluster } from "./cluster/checked_cluster.ts";
import { randomCounterCommand } from "../core/state_machine/random_counters.ts";
import { simulate } from "./simulation.ts";

const STORM_MS = 10_000;
const PAUSE_MS = 40;

/** Proposes random commands through random members, and sends some again through another. */
function proposeCounters({ world, nodes, oracle, verdict }: CheckedCluster): void {
  const prng = world.prngFor("counters");
  const send = ({ kind, body }, identity) => {
    const { clock, member } = nodes[prng.between(0, nodes.length)];
    if (member === null) return;
    clock.run(() => {
      // These commands bypass the services and their quota, as internal ones do.
      member.propose(kind, body, { identity, login: Login.Internal }).then(
        ({ reason }) => verdict.count(`counters: ${reason ?? "applied"}`),
        (error) => error instanceof MemberError || verdict.report("simulator", error.stack),
      );
    });
  };
  const next = (sequence) => {
    if (world.nowMs >= STORM_MS) return;
    const kvs = [...oracle.model.stateAt(oracle.model.revision).values()];
    const leases = kvs.filter(({ key }) => key[0] === 0x7e).map(({ lease }) => lease);
    const command = randomCounterCommand(prng, leases);
    const identity = { client: 0xc0c0n, sequence };
    send(command, identity);
    if (prng.chance(0.2)) world.after(100, () => send(command, { ...identity, ageMs: 100 }));
    world.after(PAUSE_MS, () => next(sequence + 1));
  };
  world.after(PAUSE_MS, () => next(1));
}

/**
 * A network that reorders appends carries about one per round trip. If each has a single entry and
 * that takes longer than `PAUSE_MS`, the commands above would pile up until all calls time out.
 */
function timingOf({ network, timing }: SimOptions): SimOptions["timing"] {
  const isTooSlow = !network.isOrdered && network.delayMaxMs > PAUSE_MS &&
    timing.appendBytesMax === 1;
  return isTooSlow ? { ...timing, appendBytesMax: 4_096 } : timing;
}

/** The cluster simulator with counters. */
export const COUNTERS: Simulator = {
  requiredEvents: ["counters: applied"],
  async run(seed) {
    const drawn = optionsOf(seed, { ...NO_OVERRIDES, stormMs: STORM_MS });
    const options = { ...drawn, userCount: 0, timing: timingOf(drawn) };
    const { violation, counts } = await simulate(options, false, proposeCounters);
    const violations = violation === null ? [] : [`${violation.rule}: ${violation.text}`];
    return outcomeOf({ violations, counts });
  },
};
