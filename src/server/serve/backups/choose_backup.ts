import { CommandError } from "../../../base/command_error.ts";
import { formatId } from "../../../base/ids.ts";
import type { BackupFile } from "./backup_file.ts";

/**
 * The backup that a user who names only a destination must mean: the newest one.
 *
 * Safety: this never guesses. A restore creates a new cluster, whose backups then lie beside the
 * old one's. A cluster that restarts empty keeps its ID, so its newest backup may lack the data.
 *
 * @param listed Oldest first.
 * @param locationOf The path or URL of a file.
 * @returns null if there is none
 * @throws {CommandError} which lists the candidates, if there are several
 */
export function chooseBackup(
  listed: readonly BackupFile[],
  locationOf: (name: string) => string,
): BackupFile | null {
  const clusters = [...Map.groupBy(listed, ({ clusterId }) => clusterId).values()];
  const candidates = clusters.flatMap((files) => {
    const highest = files.reduce((best, file) => file.revision >= best.revision ? file : best);
    const lastOfHistories = files.filter((_, at) => files[at + 1]?.followsRestart ?? true);
    return files.filter((file) => file === highest || lastOfHistories.includes(file));
  });
  if (candidates.length <= 1) return candidates[0] ?? null;
  const cause = clusters.length > 1
    ? `the destination has backups of ${clusters.length} clusters`
    : "a backup has a lower revision than an earlier one, as after a cluster has restarted empty";
  const lines = candidates.map((file) => `  ${locationOf(file.name)} (${describeBackup(file)})`);
  throw new CommandError(`Cannot choose a backup: ${cause}. Name one of:\n${lines.join("\n")}`);
}

/** A backup's time, cluster and revision. */
export function describeBackup({ timeMs, clusterId, revision }: BackupFile): string {
  const time = new Date(timeMs).toISOString();
  return `taken at ${time}, cluster ${formatId(clusterId)}, revision ${revision}`;
}
