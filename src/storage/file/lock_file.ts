import fs from "node:fs";
import process from "node:process";
import { StorageLockedError } from "../errors.ts";
import { codeOf, explainFileError } from "./file_error.ts";
import { type HeldLock, LOCK_PREVENTS_DELETION, tryLock } from "./held_lock.ts";
import { PRIVATE_FILE_MODE } from "./private_files.ts";
import { retryWhileInUse } from "./windows_sharing.ts";

/**
 * An inter-process lock on a file. The operating system releases it when the process exits for any
 * reason. The file itself remains, and its existence means nothing.
 */
export class LockFile {
  readonly #path: string;
  #lock: HeldLock | null = null;
  #wasMissing = false;

  /** @param path The file, which is created if missing. */
  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Whether the file had to be created. If data exists already, the previous lock file was deleted,
   * and its holder may still be running.
   */
  get wasMissing(): boolean {
    return this.#wasMissing;
  }

  /** Takes the lock unless this object holds it. `what` names the protected data in errors. */
  async lock(what: string): Promise<void> {
    if (this.#lock !== null) return;
    try {
      this.#lock = await this.#tryLock();
    } catch (error) {
      throw explainFileError(error, what);
    }
    if (this.#lock === null) throw inUse(what);
  }

  async #tryLock(): Promise<HeldLock | null> {
    try {
      return await tryLock(this.#path, "r+");
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
    }
    this.#wasMissing = true;
    // Append mode keeps a file that another process creates meanwhile, so only one of them gets the
    // lock.
    await fs.promises.appendFile(this.#path, "", { mode: PRIVATE_FILE_MODE });
    return await tryLock(this.#path, "r+");
  }

  /** Deletes the locked file, and releases the lock. */
  async remove(): Promise<void> {
    // Safety: if another process takes the lock in between, its lock makes the deletion fail.
    if (LOCK_PREVENTS_DELETION) this.unlock();
    await retryWhileInUse(() => fs.promises.unlink(this.#path));
    this.unlock();
  }

  /** Releases the lock if it is held. */
  unlock(): void {
    this.#lock?.close();
    this.#lock = null;
  }
}

/**
 * Locks a directory itself, which cannot be deleted while it holds data. Returns null on Windows,
 * and on network file systems that cannot lock a directory, which it reports to `onNote`.
 */
export async function lockDirectory(
  path: string,
  onNote: (note: string) => void,
): Promise<HeldLock | null> {
  if (process.platform === "win32") return null;
  let lock: HeldLock | null;
  try {
    lock = await tryLock(path, "r");
  } catch (error) {
    onNote(`Cannot lock the directory ${path} (${error}); only its lock file protects it`);
    return null;
  }
  if (lock === null) throw inUse(path);
  return lock;
}

function inUse(what: string): StorageLockedError {
  return new StorageLockedError(
    `Cannot open ${what}: another process is using it. Stop that process, or choose another path`,
  );
}
