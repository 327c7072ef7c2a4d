/** The name of a backup, which is all that a listing tells about it. */
import { formatId } from "../../base/ids.ts";

const NAME = new RegExp(
  String.raw`^kvorum-(\d{8}T\d{9}Z)-([0-9a-f]+)-r(\d+)(?:-h((?:[0-9a-f]{8})+)-(auto|manual))?` +
    String.raw`(-restarted)?(?:-[0-9a-f]{8})?\.snapshot(\.age)?$`,
);
const TIME_PARTS = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)(\d{3})Z$/;
/** Synchronized clocks differ by less, so a file that is further ahead shows a wrong clock. */
export const CLOCK_SKEW_MS_MAX = 10_000;

/** A host's own schedule, or `kvorum snapshot backup`. */
export type Writer = "automatic" | "manual";

/** What a name records from feature level 7 on. */
export interface Origin {
  /**
   * Checksums of storage IDs, in eight hexadecimal digits each. The first is inherited from the
   * previous backup and identifies the lineage. The others are those of the present members.
   */
  readonly storages: readonly string[];
  readonly writer: Writer;
}

/** What a backup's name records. */
export interface BackupFacts {
  /** When it was taken (ms since 1970), by the clock of the process that took it. */
  readonly timeMs: number;
  readonly clusterId: bigint;
  readonly revision: number;
  /** Null for a backup that was taken below feature level 7. */
  readonly origin: Origin | null;
  /** Whether its revision is lower than that of the previous backup of its lineage. */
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
  const { timeMs, clusterId, revision, origin, followsRestart, isEncrypted } = facts;
  const parts = ["kvorum", formatTime(timeMs), formatId(clusterId), `r${revision}`];
  if (origin !== null) {
    parts.push(`h${origin.storages.join("")}`, origin.writer === "automatic" ? "auto" : "manual");
  }
  if (followsRestart) parts.push("restarted");
  if (tag !== undefined) parts.push(tag);
  return { ...facts, name: `${parts.join("-")}.snapshot${isEncrypted ? ".age" : ""}` };
}

/** The backups among the names of files, oldest first. */
export function backupsAmong(names: readonly string[]): BackupFile[] {
  return names.toSorted().flatMap((name): BackupFile | [] => {
    const [, time = "", cluster, revision, storages, writer, restarted, age] = NAME.exec(name) ??
      [];
    const timeMs = Date.parse(time.replace(TIME_PARTS, "$1-$2-$3:$4:$5.$6Z"));
    if (Number.isNaN(timeMs)) return [];
    return {
      name,
      timeMs,
      clusterId: BigInt(`0x${cluster}`),
      revision: Number(revision),
      origin: storages === undefined ? null : {
        storages: storages.match(/.{8}/g)!,
        writer: writer === "auto" ? "automatic" : "manual",
      },
      followsRestart: restarted !== undefined,
      isEncrypted: age !== undefined,
    };
  });
}

/** A time as it appears in names, which sort by it. */
export function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/[-:.]/g, "");
}

/** Whether the time of a backup shows that its writer's clock, or this one, is wrong. */
export function isFuture(timeMs: number, wallMs: number): boolean {
  return timeMs > wallMs + CLOCK_SKEW_MS_MAX;
}

/**
 * Whether `newer` can stand in for `older`, if both are of one lineage. The time alone does not
 * show that, because a cluster can lose writes and keep its ID.
 */
export function supersedes(newer: BackupFacts, older: BackupFacts): boolean {
  return newer.clusterId === older.clusterId && newer.timeMs > older.timeMs &&
    newer.revision >= older.revision;
}
