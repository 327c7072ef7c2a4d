/** The messages that a member with the option `peers` reports: first the cause, then the fix. */
import { type ClusterId, formatId } from "../../../base/ids.ts";
import type { Refusal } from "./admission_step.ts";
import type { Obstacle } from "./entry_step.ts";
import type { Failure } from "./exchange.ts";
import type { RestoreStep } from "./restore_step.ts";
import type { Wording } from "./settings.ts";

/** Why a member cannot start yet. */
export interface Wait {
  readonly obstacle: Obstacle | Extract<RestoreStep, { kind: "wait" }>["obstacle"];
  readonly urls: readonly string[];
  /** The cluster that the obstacle concerns. */
  readonly clusterId?: ClusterId;
}

/** Tells the operator how to recover from a lost majority. */
export function recoveryAdvice({ force }: Wording): string {
  return `If a majority has lost its data, stop the surviving members and ${force}`;
}

/** Explains why a member cannot form, join or start a cluster yet. */
export function explainWait(wait: Wait, failures: readonly Failure[], wording: Wording): string {
  const failed = failures.map(({ text }) => text);
  const explanation = explainObstacle(wait, wording);
  const areFailuresTheCause = wait.obstacle === "silence" || wait.obstacle === "unconfirmed";
  return (areFailuresTheCause ? [...failed, explanation] : [explanation, ...failed]).join(". ");
}

function explainObstacle({ obstacle, urls, clusterId = 0n }: Wait, wording: Wording): string {
  const { peers, peerUrls } = wording;
  const at = urls.join(" and ");
  const id = formatId(clusterId);
  switch (obstacle) {
    case "silence":
      return "A new cluster forms only when every peer says that it is empty. Start the others, " +
        `or correct ${peers}`;
    case "no leader":
      return `The cluster ${id} at ${at} has no leader. Start its members. ` +
        recoveryAdvice(wording);
    case "two clusters":
      return `${at} belong to different clusters. Correct ${peers}, or stop one of the clusters`;
    case "prepared":
      return `The restored or created cluster at ${at} has not started yet`;
    case "discovery":
      return "No peer has a cluster, and a function in peers never forms one. For a new cluster, " +
        "call createCluster once, for one member";
    case "not listed":
      return `No peer has a cluster yet, and ${peers} does not list this member's ${peerUrls}`;
    case "other list":
      return `The list at ${at} differs from this member's. Give every member the same ${peers}`;
    case "same name":
      return `${at} have the same name, or are the same member. Give each member its own name ` +
        `and ${peerUrls}, and list it once in ${peers}`;
    case "other token":
      return `The process at ${at} has another ${wording.clusterToken}. Give the members of one ` +
        `cluster the same token, or correct ${peers}. Give each cluster its own ` +
        wording.peerSecret;
    case "seen":
      return `This process has seen the cluster ${id}, and no longer reaches it. Start that ` +
        `cluster's members, or restore a backup. ${recoveryAdvice(wording)}. To form a new, ` +
        "empty cluster instead, restart this member";
    case "pinned":
      return `No peer belongs to the cluster ${id}, which ${wording.clusterId} names. Start that ` +
        "cluster's members. If all of them have lost their data, restore a backup";
    case "other cluster":
      return `The cluster at ${at} has the ID ${id}, which ${wording.clusterId} does not name. ` +
        `Correct ${peers}. If that cluster was restored or forced, set ${wording.clusterId} to ${id}`;
    case "rival":
      return `${at} holds another cluster. Delete the storage of the cluster that you no longer need`;
    case "unconfirmed":
      return "A restored or created cluster starts only when every other peer says that it is " +
        `empty. Start the others on empty storage, or correct ${peers}`;
  }
}

/**
 * Explains to a newcomer why a voter has not admitted it.
 *
 * @param url The URL at which the voter has challenged the newcomer.
 */
export function explainRefusal(refusal: Refusal, wording: Wording, url = "its URL"): string {
  switch (refusal) {
    case "other token":
      return `the cluster has another ${wording.clusterToken}`;
    case "name taken":
      return "a running member has the same name. Stop that one, or rename this one";
    case "short list":
      return `${wording.peers} must list a majority of the members. Extend it on each`;
    case "other process":
      return `another process responds at ${url}. Correct this member's ${wording.peerUrls}`;
    case "not joining":
      return "this member no longer requests to join that cluster";
  }
}

/** The error for storage that holds another cluster than the option `clusterId` names. */
export function otherClusterMessage(storedId: ClusterId, { clusterId }: Wording): string {
  const id = formatId(storedId);
  return `The storage belongs to the cluster ${id}, which ${clusterId} does not name. If that ` +
    `cluster was restored or forced, set ${clusterId} to ${id} on every member. Otherwise give ` +
    "this member its own storage";
}
