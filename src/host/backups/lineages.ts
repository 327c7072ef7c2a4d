/**
 * Tells apart the lineages of one cluster ID. A cluster that restarts empty keeps its ID and may
 * pass its old revision, but all of its storages are new.
 */
import type { ListedBackup } from "../../backend/backups.ts";
import { formatId } from "../../base/ids.ts";
import type { History } from "../../proto/history.ts";
import type { BackupFacts, BackupFile } from "./backup_file.ts";

/** A name lists at most this many members, so that it fits every file system. */
const STORAGES_MAX = 5;

/** What decides the lineage of a backup. */
export type Lineage = Pick<BackupFacts, "clusterId" | "origin">;

/** The storages that a backup's name lists. They are the lowest, so that all members agree. */
export function storagesOf({ members }: History): string[] {
  const checksums = members.map(({ instance }) => (instance >>> 0).toString(16).padStart(8, "0"));
  return checksums.sort().slice(0, STORAGES_MAX);
}

/**
 * Groups backups by lineage, and keeps their order. Two are of one lineage if a chain of common
 * storages connects them. A name without storages joins the next backup of its cluster that has
 * some, as after the feature level was raised, or else the last one.
 *
 * @param listed Oldest first.
 */
export function lineagesOf<T extends Lineage>(listed: readonly T[]): T[][] {
  return [...Map.groupBy(listed, ({ clusterId }) => clusterId).values()].flatMap((files) => {
    const linked = linkStorages(files);
    let next = files.findLast(({ origin }) => origin !== null)?.origin;
    const keys = files.toReversed().map(({ origin }) => {
      next = origin ?? next;
      return next && linked.get(next.storages[0]);
    }).reverse();
    return [...Map.groupBy(files, (_, at) => keys[at]).values()];
  });
}

/** The backups whose lineage a store or a further backup continues, oldest first. */
export function lineageOf(listed: readonly BackupFile[], next: Lineage): BackupFile[] {
  const own = { clusterId: next.clusterId, origin: next.origin };
  const lineage = lineagesOf([...listed, own]).find((files) => files.includes(own))!;
  return lineage.slice(0, -1) as BackupFile[];
}

/** A backup as the library and `kvorum snapshot list` show it. */
export function listedBackup(file: BackupFile): ListedBackup {
  const { name, timeMs, clusterId, revision, origin, isEncrypted } = file;
  return {
    name,
    time: new Date(timeMs),
    cluster: formatId(clusterId),
    revision,
    history: origin?.storages[0] ?? null,
    writer: origin?.writer ?? null,
    isEncrypted,
  };
}

/** Maps each storage to the set of all that are connected with it. */
function linkStorages(files: readonly Lineage[]): Map<string, Set<string>> {
  const linked = new Map<string, Set<string>>();
  for (const { origin } of files) {
    const storages = origin?.storages ?? [];
    const merged = new Set(storages.flatMap((storage) => [...linked.get(storage) ?? [storage]]));
    for (const storage of merged) linked.set(storage, merged);
  }
  return linked;
}
