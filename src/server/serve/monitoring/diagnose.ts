/** The health model: which observations are problems, and what the operator should do next. */
import type { MemoryUse } from "../../../backend/member/maintenance/memory_guard.ts";
import type { SlowLeaderEvent } from "../../../backend/status.ts";
import { formatId, type MemberId, NO_MEMBER } from "../../../base/ids.ts";
import { HUNG_FSYNC_MS, QUOTA_WARNING_SHARE } from "../../../base/limits.ts";
import { BACKUP_ADVICE } from "../../../host/backups/backup_monitor.ts";
import { AlarmType, type HealthProblem } from "../../../proto/maintenance.ts";

/** Ref: etcd server/storage/wal/wal.go warns from the same duration. */
export const SLOW_FSYNC_MS = 1_000;
/**
 * A certificate is reported in the last tenth of its lifetime, and at most this long before its
 * end.
 */
const EXPIRY_WARNING_MS = 30 * 86_400_000;

/** A pause or a dead connection causes one silence, whereas a wrong MTU causes one every 5 s. */
const SILENCE_COUNT_MIN = 3;

/** With less free space, the next 16 MiB log file or snapshot is about to fail. */
const DISK_FULL_BYTES = 32 * 1_048_576;
/** Free space is reported below a tenth of the disk, unless it is at least this much. */
const DISK_LOW_BYTES = 1_073_741_824;

/** The space on the data directory's file system. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** Whether so little space is free that the operator must act. */
function isDiskLow(space: DiskSpace): boolean {
  return space.freeBytes < lowDiskBytes(space);
}

/** The free space below which the operator must act. */
export function lowDiskBytes({ totalBytes }: DiskSpace): number {
  return Math.min(DISK_LOW_BYTES, totalBytes / 10);
}

/** A member, as the observing member sees it. */
export interface MemberObservation {
  readonly id: MemberId;
  readonly name: string;
  readonly isVoter: boolean;
  /** Set while there is no connection to it. */
  readonly outage?: { readonly since: string; readonly error: string } | undefined;
  /** How often in the last minute it was connected, and then fell silent. */
  readonly silenceCount?: number | undefined;
  /**
   * Committed entries that it lacks, if it has been behind for seconds. Known only to the leader.
   */
  readonly lagEntries?: number | undefined;
}

/** A certificate file's validity, in milliseconds since the Unix epoch. */
export interface CertificateObservation {
  /** The flag that names the file. Safety: any user can read problems, so they contain no paths. */
  readonly flag: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Everything that one member knows about its cluster's health without sending a message. */
export interface Observation {
  readonly wallMs: number;
  readonly self: MemberId;
  readonly leader: MemberId;
  readonly members: readonly MemberObservation[];
  /** The leader that this member has recently left because of its links. */
  readonly slowLeader?: SlowLeaderEvent | undefined;
  readonly alarms: readonly { readonly memberId: MemberId; readonly alarm: AlarmType }[];
  readonly storeBytes: number;
  readonly quotaBytes: number;
  /** The memory limit that this member is closest to. */
  readonly memory: MemoryUse;
  /** How long the oldest unfinished log write has been pending, or 0. */
  readonly pendingFsyncMs: number;
  /** The duration of the latest slow log write, or 0 if none was recent. */
  readonly slowFsyncMs: number;
  readonly isDataMissing: boolean;
  /** Null if unknown. */
  readonly diskSpace: DiskSpace | null;
  readonly certificates: readonly CertificateObservation[];
  /** The certificate flags whose files, with their key and CA bundle, do not load. */
  readonly unloadableCertificates: readonly string[];
  /** Whether it runs alone, although its flags list a cluster that it has never been part of. */
  readonly isSplitOff: boolean;
}

const FREE_SPACE = 'Delete unused keys, then run "kvorum compact REVISION" and ' +
  '"kvorum defrag --cluster", or raise --quota-backend-bytes.';

const CHECK_MTU = "Check the MTU between the members, because their link may drop large packets. " +
  "On Linux, net.ipv4.tcp_mtu_probing=1 works around that.";

/** Every kind of problem, with its next step. docs/operate/monitoring.md has a row for each. */
export const ADVICE = {
  "no-quorum": "Start or reconnect the unreachable members. If they are lost for good, " +
    "restart one survivor with --force-new-cluster (docs/operate/backup.md).",
  "no-leader": "If this lasts, check disk and network latency, or raise --election-timeout.",
  "member-down": "Check its process, its log and its peer URL. If its data is lost or corrupted, " +
    "replace the member (docs/operate/backup.md).",
  "member-lagging": "Check its disk, CPU and network. It catches up automatically.",
  "member-link": "Check the bandwidth, packet loss and MTU of its links to the other members.",
  "quota-high": FREE_SPACE,
  "quota-full": `${FREE_SPACE} Then run "kvorum alarm disarm".`,
  "disk-slow": "Move the data directory to a faster disk, or stop other I/O on this one.",
  "disk-hung": "Check the disk and the kernel log. If it does not recover, stop the member.",
  "disk-space": 'Enlarge the disk or free space on it. To shrink the store, run "kvorum compact ' +
    'REVISION" and "kvorum defrag --cluster", and lower --quota-backend-bytes to fit the disk.',
  "split-cluster": "If it is meant to run alone, correct the flag. Otherwise stop the clients, " +
    "and restore one member's snapshot on every member with --initial-cluster (docs/operate/backup.md).",
  "data-missing":
    'Run "kvorum snapshot save FILE" now, then replace the member (docs/operate/backup.md).',
  "corruption": 'Replace the member (docs/operate/backup.md), then run "kvorum alarm disarm".',
  "backup": BACKUP_ADVICE,
  "certificate": "Replace the file; the member reloads it without a restart.",
} as const;

/** The problems that an observation shows, critical ones first. */
export function diagnose(seen: Observation): HealthProblem[] {
  const problems: HealthProblem[] = [];
  const report: Report = (kind, severity, memberId, message, advice = ADVICE[kind]) =>
    problems.push({ kind, severity, memberId, message, advice });
  const nameOf = (id: MemberId) => seen.members.find((one) => one.id === id)?.name || formatId(id);
  for (const check of [checkMembers, checkStore, checkMemory, checkDisk, checkCertificates]) {
    check(seen, report, nameOf);
  }
  return problems.sort((a, b) => a.severity.localeCompare(b.severity));
}

type Report = (
  kind: keyof typeof ADVICE,
  severity: "critical" | "warning",
  memberId: MemberId,
  message: string,
  advice?: string,
) => void;
type NameOf = (id: MemberId) => string;

function checkMembers(
  { self, leader, members, isSplitOff, slowLeader }: Observation,
  report: Report,
  nameOf: NameOf,
): void {
  if (isSplitOff && members.length === 1) {
    const message = `Member ${nameOf(self)} runs as a cluster of its own, although its ` +
      "--initial-cluster lists other members";
    report("split-cluster", "critical", self, message);
  }
  const voters = members.filter(({ isVoter }) => isVoter);
  const reached = voters.filter(({ outage }) => outage === undefined).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  if (leader === NO_MEMBER && reached < quorum) {
    const count = `${nameOf(self)} reaches ${reached} of ${voters.length} voting members`;
    report("no-quorum", "critical", self, `No quorum: ${count} and needs ${quorum}`);
  } else if (leader === NO_MEMBER) {
    report("no-leader", "critical", self, `Member ${nameOf(self)} has no leader`);
  }
  if (slowLeader !== undefined && members.some(({ id }) => id === slowLeader.peer)) {
    const { peer, bytesPerSecond } = slowLeader;
    const message = `Member ${nameOf(peer)} was replaced as the leader in the last 10 minutes: ` +
      `its link to ${nameOf(self)} carried at most ${bytesPerSecond / 1_000} kB/s`;
    report("member-link", "warning", peer, message);
  }
  for (const { id, outage, lagEntries, silenceCount = 0 } of members) {
    if (silenceCount >= SILENCE_COUNT_MIN) {
      const message = `Member ${nameOf(id)} connects to ${nameOf(self)}, but their connections ` +
        `have fallen silent ${silenceCount} times in the last minute`;
      report("member-link", "warning", id, message, CHECK_MTU);
    }
    if (outage !== undefined) {
      const since = outage.since.replace(/\.\d+Z$/, "Z");
      const cause = outage.error === "" ? "" : `: ${outage.error}`;
      report(
        "member-down",
        "warning",
        id,
        `Member ${nameOf(id)} has been down since ${since}${cause}`,
      );
    } else if (lagEntries !== undefined) {
      const count = `${lagEntries} ${lagEntries === 1 ? "entry" : "entries"}`;
      report("member-lagging", "warning", id, `Member ${nameOf(id)} is ${count} behind the leader`);
    }
  }
}

function checkStore(
  { self, alarms, storeBytes, quotaBytes }: Observation,
  report: Report,
  nameOf: NameOf,
): void {
  const usage = `${nameOf(self)} uses ${(storeBytes / 1e6).toFixed(1)} of ${
    (quotaBytes / 1e6).toFixed(1)
  } MB`;
  const full = alarms.filter(({ alarm }) => alarm === AlarmType.NOSPACE);
  if (full.length > 0) {
    const names = full.map(({ memberId }) => nameOf(memberId)).join(", ");
    const message =
      `Storage quota exceeded on ${names} (NOSPACE alarm; ${usage}): puts are rejected`;
    report("quota-full", "critical", NO_MEMBER, message);
  } else if (storeBytes >= QUOTA_WARNING_SHARE * quotaBytes) {
    const percent = Math.floor(100 * storeBytes / quotaBytes);
    report("quota-high", "warning", NO_MEMBER, `Storage quota is ${percent}% full (${usage})`);
  }
  for (const { memberId } of alarms.filter(({ alarm }) => alarm === AlarmType.CORRUPT)) {
    const where = memberId === NO_MEMBER ? "in the cluster" : `on ${nameOf(memberId)}`;
    const message = `Data corruption ${where} (CORRUPT alarm): writes are rejected`;
    report("corruption", "critical", memberId, message);
  }
}

/** A memory limit has the quota's kinds of problem, but concerns one member and raises no alarm. */
function checkMemory({ self, memory }: Observation, report: Report, nameOf: NameOf): void {
  if (memory.share < QUOTA_WARNING_SHARE) return;
  const advice = `Delete unused keys and run "kvorum compact REVISION", or ${memory.advice}.`;
  if (memory.share >= 1) {
    const message = `Member ${
      nameOf(self)
    } is at its memory limit and rejects puts: ${memory.text}`;
    report("quota-full", "critical", self, message, advice);
  } else {
    const percent = Math.floor(100 * memory.share);
    const message = `Member ${nameOf(self)} is at ${percent}% of its memory limit: ${memory.text}`;
    report("quota-high", "warning", self, message, advice);
  }
}

function checkDisk(seen: Observation, report: Report, nameOf: NameOf): void {
  const { self, pendingFsyncMs, slowFsyncMs } = seen;
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
  if (pendingFsyncMs >= HUNG_FSYNC_MS) {
    const pending = `an fsync has been pending for ${seconds(pendingFsyncMs)}`;
    report("disk-hung", "critical", self, `Disk of ${nameOf(self)} is hung: ${pending}`);
  } else if (slowFsyncMs > 0) {
    const took = `an fsync took ${seconds(slowFsyncMs)} in the last minute`;
    report("disk-slow", "warning", self, `Disk of ${nameOf(self)} is slow: ${took}`);
  }
  if (seen.diskSpace !== null) {
    const { freeBytes } = seen.diskSpace;
    const message = `Disk of ${nameOf(self)} has ${(freeBytes / 1e6).toFixed(1)} MB free`;
    if (freeBytes < DISK_FULL_BYTES) {
      report("disk-space", "critical", self, `${message}: the member stops when a write fails`);
    } else if (isDiskLow(seen.diskSpace)) {
      report("disk-space", "warning", self, message);
    }
  }
  if (seen.isDataMissing) {
    const message = `Data directory of ${nameOf(self)} was deleted or replaced while it runs`;
    report("data-missing", "critical", self, message);
  }
}

/** The wall time from which a certificate counts as expiring. */
export function renewalDueMs({ fromMs, toMs }: Omit<CertificateObservation, "flag">): number {
  return toMs - Math.min(EXPIRY_WARNING_MS, (toMs - fromMs) / 10);
}

function checkCertificates(
  { self, wallMs, certificates, unloadableCertificates }: Observation,
  report: Report,
  nameOf: NameOf,
): void {
  for (const flag of unloadableCertificates) {
    const message = `Certificate --${flag} of ${nameOf(self)} does not load with its key and CA: ` +
      "the member serves the previous one and cannot restart. Its log names the cause";
    report("certificate", "critical", self, message);
  }
  for (const { flag, fromMs, toMs } of certificates) {
    const what = `Certificate --${flag} of ${nameOf(self)}`;
    const [from, to] = [fromMs, toMs].map((ms) => new Date(ms).toISOString().replace(".000", ""));
    if (wallMs > toMs) report("certificate", "critical", self, `${what} expired at ${to}`);
    else if (wallMs < fromMs) {
      report("certificate", "critical", self, `${what} is not valid until ${from}`);
    } else if (wallMs > renewalDueMs({ fromMs, toMs })) {
      report("certificate", "warning", self, `${what} expires at ${to}`);
    }
  }
}
