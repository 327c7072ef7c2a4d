/** The name of a backup, which is all that a listing tells about it. */
import { formatId } from "../../../base/ids.ts";

const NAME =
  /^kvorum-(\d{8}T\d{9}Z)-([0-9a-f]+)-r(\d+)(-restarted)?(?:-[0-9a-f]{8})?\.snapshot(\.age)?$/;
const TIME_PARTS = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)(\d{3})Z$/;

/** What a backup's name records. */
export interface BackupFacts {
  /** When it was taken (ms since 1970), by the clock of the process that took it. */
  readonly timeMs: number;
  readonly clusterId: bigint;
  readonly revision: number;
  /** Whether it is the first backup since its cluster restarted empty. */
  readonly followsRestart: boolean;
  readonly isEncrypted: boolean;
}

/** A backup in a destination. */
export interface BackupFile extends BackupFacts {
  readonly name: string;
}

/**
 * Names a backup.
 * @param tag Eight hexadecimal digits that make the name unique.
 */
export function backupFile(facts: BackupFacts, tag?: string): BackupFile {
  const { timeMs, clusterId, revision, followsRestart, isEncrypted } = facts;
  const parts = ["kvorum", formatTime(timeMs), formatId(clusterId), `r${revision}`];
  if (followsRestart) parts.push("restarted");
  if (tag !== undefined) parts.push(tag);
  return { ...facts, name: `${parts.join("-")}.snapshot${isEncrypted ? ".age" : ""}` };
}

/** The backups among the names of files, oldest first. */
export function backupsAmong(names: readonly string[]): BackupFile[] {
  return names.toSorted().flatMap((name) => {
    const [, time = "", cluster, revision, restarted, age] = NAME.exec(name) ?? [];
    const timeMs = Date.parse(time.replace(TIME_PARTS, "$1-$2-$3:$4:$5.$6Z"));
    if (Number.isNaN(timeMs)) return [];
    return {
      name,
      timeMs,
      clusterId: BigInt(`0x${cluster}`),
      revision: Number(revision),
      followsRestart: restarted !== undefined,
      isEncrypted: age !== undefined,
    };
  });
}

/** A time as it appears in names, which sort by it. */
export function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/[-:.]/g, "");
}

/**
 * Whether `newer` can stand in for `older`. The time alone does not show that, because a cluster
 * that restarts empty keeps its ID.
 */
export function supersedes(newer: BackupFacts, older: BackupFacts): boolean {
  return newer.clusterId === older.clusterId && newer.timeMs > older.timeMs &&
    newer.revision >= older.revision;
}
