/** Combines what the members report into one diagnosis, for `kvorum doctor` and the dashboard. */
import { formatAge } from "../../base/format_age.ts";
import { reportsCondition, reportsHostCondition } from "../../proto/conditions.ts";
import { reportedProblem } from "../../proto/maintenance.ts";
import type { Problem, Status } from "./maintenance.ts";

/** An error that reports a gateway's status, which shows that the URL and its TLS are right. */
const IS_UNAVAILABLE = /is unavailable;|status 50[234]/;

/** The outcome of asking one member for its status. */
export interface MemberReport {
  readonly url: string;
  /** The member's ID, or 0 if unknown. */
  readonly memberId: bigint;
  /** Null if the request failed. */
  readonly status: Status | null;
  /** Why the request failed. */
  readonly error: string;
  /** The name and client URLs under which the member lists itself, if they were requested. */
  readonly listedAs?: string;
}

/** The cluster's problems, each once, critical ones first. */
export function diagnoseCluster(reports: readonly MemberReport[]): Problem[] {
  const statuses = reports.flatMap(({ status }) => status ?? []);
  const hasLeader = statuses.some(({ leader }) => leader !== 0n);
  const problems = new Map<string, Problem>();
  for (const status of statuses) {
    const isIsolated = hasLeader && status.leader === 0n;
    for (const problem of problemsOf(status)) {
      const { kind, memberId, message } = problem;
      // An isolated member believes that the healthy majority is down.
      if (isIsolated && kind === "member-down") continue;
      const isAboutLeader = kind === "no-quorum" || kind === "no-leader";
      const key = kind === "certificate" || kind === "reported"
        ? message
        : `${kind} ${isAboutLeader && !isIsolated ? "" : memberId}`;
      if (problems.has(key)) continue;
      problems.set(key, isIsolated && isAboutLeader ? isolated(problem) : problem);
    }
  }
  const split = findSplit(reports);
  if (split !== null) problems.set(split.kind, split);
  for (const report of reports) {
    if (report.status !== null || problems.has(`member-down ${report.memberId}`)) continue;
    const problem = !hasLeader && reportsCondition(report.error, "no leader")
      ? leaderless(report)
      : lacksLogin(report)
      ? loginRefused(report, statuses.length === 0)
      : unreachable(report, statuses.length === 0);
    problems.set(problem.message, problem);
  }
  return [...problems.values()].sort((a, b) => a.severity.localeCompare(b.severity));
}

/**
 * The newest backup that any member knows of, or null if none takes backups. As in a member's
 * status, the age is null while no backup is known.
 */
export function newestBackup(reports: readonly MemberReport[]): { ageMs: number | null } | null {
  const backups = reports.flatMap(({ status }) => status?.backup ?? []);
  if (backups.length === 0) return null;
  const ages = backups.flatMap(({ ageMs }) => ageMs ?? []);
  return { ageMs: ages.length === 0 ? null : Math.min(...ages) };
}

/** A line on the newest backup that any member knows of, or "" if none takes backups. */
export function describeBackups(reports: readonly MemberReport[]): string {
  const backup = newestBackup(reports);
  if (backup === null) return "";
  return `Newest backup: ${backup.ageMs === null ? "none" : `${formatAge(backup.ageMs)} ago`}`;
}

/** What the members note about destinations of backups that work, each once. */
export function backupNotes(reports: readonly MemberReport[]): string[] {
  return [...new Set(reports.flatMap(({ status }) => status?.backup?.notes ?? []))];
}

/** Finds two endpoints that belong to different clusters, whether or not their IDs differ. */
function findSplit(reports: readonly MemberReport[]): Problem | null {
  const reached = reports.filter(({ status }) => status !== null);
  for (const [i, one] of reached.entries()) {
    for (const other of reached.slice(i + 1)) {
      const evidence = evidenceOfSplit(one, other);
      if (evidence === null) continue;
      return {
        kind: "split-cluster",
        severity: "critical",
        memberId: other.memberId,
        message: `${one.url} and ${other.url} are separate clusters: ${evidence}`,
        advice: "Check --endpoints. If they should be one cluster, stop the clients, keep one " +
          "member's data, and restore its snapshot on every member with --initial-cluster " +
          "(docs/operate/backup.md).",
      };
    }
  }
  return null;
}

function evidenceOfSplit(one: MemberReport, other: MemberReport): string | null {
  if (one.status?.clusterId !== other.status?.clusterId) return "their cluster IDs differ";
  if (one.memberId !== other.memberId || !one.listedAs || !other.listedAs) return null;
  return one.listedAs === other.listedAs
    ? null
    : `one member ID is in use by both ${one.listedAs} and ${other.listedAs}`;
}

/** etcd and embedded members report only etcd's error strings. */
function problemsOf({ problems, errors, memberId }: Status): readonly Problem[] {
  if (problems.length > 0) return problems;
  return errors.map((message) => reportedProblem(memberId, message));
}

function isolated(problem: Problem): Problem {
  return {
    ...problem,
    kind: "member-isolated",
    severity: "warning",
    message: `${
      problem.message.replace(/^No quorum: /, "Member ")
    }; the other members have a leader`,
    advice: "Check the network and the peer TLS settings between it and the other members.",
  };
}

/** Without a leader, a member can neither check a password nor finish starting. */
function leaderless({ url, memberId }: MemberReport): Problem {
  return {
    kind: "no-quorum",
    severity: "critical",
    memberId,
    message: `No quorum: ${url} is running but has no leader`,
    advice:
      'Start or reconnect the other members. The "health problem" lines in its log name them.',
  };
}

function lacksLogin({ error }: MemberReport): boolean {
  return reportsCondition(error, "login required") || reportsHostCondition(error, "wrong password");
}

function loginRefused({ url, memberId, error }: MemberReport, isTotal: boolean): Problem {
  return {
    kind: "login",
    severity: isTotal ? "critical" : "warning",
    memberId,
    message: `${url} is running, but needs a valid login: ${error}`,
    advice: "Log in as any user, such as with --user NAME.",
  };
}

/** An error may start with the endpoint, which then has a scheme even if `url` has none. */
function withoutSubject(error: string, url: string): string {
  return error.replace(/(\S+) (?:is )?/g, (words, subject: string) => {
    return subject === url || subject.endsWith(`://${url}`) ? "" : words;
  });
}

function unreachable({ url, memberId, error }: MemberReport, isTotal: boolean): Problem {
  const advice = IS_UNAVAILABLE.test(error)
    ? "If this is a load balancer, it has no ready member, as when the cluster has lost quorum. " +
      "Check the members' processes, and list their own URLs in --endpoints."
    : "Check the member's process, its client URL, and your credentials and TLS settings." +
      (isTotal
        ? " Other members may be up: open the dashboard of another, or list them all in --endpoints."
        : "");
  return {
    kind: "unreachable",
    severity: isTotal ? "critical" : "warning",
    memberId,
    message: `No status from ${url}: ${withoutSubject(error, url)}`,
    advice,
  };
}
