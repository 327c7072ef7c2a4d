/** The safety properties. Each function returns the violation that it finds, or null. */
import type { Profile } from "../../../src/host/membership/peers/messages.ts";
import { describeCluster, labelOf } from "./describe.ts";
import {
  type Cluster,
  holdersOf,
  leaderOf,
  type Machine,
  type Process,
  recordOf,
  type World,
} from "./world.ts";

/** At most one cluster of a deployment serves, as long as one of its disks survives. */
export function checkOneCluster(world: World): string | null {
  for (const serving of world.clusters) {
    const other = world.clusters.find((it) =>
      it !== serving && it.deployment === serving.deployment && it.votedIds.length > 0 &&
      holdersOf(world, it).length > 0
    );
    if (other === undefined || leaderOf(world, serving) === 0n) continue;
    if (!promisesOneCluster(world, serving.deployment)) continue;
    return `${describeCluster(serving.id)} serves, although ${describeCluster(other.id)} has ` +
      "served and still has a disk";
  }
  return null;
}

/** The promise needs each address to lead to one process of the deployment, or pinned members. */
function promisesOneCluster({ processes }: World, deployment: string): boolean {
  const machines = processes.map((it) => it.machine).filter((it) => it.deployment === deployment);
  return machines.every(({ isPinned }) => isPinned) ||
    new Set(machines.map(({ address }) => address)).size === machines.length;
}

/** Checks a process whose storage now becomes part of a cluster. */
export function checkEntry(process: Process, cluster: Cluster): string | null {
  const { label, isPinned } = process.machine;
  const isNew = cluster.votedIds.length === 0;
  if (isNew && process.hasSeen) return `${label} forms a cluster after it has seen one`;
  if (isNew && isPinned) return `${label} forms a cluster although it is pinned`;
  if (cluster.votedIds.includes(recordOf(process).id)) return `${label} reuses a voter's ID`;
  return checkDeployment(process.machine, cluster);
}

/** Checks a cluster that changes its members for the sender of a request. */
export function checkNewMember(world: World, sender: Profile, cluster: Cluster): string | null {
  const { machine } = world.processes.find((it) => it.machine.label === labelOf(sender))!;
  return checkDeployment(machine, cluster);
}

function checkDeployment({ label, deployment }: Machine, cluster: Cluster): string | null {
  if (deployment === cluster.deployment) return null;
  return `${label} of ${deployment} enters a cluster of ${cluster.deployment}`;
}

/** A process learns no address from a cluster with another token. */
export function checkLearned({ processes }: World, { machine, learned }: Process): string | null {
  const related = processes.map((it) => it.machine).filter(({ token }) => token === machine.token);
  const foreign = learned.find((url) => !related.some(({ address }) => address === url));
  return foreign === undefined ? null : `${machine.label} learns ${foreign} from another token`;
}
