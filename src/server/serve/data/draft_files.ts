/**
 * Unfinished snapshot files. A writer holds a lock on its draft, so an unlocked draft is abandoned.
 */
import { type FileHandle, open, readdir, rm, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import process from "node:process";
import { inBlocks } from "../../../host/backups/file_content.ts";
import { StorageError } from "../../../storage/errors.ts";
import { codeOf } from "../../../storage/file/file_error.ts";
import { type HeldLock, type LockMode, tryLock } from "../../../storage/file/held_lock.ts";
import { PRIVATE_FILE_MODE } from "../../../storage/file/private_files.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";

/** A file is written in blocks of this size. */
export const BLOCK_BYTES: number = 4 * 1_048_576;
/** The target's name, followed by a UUID. */
const DRAFT_NAME = /^(.*)\.[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/s;

/**
 * Writes `content` to a uniquely named draft beside `path`, and calls `publish` to rename it. A
 * failure deletes the draft. Drafts that a killed process left for the same `path` are deleted
 * first.
 */
export async function withDraft<T>(
  path: string,
  content: AsyncIterable<Uint8Array>,
  publish: (draft: string, byteLength: number) => Promise<T>,
): Promise<T> {
  const draft = `${path}.${crypto.randomUUID()}`;
  const isDraft = (name: string) => DRAFT_NAME.exec(name)?.[1] === basename(path);
  await removeAbandonedDrafts(dirname(path), isDraft);
  await writeFile(draft, "", { flag: "wx", mode: PRIVATE_FILE_MODE });
  try {
    using _held = await holdDraft(draft);
    return await publish(draft, await write(draft, content));
  } catch (error) {
    await retryWhileInUse(() => rm(draft, { force: true }));
    throw error;
  }
}

async function write(draft: string, content: AsyncIterable<Uint8Array>): Promise<number> {
  await using file = await open(draft, "r+");
  let byteLength = 0;
  for await (const block of inBlocks(content, BLOCK_BYTES)) {
    await appendBlock(file, block);
    byteLength += block.length;
  }
  return byteLength;
}

/** Syncs each block, because one fsync of a large file would delay those of a member's log. */
export async function appendBlock(file: FileHandle, block: Uint8Array): Promise<void> {
  for (let at = 0; at < block.length;) {
    at += (await file.write(block, at, block.length - at)).bytesWritten;
  }
  await file.sync();
}

/** Marks a draft as in use until the result is disposed or this process ends. */
async function holdDraft(path: string): Promise<Disposable> {
  const lock = await lockIfPossible(path, "shared");
  return { [Symbol.dispose]: () => lock?.close() };
}

/** Deletes the drafts in `directory` whose writer has died, and returns their names. */
export async function removeAbandonedDrafts(
  directory: string,
  isDraft: (name: string) => boolean,
): Promise<string[]> {
  const removed: string[] = [];
  for (const name of (await readdir(directory)).filter(isDraft)) {
    const lock = await lockIfPossible(`${directory}/${name}`, "exclusive");
    if (lock === null) continue;
    try {
      await rm(`${directory}/${name}`, { force: true });
    } finally {
      lock.close();
    }
    removed.push(name);
  }
  return removed;
}

/**
 * Returns null if the file is locked, gone or another user's, or if locks are unavailable. Backups
 * must work without them; abandoned drafts then stay.
 */
async function lockIfPossible(path: string, mode: LockMode): Promise<HeldLock | null> {
  // A lock on Windows would block the writer too.
  if (process.platform === "win32") return null;
  try {
    return await tryLock(path, "r", mode);
  } catch (error) {
    const isUnavailable = error instanceof StorageError ||
      ["ENOENT", "EACCES", "ENOLCK", "ENOTSUP", "EBADF"].includes(codeOf(error));
    if (isUnavailable) return null;
    throw error;
  }
}
