/** Ending a SQLite transaction, and recognizing the locks of other processes. */
import type { DatabaseSync } from "node:sqlite";
import { messageOf } from "../../../../base/error_message.ts";

/** Shorter than the timeout of a store's calls, so that the error names the lock. */
export const LOCK_WAIT_MS_MAX = 3_000;
/** A commit blocks the event loop for at most this long while other processes finish reading. */
export const READER_WAIT_MS = 50;
/** Deno's errors carry no SQLite result code, so all runtimes are matched on SQLite's messages. */
const BUSY = /database is locked|database is busy/;

/** Whether a statement failed because of another connection's lock. */
export function isBusy(error: unknown): boolean {
  return BUSY.test(messageOf(error));
}

/**
 * Waits briefly for readers. New ones are locked out meanwhile, so they cannot starve the writer.
 */
export function commit(connection: DatabaseSync): void {
  try {
    connection.exec("COMMIT");
  } catch (error) {
    if (!isBusy(error)) throw error;
    try {
      connection.exec(`PRAGMA busy_timeout = ${READER_WAIT_MS}; COMMIT`);
    } finally {
      connection.exec("PRAGMA busy_timeout = 0");
    }
  }
}

/** Ends the transaction, if there is one, without its changes. */
export function rollBack(connection: DatabaseSync): void {
  try {
    connection.exec("ROLLBACK");
  } catch (error) {
    // SQLite rolls back automatically after some errors, such as a full disk, and a commit ends it
    // too.
    if (!/no transaction is active/.test(messageOf(error))) throw error;
  }
}
