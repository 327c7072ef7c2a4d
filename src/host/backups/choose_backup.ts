import { CommandError } from "../../base/command_error.ts";
import { formatId } from "../../base/ids.ts";
import { type BackupFile, CLOCK_SKEW_MS_MAX, isFuture } from "./backup_file.ts";
import { lineagesOf } from "./lineages.ts";

/**
 * The backup that a user who names only a destination must mean: the newest one.
 *
 * Safety: this never guesses. No name says from which backup its cluster was restored, so a later
 * cluster may be a drill's or another deployment's. A cluster that restarts empty keeps its ID, so
 * its newest backup may lack the data. After a wrong clock, the file with the latest date may be
 * the oldest.
 *
 * @param listed Oldest first.
 * @param locationOf How the user names a file.
 * @returns null if there is none
 * @throws {CommandError} which lists the candidates, if the choice is in doubt
 */
export function chooseBackup(
  listed: readonly BackupFile[],
  wallMs: number,
  locationOf: (name: string) => string,
): BackupFile | null {
  const lineages = lineagesOf(listed).map(withoutSimultaneous);
  const candidates = lineages.flatMap((files) => {
    const highest = files.reduce((best, file) => file.revision >= best.revision ? file : best);
    const lastBeforeRestarts = files.filter((_, at) => files[at + 1]?.followsRestart ?? true);
    const lastOfPast = files.findLast(({ timeMs }) => !isFuture(timeMs, wallMs));
    const meant = [highest, lastOfPast, ...lastBeforeRestarts, lastBeforeNames(files)];
    return files.filter((file) => meant.includes(file));
  });
  const hasFuture = listed.some(({ timeMs }) => isFuture(timeMs, wallMs));
  if (candidates.length <= 1 && !hasFuture) return candidates[0] ?? null;
  const clusterCount = new Set(listed.map(({ clusterId }) => clusterId)).size;
  const cause = clusterCount > 1
    ? `the destination has backups of ${clusterCount} clusters`
    : lineages.length > 1
    ? `the destination has ${lineages.length} lineages, as after a cluster has restarted empty`
    : hasFuture
    ? "a backup is dated in the future, so its writer's clock or this machine's is wrong"
    : lastBeforeNames(lineages[0]) !== undefined
    ? "the backups from below feature level 7 may be of a cluster that has since restarted empty"
    : "a backup has a lower revision than an earlier one, as after a cluster has restarted empty";
  const lines = candidates.map((file) => `  ${locationOf(file.name)} (${describeBackup(file)})`);
  throw new CommandError(`Cannot choose a backup: ${cause}. Name one of:\n${lines.join("\n")}`);
}

/**
 * Leaves out each backup that is dated just after one with a higher revision. Their writers began
 * together, and read their clocks in another order than their snapshots. After a loss of writes,
 * the later writer would have seen the earlier backup, and recorded a restart.
 */
function withoutSimultaneous(lineage: readonly BackupFile[]): BackupFile[] {
  const kept: BackupFile[] = [];
  for (const file of lineage) {
    const last = kept.at(-1);
    const isSimultaneous = last !== undefined && !file.followsRestart &&
      file.revision < last.revision && file.timeMs - last.timeMs <= CLOCK_SKEW_MS_MAX;
    if (!isSimultaneous) kept.push(file);
  }
  return kept;
}

/**
 * The last backup whose name has no lineage, if only a cron job's backup follows it. A cluster that
 * was raised to level 7 then looks like one that restarted empty at that level. A host that backs
 * itself up would have recorded a restart.
 */
function lastBeforeNames(files: readonly BackupFile[]): BackupFile | undefined {
  return files.findLast(({ origin }, at) =>
    origin === null && files[at + 1]?.origin?.writer === "manual"
  );
}

/** A backup's time, cluster and revision. */
export function describeBackup({ timeMs, clusterId, revision }: BackupFile): string {
  const time = new Date(timeMs).toISOString();
  return `taken at ${time}, cluster ${formatId(clusterId)}, revision ${revision}`;
}
