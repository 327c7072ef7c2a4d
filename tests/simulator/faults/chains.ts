import {
  anyOf,
  NOTHING,
  separate,
  transferLeadership,
  type Undo,
} from "../../../src/testing/simulator/fault.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { changeMembership, reconfigure } from "./membership_faults.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import type { CheckedNode } from "../cluster/checked_node.ts";

/**
 * Fault sequences whose order matters. Independent random faults would almost never produce them.
 */

/** The polling interval for a sequence's next step. */
const WATCH_MS = 10;

/** Runs `step` as soon as `isDue`, unless the sequence ends first. */
function when(
  cluster: CheckedCluster,
  isOver: () => boolean,
  isDue: () => boolean,
  step: () => void,
) {
  const look = (): void => {
    if (isOver()) return;
    if (isDue()) step();
    else cluster.world.after(WATCH_MS, look);
  };
  look();
}

/**
 * Delays responses to the leader and then partitions it, while clients keep reading from it and a
 * successor may be elected.
 */
export function readAtLost(cluster: CheckedCluster, prng: Prng): Undo | null {
  const leader = cluster.leader();
  if (leader === undefined || cluster.nodes.length < 3) return null;
  const delayMs = 100 + prng.next() * 1_500;
  const restoreLatency = cluster.network.degrade({ lossRate: 0, delayMs, to: leader.id });
  cluster.verdict.note(leader.name, () => "receives messages late");
  cluster.preferredNode = leader;
  let heal: Undo | null = NOTHING;
  cluster.world.after(prng.next() * 1_000, () => {
    if (heal !== null) heal = separate(cluster, [leader], prng.chance(0.8));
  });
  return () => {
    cluster.preferredNode = null;
    restoreLatency();
    heal?.();
    heal = null;
  };
}

/** Transfers leadership several times in quick succession. */
export function handOn(cluster: CheckedCluster, prng: Prng): Undo | null {
  let isOver = false;
  let left = prng.between(2, 5);
  const next = (from: CheckedNode): boolean => {
    const { member, clock } = from;
    const candidates = cluster.upNodes().filter((node) =>
      node !== from && member?.status().configuration.voters.includes(node.id) === true &&
      !cluster.network.isCut(from.id, node.id) && !cluster.network.isCut(node.id, from.id)
    );
    const successor = anyOf(prng, candidates);
    if (member === null || successor === undefined) return false;
    cluster.verdict.note(from.name, () => `starts a leadership transfer to ${successor.name}`);
    clock.run(() => transferLeadership(cluster, member, successor));
    if (--left === 0) return true;
    when(cluster, () => isOver, () => cluster.leader() === successor, () => {
      cluster.world.after(prng.next() * prng.next() * 100, () => {
        if (!isOver) next(successor);
      });
    });
    return true;
  };
  const leader = cluster.leader();
  if (leader === undefined || !next(leader)) return null;
  return () => {
    isOver = true;
  };
}

/** With a larger `snapshotEntries`, the log is compacted too rarely for this sequence. */
const SNAPSHOT_ENTRIES_MAX = 300;

/**
 * Stops a member until it needs a snapshot. While it fetches one, changes the membership and
 * possibly crashes the leader.
 */
export function snapshotInChange(cluster: CheckedCluster, prng: Prng): Undo | null {
  const leader = cluster.leader();
  const late = anyOf(prng, cluster.upNodes().filter((node) => node !== leader));
  const { snapshotEntries = Infinity } = cluster.options.timing;
  if (leader === undefined || late === undefined || snapshotEntries > SNAPSHOT_ENTRIES_MAX) {
    return null;
  }
  late.crash("process");
  const gone = [late];
  let isOver = false;
  const needsSnapshot = () => (cluster.leader()?.log.offset ?? 0) > late.log.lastIndex;
  let heal: Undo = NOTHING;
  when(cluster, () => isOver, needsSnapshot, () => {
    const delayMs = prng.next() * 200;
    heal = cluster.network.degrade({ lossRate: 0, delayMs, to: late.id });
    late.start();
    when(cluster, () => isOver, () => cluster.situations.isFetching(late.id), () => {
      if (prng.chance(0.5)) reconfigure(cluster, prng);
      else changeMembership(cluster, prng, prng.chance(0.5) ? "addLearner" : "replace");
      if (prng.chance(0.3)) return;
      cluster.world.after(prng.next() * 300, () => {
        const sender = cluster.leader();
        if (isOver || sender === undefined) return;
        gone.push(sender);
        sender.crash("process");
      });
    });
  });
  return () => {
    isOver = true;
    heal();
    for (const node of gone) node.start();
  };
}

/**
 * Lets only heartbeats, votes and reads pass to and from a member, usually the leader. That is how
 * a slow link, a lossy one or one dead connection of two looks, and it makes the followers leave.
 */
export function blockedData(cluster: CheckedCluster, prng: Prng): Undo | null {
  const node = prng.chance(0.75) ? cluster.leader() : anyOf(prng, cluster.upNodes());
  if (node === undefined) return null;
  cluster.verdict.note(node.name, () => "exchanges only control messages");
  cluster.network.blockedMember = node.id;
  return () => cluster.network.blockedMember = null;
}
