/**
 * A second lock of a SQLite file: an empty database beside it, named `-lock`.
 *
 * Safety: closing any descriptor of a file releases all of the process's locks on it, so a program
 * that copies its own database would let another process into a commit. Ref:
 * sqlite.org/howtocorrupt.html §2.2. The database's own locks still exclude other programs, and
 * releases without this file.
 *
 * A copy of the whole folder closes this file too, so its holder also takes a flock of the file
 * `-flock`. That cannot replace the others, since it lets readers starve a writer. It needs its
 * own file, because macOS makes the two kinds of lock conflict.
 */
import type { DatabaseSync } from "node:sqlite";
import { messageOf } from "../../../../base/error_message.ts";
import { DatabaseRejectedError } from "../../errors.ts";
import { inodeOf, lockFilesOf, prepareLockFile, sizeOf } from "./files.ts";
import { type Flock, openFlock } from "./flock.ts";
import { isBusy, READER_WAIT_MS, rollBack } from "./locks.ts";

/** Takes the second lock around each use of one database. */
export class LockFile {
  readonly #databasePath: string;
  readonly #Database: typeof DatabaseSync;
  #open:
    | { readonly connection: DatabaseSync; readonly path: string; readonly inode: bigint }
    | null = null;
  #flock: Flock | null = null;
  #isHeld = false;

  constructor(databasePath: string, Database: typeof DatabaseSync) {
    this.#databasePath = databasePath;
    this.#Database = Database;
  }

  /**
   * Takes the lock, unless it is held. A process that may not use the lock file can still read, as
   * in a read-only folder.
   *
   * @throws {Error} SQLite's own, if another process holds the lock
   * @throws {DatabaseRejectedError} if a write cannot use the lock file
   */
  acquire(mode: "read" | "write"): void {
    if (this.#isHeld) return;
    try {
      const connection = this.#connect();
      if (mode === "write") beginExclusive(connection);
      else connection.exec("BEGIN; PRAGMA schema_version");
      if (this.#flock?.tryLockSync(mode === "write") === false) {
        throw new Error("database is locked");
      }
      this.#isHeld = true;
    } catch (cause) {
      if (this.#open !== null) rollBack(this.#open.connection);
      if (isBusy(cause)) throw cause;
      this.close();
      if (mode === "read") return;
      throw new DatabaseRejectedError(
        `cannot lock ${this.#databasePath}-lock or -flock: ${messageOf(cause)}; allow this ` +
          "process to create and write both files, or delete them if they are corrupt",
        { cause },
      );
    }
  }

  /** Releases the lock, if it is held. */
  release(): void {
    if (!this.#isHeld) return;
    this.#flock?.unlockSync();
    rollBack(this.#open!.connection);
    this.#isHeld = false;
  }

  /** Releases the lock and closes its files. */
  close(): void {
    this.#flock?.close();
    this.#flock = null;
    this.#open?.connection.close();
    this.#open = null;
    this.#isHeld = false;
  }

  #connect(): DatabaseSync {
    // If the file was deleted, other processes lock a new one.
    if (this.#open !== null && inodeOf(this.#open.path) !== this.#open.inode) this.close();
    if (this.#open !== null) return this.#open.connection;
    const [path, flockPath] = lockFilesOf(this.#databasePath);
    for (const file of [path, flockPath]) prepareLockFile(file, this.#databasePath);
    this.#flock ??= openFlock(flockPath);
    const [inode, connection] = [inodeOf(path), new this.#Database(path)];
    try {
      connection.exec("PRAGMA journal_mode = MEMORY");
      // Without a first page, each transaction would build one.
      if (sizeOf(path) === 0) writeFirstPage(connection);
    } catch (error) {
      connection.close();
      throw error;
    }
    this.#open = { connection, path, inode };
    return connection;
  }
}

/** An empty file locks as well, so a full disk does not stop the deletions that make space. */
function writeFirstPage(connection: DatabaseSync): void {
  try {
    connection.exec("PRAGMA user_version = 1");
  } catch (error) {
    if (!/disk is full|disk I\/O error/.test(messageOf(error))) throw error;
  }
}

/** Waits briefly for readers, which could otherwise starve it, but not for another writer. */
function beginExclusive(connection: DatabaseSync): void {
  try {
    connection.exec("BEGIN EXCLUSIVE");
  } catch (error) {
    if (!isBusy(error)) throw error;
    connection.exec("BEGIN IMMEDIATE; ROLLBACK");
    try {
      connection.exec(`PRAGMA busy_timeout = ${READER_WAIT_MS}; BEGIN EXCLUSIVE`);
    } finally {
      connection.exec("PRAGMA busy_timeout = 0");
    }
  }
}
