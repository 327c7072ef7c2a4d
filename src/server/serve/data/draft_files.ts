/**
 * Unfinished snapshot files. A writer holds a lock on its draft, so an unlocked draft is abandoned.
 */
import { rm } from "node:fs/promises";
import process from "node:process";
import { StorageError } from "../../../storage/errors.ts";
import { codeOf } from "../../../storage/file/file_error.ts";
import { type HeldLock, type LockMode, tryLock } from "../../../storage/file/held_lock.ts";
import { namesIn } from "./data_directory.ts";

/** Marks a draft as in use until the result is disposed or this process ends. */
export async function holdDraft(path: string): Promise<Disposable> {
  const lock = await lockIfPossible(path, "shared");
  return { [Symbol.dispose]: () => lock?.close() };
}

/** Deletes the drafts in `directory` whose writer has died, and returns their names. */
export async function removeAbandonedDrafts(
  directory: string,
  isDraft: (name: string) => boolean,
): Promise<string[]> {
  const removed: string[] = [];
  for (const name of (await namesIn(directory)).filter(isDraft)) {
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
