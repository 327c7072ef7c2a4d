/** Creates an object's store from a backup. */
import { headroomBytesOf } from "../../../api/services/job_headroom.ts";
import {
  type BackupSource,
  chunksOf,
} from "../../../backend/serverless/snapshots/backup_source.ts";
import { UNCOMMITTED_BYTES_MAX } from "../../../base/limits.ts";
import { KvorumError } from "../../../client/errors.ts";
import { restoreStore } from "../../../host/serverless/backup.ts";
import { whileRestoring } from "./object_database.ts";
import { type ObjectOptions, storeOptionsOf } from "../options.ts";
import type { ObjectStorage } from "../platform.ts";

/** Users and the results that are kept for retries are in a backup, but not part of the quota. */
const TABLES_BYTES_MAX = 64 * 1_048_576;

/**
 * Streams a backup into empty storage.
 *
 * @param byteLength The backup's length, or 0 if it is unknown.
 * @param takenMs When it was taken (ms since 1970), if that is known.
 * @throws {KvorumError} with code `RESOURCE_EXHAUSTED` if no store with this quota can have written
 * it
 */
export async function restoreIntoStorage(
  storage: ObjectStorage,
  options: ObjectOptions,
  backup: BackupSource,
  byteLength: number,
  takenMs?: number,
): Promise<void> {
  const { quotaBytes } = storeOptionsOf(options, undefined);
  checkSize(byteLength, quotaBytes);
  const chunks = withinQuota(chunksOf(backup), quotaBytes);
  const dated = takenMs === undefined ? chunks : Object.assign(chunks, { time: new Date(takenMs) });
  await whileRestoring(storage, options, (database) => restoreStore(dated, { database }));
}

/**
 * Passes chunks on until their total size is more than a store with this quota can have written.
 */
export async function* withinQuota(
  chunks: AsyncIterable<Uint8Array>,
  quotaBytes: number,
): AsyncGenerator<Uint8Array, void> {
  let receivedBytes = 0;
  for await (const chunk of chunks) {
    checkSize(receivedBytes += chunk.length, quotaBytes);
    yield chunk;
  }
}

/**
 * A store can pass its quota: by the headroom of job workers and the writes that it admitted
 * together, and then by a tombstone for every key. Its backup must restore all the same, as a full
 * store.
 */
function checkSize(byteLength: number, quotaBytes: number): void {
  const recordBytesMax = quotaBytes + headroomBytesOf(quotaBytes) + UNCOMMITTED_BYTES_MAX;
  if (byteLength <= 2 * recordBytesMax + TABLES_BYTES_MAX) return;
  throw new KvorumError(
    "RESOURCE_EXHAUSTED",
    `Cannot restore the backup: it has at least ${byteLength} bytes, and the object's quotaBytes is ` +
      `${quotaBytes}`,
  );
}
