/** Decides which backups to delete. */
import { type BackupFile, supersedes } from "./backup_file.ts";

const DAY_MS = 86_400_000;

/** How many backups of one cluster stay. */
export interface Retention {
  /** The number of newest backups. */
  readonly newest: number;
  /** The number of days (UTC) whose last backup stays too. */
  readonly days: number;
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
 * @param listed Oldest first.
 */
export function expiredBackups(
  listed: readonly BackupFile[],
  added: BackupFile,
  retention: Retention,
): BackupFile[] {
  const history = [...listed.filter((file) => supersedes(added, file)), added];
  const days = new Set([...new Set(history.map(dayOf))].reverse().slice(0, retention.days));
  return history.filter((file, at) => {
    if (history.length - at <= retention.newest) return false;
    const next = history[at + 1];
    // A falling revision shows that the cluster restarted empty. The backup before it is the last
    // with the lost data, and the one after it stays so that a restore sees the restart.
    const isAtRestart = next.revision < file.revision || file.followsRestart;
    return !(days.has(dayOf(file)) && (dayOf(next) !== dayOf(file) || isAtRestart));
  });
}

function dayOf({ timeMs }: BackupFile): number {
  return Math.floor(timeMs / DAY_MS);
}
