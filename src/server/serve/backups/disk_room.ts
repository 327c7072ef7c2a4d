/** How much of a disk backups must leave free. README.md has the reasons. */
import { stat } from "node:fs/promises";
import type { StoreSize } from "../../../host/backups/store_size.ts";
import { type DiskSpace, lowDiskBytes } from "../monitoring/diagnose.ts";

/** A member's log files and other overhead, as in the manual's sizing. */
const OVERHEAD_BYTES = 100_000_000;
/** A member's disk holds its log and two snapshots, of which one exists already. */
const COPIES = 3;

/**
 * The free space that a backup must leave.
 *
 * @param store Null if the disk does not hold the store's data.
 * @param backupBytes The size of all backups on the disk, with the new one. It bounds the room for
 * growth, so that an import does not end the backups that take little of the disk.
 */
export function reservedBytes(
  space: DiskSpace,
  store: StoreSize | null,
  backupBytes: number,
): number {
  if (store === null) return lowDiskBytes(space);
  const growthBytes = Math.min(store.growthBytes, backupBytes);
  return lowDiskBytes(space) + OVERHEAD_BYTES + (COPIES - 1) * store.peakBytes +
    COPIES * growthBytes;
}

/** Whether two existing paths are on one file system. */
export async function sharesDisk(one: string, other: string): Promise<boolean> {
  const [first, second] = await Promise.all([stat(one), stat(other)]);
  return first.dev === second.dev;
}
