/** Checks whether a member's storage starts an empty cluster, or belongs to another member. */
import { clusterIdOf } from "../../backend/member/membership/member_id.ts";
import type { Bootstrap } from "../../backend/member/options.ts";

/**
 * Whether this identity starts an empty cluster from a static member list. Only then is the cluster
 * ID derived from the member IDs alone; a restore, `forceNewCluster` and `peers` use more inputs.
 *
 * Safety: before its first Raft term, such a member has no data, and its earlier start may have
 * been refused. So it must pass the checks for empty storage again at every start.
 */
export async function startsEmpty({ clusterId, initialMembers }: Bootstrap): Promise<boolean> {
  return clusterId === await clusterIdOf(initialMembers.map(({ id }) => id));
}

/**
 * The error message for a member that must join, but whose storage would start an empty cluster.
 */
export function unusedBootstrapMessage(option: string): string {
  return `An earlier start without ${option} prepared this storage for a new, empty cluster. It ` +
    "holds no data: delete it, and start the member again";
}

/** The error for storage that is opened under another member's name. */
export function copiedStorageMessage(storedName: string, name: string): string {
  const owner = storedName === "" ? "another member" : `member ${JSON.stringify(storedName)}`;
  return `Cannot start as ${JSON.stringify(name)}: the storage belongs to ${owner}. A copy would ` +
    "vote as the original, which can lose data. Start a new member on empty storage, or this one " +
    "under its stored name";
}
