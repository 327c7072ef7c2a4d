/** The messages that a member with the option `peers` reports: each problem's cause and fix. */
import type { Obstacle } from "./entry_step.ts";
import type { Failure } from "./exchange.ts";
import type { Wording } from "./settings.ts";

/** Tells the operator how to recover from a lost majority. */
export function recoveryAdvice({ force }: Wording): string {
  return `If a majority has lost its data, stop the surviving members and ${force}`;
}

/** Appends each failed URL and the cause of its failure to a problem's message. */
export function withFailures(problem: string, failures: readonly Failure[]): string {
  return [problem, ...failures.map(({ text }) => text)].join(". ");
}

/** Explains why a member with empty storage cannot form or join a cluster yet. */
export function explainObstacle(
  obstacle: Obstacle,
  urls: readonly string[],
  wording: Wording,
): string {
  const { peers, peerUrls } = wording;
  const at = urls.join(" and ");
  switch (obstacle) {
    case "silence":
      return "a new cluster forms only when every peer says that it is empty. Start the others, " +
        `or correct ${peers}. ${recoveryAdvice(wording)}`;
    case "no leader":
      return `the cluster at ${at} has no leader. Start its members. ${recoveryAdvice(wording)}`;
    case "two clusters":
      return `${at} belong to different clusters. Correct ${peers}, or stop one of the clusters`;
    case "prepared":
      return `the restored or created cluster at ${at} has not started yet`;
    case "discovery":
      return "no peer has a cluster, and a function in peers never forms one. For a new cluster, " +
        `call createCluster once, for one member. ${recoveryAdvice(wording)}`;
    case "not listed":
      return `no peer has a cluster yet, and ${peers} does not list this member's ${peerUrls}`;
    case "other list":
      return `the list at ${at} differs from its own. Give every member the same ${peers}`;
    case "same name":
      return `${at} have the same name, or are the same member. Give each member its own name ` +
        `and ${peerUrls}, and list it once in ${peers}`;
  }
}
