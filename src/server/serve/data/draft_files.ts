/**
 * Unfinished snapshot files. A writer holds a lock on its draft, so an unlocked draft is abandoned.
 */
import { type FileHandle, open, readdir, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import process from "node:process";
import { inBlocks } from "../../../host/backups/file_content.ts";
import { StorageError } from "../../../storage/errors.ts";
import { codeOf } from "../../../storage/file/file_error.ts";
import { type HeldLock, type LockMode, tryLock } from "../../../storage/file/held_lock.ts";
import { PRIVATE_FILE_MODE } from "../../../storage/file/private_files.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";
import { ifMissing } from "../if_missing.ts";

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
  const isDraft = (name: string) => DRAFT_NAME.exec(name)?.[1] === basename(path);
  await removeAbandonedDrafts(dirname(path), isDraft);
  for (;;) {
    const draft = `${path}.${crypto.randomUUID()}`;
    await writeFile(draft, "", { flag: "wx", mode: PRIVATE_FILE_MODE });
    try {
      const lock = await lockIfPossible(draft, "shared");
      using _held = { [Symbol.dispose]: () => void (typeof lock === "object" && lock.close()) };
      // Until it is locked, another writer can take the draft for an abandoned one, and delete it.
      if (lock === "held" || !await stat(draft).catch(ifMissing(null))) continue;
      return await publish(draft, await write(draft, content));
    } catch (error) {
      await retryWhileInUse(() => rm(draft, { force: true }));
      throw error;
    }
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

/**
 * Deletes the drafts in `directory` whose writer has died, and returns their names.
 * @param isOld Decides for a draft that cannot be locked. By default it stays.
 */
export async function removeAbandonedDrafts(
  directory: string,
  isDraft: (name: string) => boolean,
  isOld: (name: string) => boolean = () => false,
): Promise<string[]> {
  const removed: string[] = [];
  for (const name of (await readdir(directory)).filter(isDraft)) {
    const lock = await lockIfPossible(`${directory}/${name}`, "exclusive");
    if (lock === "held" || lock === "unavailable" && !isOld(name)) continue;
    try {
      await retryWhileInUse(() => rm(`${directory}/${name}`, { force: true }));
    } finally {
      if (lock !== "unavailable") lock.close();
    }
    removed.push(name);
  }
  return removed;
}

/**
 * The lock is unavailable if the file is gone or another user's, or if the system has no locks.
 * Backups must work without them.
 */
async function lockIfPossible(
  path: string,
  mode: LockMode,
): Promise<HeldLock | "held" | "unavailable"> {
  // A lock on Windows would block the writer too.
  if (process.platform === "win32") return "unavailable";
  try {
    return await tryLock(path, "r", mode) ?? "held";
  } catch (error) {
    const isUnavailable = error instanceof StorageError ||
      ["ENOENT", "EACCES", "ENOLCK", "ENOTSUP", "EBADF"].includes(codeOf(error));
    if (isUnavailable) return "unavailable";
    throw error;
  }
}
