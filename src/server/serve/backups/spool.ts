/**
 * Copies a backup to the data's disk at that disk's speed. A snapshot that waited for a slow
 * destination would keep the data that the store discards meanwhile, and fail at the memory limit.
 */
import { type FileHandle, open, rm } from "node:fs/promises";
import type { Spooled } from "../../../host/backups/add_backup.ts";
import { inBlocks } from "../../../host/backups/file_content.ts";
import type { StoreSize } from "../../../host/backups/store_size.ts";
import { PRIVATE_FILE_MODE } from "../../../storage/file/private_files.ts";
import { appendBlock, BLOCK_BYTES } from "../data/draft_files.ts";
import { chunksOf } from "../data/file_content.ts";
import { readDiskSpace } from "../monitoring/disk_space.ts";
import { reservedBytes } from "./disk_room.ts";
import { ifMissing } from "../if_missing.ts";

/** Where a server keeps its data, and the path on that disk that it may use for a spool. */
export interface LocalData {
  readonly path: string;
  readonly spoolPath: string;
}

/**
 * Writes as much of the content to a file as the store can spare room for. The
 * result yields that part, and then reads the rest from the content itself.
 */
export async function spool(
  { path, spoolPath }: LocalData,
  content: AsyncIterable<Uint8Array>,
  size: () => StoreSize,
): Promise<Spooled> {
  await using resources = new AsyncDisposableStack();
  const blocks = inBlocks(content, BLOCK_BYTES);
  resources.defer(async () => void await blocks.return(undefined));
  let file: FileHandle | null = null;
  let spooledBytes = 0;
  let next = await blocks.next();
  // Reading the last block ends the snapshot, so a backup of one block needs no file.
  while (next.value?.length === BLOCK_BYTES && await hasRoom(path, size(), spooledBytes)) {
    file ??= resources.use(await openUnnamed(spoolPath));
    await appendBlock(file, next.value);
    spooledBytes += BLOCK_BYTES;
    next = await blocks.next();
  }
  const owned = resources.move();
  return {
    async *[Symbol.asyncIterator]() {
      if (file !== null) yield* chunksOf(file, true);
      if (!next.done) yield next.value;
      yield* blocks;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function hasRoom(path: string, size: StoreSize, spooledBytes: number): Promise<boolean> {
  // A member whose data directory was deleted needs its backup most.
  const space = await readDiskSpace(path).catch(ifMissing(null));
  if (space === null) return false;
  return space.freeBytes - BLOCK_BYTES >= reservedBytes(space, size, spooledBytes + BLOCK_BYTES);
}

/** The system frees a file without a name when its process ends, even by a crash. */
async function openUnnamed(path: string): Promise<FileHandle> {
  // A process may have died between the next two steps.
  await rm(path, { force: true });
  const file = await open(path, "wx+", PRIVATE_FILE_MODE);
  try {
    await rm(path, { force: true });
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}
