/** Reads a snapshot file in chunks, for a store that may exceed memory. */
import { createReadStream } from "node:fs";
import { open, stat } from "node:fs/promises";
import { equalBytes } from "../../../base/bytes.ts";
import { SNAPSHOT_MAGIC } from "../../../core/state_machine/snapshot_file.ts";
import { type OnProgress, unreadable } from "./snapshot_files.ts";

const CHUNK_BYTES = 1_048_576;

/**
 * Whether a path is a regular file in Kvorum's format, and not compressed.
 * @throws {CommandError} if it is unreadable
 */
export async function isPlainSnapshotFile(path: string): Promise<boolean> {
  try {
    if (!(await stat(path)).isFile()) return false;
    await using file = await open(path);
    const start = new Uint8Array(SNAPSHOT_MAGIC.length);
    await file.read(start, 0, start.length, 0);
    return equalBytes(start, SNAPSHOT_MAGIC);
  } catch (error) {
    throw unreadable(path, error);
  }
}

/**
 * Yields a file's content.
 * @throws {CommandError} if it is unreadable
 */
export async function* snapshotChunks(
  path: string,
  onProgress: OnProgress,
): AsyncGenerator<Uint8Array, void> {
  try {
    const { size } = await stat(path);
    let doneBytes = 0;
    for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES })) {
      yield chunk;
      onProgress(doneBytes += chunk.length, size);
    }
  } catch (error) {
    throw unreadable(path, error);
  }
}
