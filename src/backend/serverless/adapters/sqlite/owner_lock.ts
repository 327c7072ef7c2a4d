/**
 * The lock by which a paged store keeps other processes from opening its file.
 *
 * Safety: a process that copies its own folder closes the database and its `-lock` file, and so
 * loses SQLite's locks on both, which an owner takes only once. This lock is a flock(2) of the
 * reserve, which no other descriptor releases. It also covers a Node.js without `node:ffi`, which
 * cannot lock the `-flock` file.
 */
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { StorageError } from "../../../../storage/errors.ts";
import { codeOf } from "../../../../storage/file/file_error.ts";
import { type HeldLock, type LockMode, tryLock } from "../../../../storage/file/held_lock.ts";
import { isBunWorker } from "./flock.ts";
import { LOCK_WAIT_MS_MAX } from "./locks.ts";
import { hasReserve, inUseError, reserveOf } from "./sole_owner.ts";

/** On Node.js, each attempt starts a program. */
const RETRY_MS = 100;
/** Another user owns the reserve, or Node.js may start no program. */
const DENIED: readonly string[] = ["EACCES", "ERR_ACCESS_DENIED"];
const NO_LOCK: HeldLock = { close() {} };

/** @throws {DatabaseRejectedError} if a paged store keeps the file open */
export async function requireNoOwner(path: string): Promise<void> {
  if (hasReserve(path)) (await lockReserve(path, "shared")).close();
}

/**
 * Takes the lock, once the file has its reserve.
 * @throws {DatabaseRejectedError} if another process keeps it
 */
export function lockAsOwner(path: string): Promise<HeldLock> {
  // This lock would outlast a terminated worker, which therefore relies on the `-flock` file.
  return isBunWorker() ? Promise.resolve(NO_LOCK) : lockReserve(path, "exclusive");
}

async function lockReserve(path: string, mode: LockMode): Promise<HeldLock> {
  // There, SQLite's locks belong to their own descriptor.
  if (process.platform === "win32") return NO_LOCK;
  const deadlineAtMs = performance.now() + LOCK_WAIT_MS_MAX;
  try {
    for (;;) {
      const lock = await tryLock(reserveOf(path), "r", mode);
      if (lock !== null) return lock;
      if (performance.now() > deadlineAtMs) throw inUseError();
      await setTimeout(RETRY_MS);
    }
  } catch (error) {
    // SQLite's own locks remain if this process cannot take a flock.
    if (error instanceof StorageError || DENIED.includes(codeOf(error))) return NO_LOCK;
    throw error;
  }
}
