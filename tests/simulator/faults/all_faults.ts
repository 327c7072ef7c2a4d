import { blockedData, handOn, readAtLost, snapshotInChange } from "./chains.ts";
import { anyOf, cut, type Fault, NOTHING, separate } from "../../../src/testing/simulator/fault.ts";
import { changeMembership, reconfigure } from "./membership_faults.ts";
import type { FaultKind } from "../../../src/testing/simulator/sim_options.ts";
import { loseStorage } from "./storage_faults.ts";
import {
  crashLoop,
  kill,
  killReader,
  leaderHunt,
  leaderReturns,
  removeThenCrash,
} from "./timed_faults.ts";
import { BASIC_FAULTS, crash, injectDiskFault } from "../../../src/testing/simulator/faults.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";

/** Every kind of fault that a seed can plan. */
export const ALL_FAULTS: Readonly<Record<FaultKind, Fault<CheckedCluster>>> = {
  ...BASIC_FAULTS,
  oneWay: (cluster, prng) => separate(cluster, cluster.nodes.filter(() => prng.chance(0.3)), false),
  partialPartition: (cluster, prng) => {
    const [a, b] = [anyOf(prng, cluster.nodes), anyOf(prng, cluster.nodes)];
    if (a === undefined || b === undefined || a === b) return null;
    return cut(cluster, [[a.id, b.id], [b.id, a.id]], `between ${a.name} and ${b.name}`);
  },
  leaderReturns,
  leaderHunt,
  crash: (cluster, prng) => crash(anyOf(prng, cluster.upNodes()), prng),
  crashAtStep: (cluster, prng) =>
    injectDiskFault(cluster, anyOf(prng, cluster.upNodes()), "is about to lose power", (node) => {
      node.disk.stepsToCrash = prng.between(0, 30);
    }),
  crashLoop,
  kill,
  killReader,
  fullDisk: (cluster, prng) =>
    injectDiskFault(
      cluster,
      anyOf(prng, cluster.upNodes()),
      "has a full disk",
      ({ disk }) => disk.fill(),
    ),
  pause: (cluster, prng, durationMs) => {
    const node = prng.chance(0.5) ? cluster.leader() : anyOf(prng, cluster.upNodes());
    if (node === undefined) return null;
    const { clock, name } = node;
    clock.pause(durationMs * 2);
    cluster.verdict.note(name, () => "is paused");
    return () => {
      if (clock.isPaused) cluster.verdict.note(name, () => "resumes");
      clock.resume();
    };
  },
  clockJump: (cluster, prng) => {
    const node = anyOf(prng, cluster.upNodes());
    if (node === undefined) return null;
    const aheadMs = prng.chance(0.5) ? prng.next() * 5_000 : 0;
    node.clock.jump(aheadMs, (prng.next() - 0.5) * 86_400_000);
    cluster.leases.clockJumped(aheadMs);
    cluster.verdict.note(
      node.name,
      () =>
        aheadMs > 0
          ? `has a clock that jumps ${aheadMs.toFixed(0)} ms ahead`
          : "has a wall clock jump",
    );
    return NOTHING;
  },
  close: (cluster, prng) => {
    const node = prng.chance(0.5) ? cluster.leader() : anyOf(prng, cluster.upNodes());
    if (node === undefined) return null;
    node.close();
    return () => {
      if (node.state === "closing") node.crash("process");
      node.start();
    };
  },
  addLearner: (cluster, prng) => changeMembership(cluster, prng, "addLearner"),
  addVoter: (cluster, prng) => changeMembership(cluster, prng, "addVoter"),
  promote: (cluster, prng) => changeMembership(cluster, prng, "promote"),
  remove: (cluster, prng) => changeMembership(cluster, prng, "remove"),
  replace: (cluster, prng) => changeMembership(cluster, prng, "replace"),
  reconfigure,
  removeThenCrash,
  wipe: (cluster, prng) => loseStorage(cluster, prng, "wiped"),
  bitRot: (cluster, prng) => loseStorage(cluster, prng, "rotten"),
  readAtLost,
  handOn,
  snapshotInChange,
  blockedData,
};
