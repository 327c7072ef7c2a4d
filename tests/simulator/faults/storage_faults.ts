import type { Prng } from "../../../src/base/prng.ts";
import type { SimDisk } from "../../../src/testing/simulator/sim_disk.ts";
import { addition, request } from "./membership_faults.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import type { CheckedNode } from "../cluster/checked_node.ts";

/** The mean interval between the operator's retries. */
const RETRY_MS = 700;

/**
 * Wipes a member's storage, or flips bits in it while the process is down, which it must detect at
 * startup. The member has lost its votes and acknowledgements, so the operator replaces it with a
 * new one.
 */
export function loseStorage(
  cluster: CheckedCluster,
  prng: Prng,
  how: "wiped" | "rotten",
): (() => void) | null {
  const { oracle } = cluster;
  const ups = cluster.upNodes().filter(({ id }) => oracle.isMember(id));
  const node = ups[prng.between(0, ups.length)];
  // Lose one storage at a time, and only if the other members that know the full membership form a
  // quorum and have learned of the last replacement. src/core/raft/README.md describes the risk
  // otherwise.
  const lost = cluster.nodes.filter(({ state, disk }) => state === "lost" || disk.hasFlippedBits);
  const hasLostMember = ({ member }: CheckedNode) =>
    lost.some(({ id }) => member?.machine.members.get(id) !== undefined);
  const knowsMembers = ({ member }: CheckedNode) => {
    const members = member?.machine.members.list() ?? [];
    return members.length === oracle.memberCount && members.every(({ id }) => oracle.isMember(id));
  };
  const others = ups.filter((other) => other !== node && knowsMembers(other));
  if (node === undefined || oracle.memberCount < 3) return null;
  if (2 * others.length <= oracle.memberCount || ups.some(hasLostMember)) return null;
  if (how === "wiped") {
    node.wipe();
    replace(cluster, prng, node, cluster.addNode());
    return () => {};
  }
  node.crash("process");
  flipBits(node.disk);
  cluster.verdict.note(node.name, () => "has flipped bits on its disk");
  node.onLost = () => replace(cluster, prng, node, cluster.addNode());
  return () => node.start();
}

/** Flips a few stored bits. */
function flipBits(disk: SimDisk): void {
  const { memory, prng } = disk;
  const names = memory.fileNames();
  disk.hasFlippedBits = true;
  for (let flips = prng.between(1, 4); flips > 0; flips--) {
    memory.corrupt(names[prng.between(0, names.length)], (bytes) => {
      if (bytes.length > 0) {
        bytes[prng.between(0, bytes.length)] ^= 1 << prng.between(0, 8);
      }
      return bytes;
    });
  }
}

/** Retries through random members until the old member is removed and the new one added. */
function replace(cluster: CheckedCluster, prng: Prng, old: CheckedNode, fresh: CheckedNode): void {
  const { oracle, world } = cluster;
  const [isOld, isFresh] = [oracle.isMember(old.id), oracle.isMember(fresh.id)];
  if (isFresh) fresh.start();
  if (!isOld && isFresh) return;
  world.after(RETRY_MS * (0.5 + prng.next()), () => replace(cluster, prng, old, fresh));
  const removal = isOld ? [{ kind: "remove", id: old.id } as const] : [];
  const change = !isFresh && (!isOld || prng.chance(0.5)) ? [addition(fresh, false)] : [];
  const ups = cluster.upNodes();
  const through = ups[prng.between(0, ups.length)];
  if (through !== undefined) request(cluster, through, [...removal, ...change]);
}
