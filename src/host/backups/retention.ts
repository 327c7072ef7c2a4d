/** Decides which backups to delete. */
import { type BackupFile, supersedes } from "./backup_file.ts";

const DAY_MS = 86_400_000;

/** How many backups of one lineage and one writer stay. */
export interface Retention {
  /** The number of newest backups. */
  readonly newest: number;
  /** The number of days (UTC) whose last backup stays too. */
  readonly days: number;
  /**
   * The first backup of each of the `newest` last intervals stays too. Many instances that start
   * together each take a backup, and those must not replace the earlier ones.
   */
  readonly intervalMs?: number;
}

/** Two days of hourly backups, and a month of daily ones. */
export const DEFAULT_RETENTION: Retention = { newest: 48, days: 30 };

/**
 * The backups to delete, oldest first, now that this process has verified `added`.
 *
 * Safety: only backups that `added` supersedes are deleted or counted. So however many processes do
 * this at once, and whatever their clocks and listings show, each deleted backup has a verified
 * successor with at least its revision. Only days that have a backup count, so neither an outage
 * nor a clock that jumps ahead expires the daily ones.
 *
 * @param lineage The backups whose lineage `added` continues, oldest first.
 */
export function expiredBackups(
  lineage: readonly BackupFile[],
  added: BackupFile,
  retention: Retention,
): BackupFile[] {
  const own = [...lineage.filter((it) => supersedes(added, it) && isPrunedBy(added, it)), added];
  const days = new Set([...new Set(own.map(dayOf))].reverse().slice(0, retention.days));
  const restarts = lineage.filter(({ followsRestart }) => followsRestart);
  const firsts = firstOfEach(own, retention.intervalMs).slice(-retention.newest);
  return own.filter((file, at) => {
    if (own.length - at <= retention.newest || firsts.includes(file)) return false;
    const next = own[at + 1];
    // A falling revision shows that the cluster has lost writes. The backup before it is the last
    // with the lost data, and the one after it stays so that a restore sees the restart. That one
    // may have another writer.
    const isAtRestart = next.revision < file.revision ||
      restarts.some(({ timeMs }) => timeMs >= file.timeMs && timeMs <= next.timeMs);
    return !(days.has(dayOf(file)) && (dayOf(next) !== dayOf(file) || isAtRestart));
  });
}

/**
 * Safety: each writer deletes only its own backups. A name without an origin may be a cron job's,
 * so a host that names its writer leaves it to the command.
 */
function isPrunedBy({ origin }: BackupFile, file: BackupFile): boolean {
  if (file.origin === null) return origin?.writer !== "automatic";
  return file.origin.writer === origin?.writer;
}

/** The first backup of each interval that has one. */
function firstOfEach(files: readonly BackupFile[], intervalMs: number | undefined): BackupFile[] {
  if (intervalMs === undefined) return [];
  const intervals = Map.groupBy(files, ({ timeMs }) => Math.floor(timeMs / intervalMs));
  return [...intervals.values()].map(([first]) => first);
}

function dayOf({ timeMs }: BackupFile): number {
  return Math.floor(timeMs / DAY_MS);
}
