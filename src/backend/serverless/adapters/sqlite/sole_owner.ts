/**
 * What a process does to be the only user of a SQLite file, as a paged store requires: another
 * process could read a page while this one reuses it.
 *
 * Beside the file stands one of zeros, `-reserve`. It is given up when the disk is full, because
 * SQLite cannot commit even a deletion without space for its journal. It also tells other processes
 * why the database stays locked.
 */
import { truncateSync, writeFileSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { DatabaseRejectedError } from "../../errors.ts";
import { isLackOfSpace, sizeOf } from "./files.ts";

/** Holds the journal of the largest transaction, which replaces 1 MiB of pages or a log entry. */
const RESERVE_BYTES = 4 * 1_048_576;
/** SQLite's default limit. */
const PAGE_COUNT_MAX = 4_294_967_294;

/** Locks the file until the connection closes. */
export function takeOwnership(connection: DatabaseSync, path: string): void {
  // In the other order, two processes that start together would each keep a shared lock for good.
  connection.exec("BEGIN EXCLUSIVE; PRAGMA locking_mode = EXCLUSIVE; COMMIT");
  if (sizeOf(reserveOf(path)) !== RESERVE_BYTES) renewReserve(connection, path);
}

/**
 * Call it when a write has found no space. If the disk has room for the reserve twice, the database
 * may grow again. Otherwise the reserve goes to the journal, and the database stops growing.
 */
export function renewReserve(connection: DatabaseSync, path: string): void {
  const reserve = reserveOf(path);
  let hasRoom = true;
  writeFileSync(reserve, "", { flag: "a", mode: 0o600 });
  try {
    writeFileSync(reserve, new Uint8Array(2 * RESERVE_BYTES));
  } catch (error) {
    if (!isLackOfSpace(error)) throw error;
    hasRoom = false;
  }
  truncateSync(reserve, hasRoom ? RESERVE_BYTES : 0);
  // SQLite raises a lower limit to the file's current size.
  connection.exec(`PRAGMA max_page_count = ${hasRoom ? PAGE_COUNT_MAX : 1}`);
}

/** The error for a file that stays locked, if a paged store is or would be its only user. */
export function ownershipError(path: string, isOwner: boolean): DatabaseRejectedError | null {
  if (!isOwner && !hasReserve(path)) return null;
  return new DatabaseRejectedError(
    "the SQLite file is in use by another process or connection, and a paged store allows only one; " +
      "connect to that process instead",
  );
}

/** Whether a paged store has opened the file before. */
function hasReserve(path: string): boolean {
  try {
    return sizeOf(reserveOf(path)) !== null;
  } catch (error) {
    // A process that shares the file needs no Deno permission for the reserve.
    if ((error as Error).name === "NotCapable") return false;
    throw error;
  }
}

function reserveOf(path: string): string {
  return `${path}-reserve`;
}
