/**
 * The cluster simulator, as `deno task sweep` runs it.
 *
 * Left out of every run:
 * - The code of earlier releases: they would share the process. A member only lowers its feature
 *   level here, and `tests/upgrade/` runs the real ones.
 * - TLS, client certificates, scoped tokens, the time of password hashing, and the wire encoding of
 *   gRPC and HTTP: they need the platform's cryptography or sockets, which virtual time cannot
 *   await.
 * - Storage other than the journal on a simulated disk, for the same reason. The contract suite has
 *   it.
 * - Lease reads with more than 5% clock drift, and the leasing cache with clock jumps: both are
 *   safe only with bounded drift.
 * - Two lost disks at once, and a lost disk in a run with membership changes: the quorum could be
 *   lost for good. The embedded simulator recovers from that.
 * - Some workloads beside users, a small quota or a tiny identity table. `user_options.ts` and
 *   `sim_options.ts` give the reason for each.
 *
 * Checks that are suspended:
 * - Progress during faults: it is promised only once they have stopped.
 * - The lag of the lease clock, if processes stop or pause: a lease then gains time legitimately.
 * - The quorum of a commit across a configuration change: the checker cannot tell which one
 *   applied.
 * - The expiry of a token whose client does not report its uses: each use extends it.
 * - The reference leader and its windows while a learner sends forged messages, and all but
 *   `CHECKED_RULES` of `byzantine.ts` once a voter does: Raft promises nothing against a voter that
 *   lies.
 * - Timers after a close, in runs with users: their workloads set timers on the member's clock.
 * - The linearizability of a key whose search exceeds its step limit: the problem is NP-complete.
 *   The run counts such keys.
 * - The final state of a removed member: it receives no more entries.
 */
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
  // An election or a snapshot during a joint configuration is rare.
  coverageRuns: 1_000,
  run: (seed) => run(seed, NO_OVERRIDES),
};

/**
 * Only clusters with read replicas: each run takes the options of the next seed that has some.
 *
 * Also left out:
 * - Tabs, IndexedDB and sign-out: they need a browser, and `tests/host/browser/` runs three.
 * - A replica's default `owner`: it is a password hash of the platform.
 * - A revoked permission for 15 s: a replica learns of it through its upstream, which may be cut
 *   off.
 * - Catching up, if its user may lack access at the end: the cluster may rightly refuse it.
 * - That a user's serializable reads are local and never go back: its ranges may lie outside the
 *   selection, and any member may then respond.
 */
export const READ_REPLICAS: Simulator = {
  requiredEvents: [],
  run(seed) {
    let like = seed + 1;
    while (!hasReadReplicas(like)) like++;
    return run(seed, { ...NO_OVERRIDES, like });
  },
};
