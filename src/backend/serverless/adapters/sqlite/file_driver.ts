/**
 * A SQLite file that the processes of one machine share, through the runtime's `node:sqlite`.
 *
 * Safety: the file uses a rollback journal. In WAL mode, SQLite silently discards everything after
 * a corrupt frame, and all of a deleted `-wal` file, which would read as an older store. With a
 * rollback journal, every acknowledged write is in the database file itself.
 */
import { watch } from "node:fs";
import process from "node:process";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { setImmediate, setTimeout } from "node:timers/promises";
import { assert } from "../../../../base/assert.ts";
import type { Stoppable } from "../../../../base/clock.ts";
import { messageOf } from "../../../../base/error_message.ts";
import {
  closedError,
  DatabaseRejectedError,
  DatabaseUnavailableError,
  StoreDataError,
} from "../../errors.ts";
import { corruptionError, isStorageFull, type Query, type SoleSqlDriver } from "../sql_driver.ts";
import {
  createPrivateFile,
  inodeOf,
  lackOfSpace,
  prepareJournal,
  shareCompanions,
  sizeOf,
  targetOf,
  truncationOf,
} from "./files.ts";
import { warn } from "../../../../platform/warnings.ts";
import { scrub } from "./scrub.ts";
import { requireFlock } from "./flock.ts";
import { LockFile } from "./lock_file.ts";
import { commit, isBusy, LOCK_WAIT_MS_MAX, rollBack } from "./locks.ts";
import { ownershipError, renewReserve, takeOwnership } from "./sole_owner.ts";

/** A commit takes about one sync, and a longer pause would lose the lock to its next writer. */
const LOCK_RETRY_MS = 1;
/**
 * SQLite's lock has no queue. After holding it this long, a writer pauses to let other processes
 * in.
 */
const TURN_MS = 25;
const TURN_PAUSE_MS = 2;
/** Another process that is creating the file finishes within this time. */
const CREATION_MS_MAX = 1_000;
const CREATION_RETRY_MS = 10;
/**
 * What a commit writes beyond its values: the journal, and the pages of indexes and the head row.
 */
const COMMIT_OVERHEAD_BYTES = 65_536;
/** A failed write, which always precedes the commit. Ref: sqlite.org/rescode.html */
const SQLITE_IOERR_WRITE = 778;
/** Takes effect when a file is created or rewritten. */
const ALLOW_VACUUM_IN_STEPS = "PRAGMA auto_vacuum = INCREMENTAL";
/** The journal of one step fits the reserve of a full disk. */
const VACUUM_STEP_PAGES = 256;
/**
 * With `writable_schema`, SQLite reads a file that is shorter than its header says. The connection
 * keeps its first read lock, so no store opens meanwhile. It still rolls back a commit that a crash
 * interrupted.
 */
const SALVAGE_PRAGMAS =
  "PRAGMA query_only = ON; PRAGMA writable_schema = ON; PRAGMA locking_mode = EXCLUSIVE";
/** A defensive connection, the default of newer runtimes, ignores `writable_schema`. */
const SALVAGE_OPTIONS = { open: true, defensive: false };

const CORRUPT =
  /malformed|not a database|unsupported file format|no such (table|column)|constraint failed|too large|too big/i;
const IO_ERROR = /disk I\/O error/;
/** VACUUM attaches a temporary database. */
const VACUUM_FORBIDDEN = /too many attached databases/;
const REJECTED = /readonly database|disk is full|unable to open database/;

/**
 * Runs transactions on one file. Each is synchronous, so no lock is held between two of them,
 * unless the driver is exclusive.
 */
export class FileDriver implements SoleSqlDriver {
  readonly kind = "SQLite";
  readonly isExclusive: boolean;
  readonly billsRows = false;
  readonly path: string;
  readonly #Database: typeof DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();
  readonly #lockFile: LockFile;
  #connection: DatabaseSync | null = null;
  /** The inode of the file that was first opened. */
  #inode: bigint | null = null;
  #isConfigured = false;
  #isSalvaging = false;
  #isClosed = false;
  /** Time spent in write transactions since the last pause. */
  #heldMs = 0;
  /** The size of the values that the current transaction has bound. */
  #boundBytes = 0;
  /** Whether the current transaction has run a `DELETE`. */
  #hasDeleted = false;
  /** Whether there was an I/O error since the last write. */
  #mayLackSpace = false;

  /**
   * @param isExclusive Whether to lock the file until `close`, which `runNow` requires.
   * @throws {Error} if the runtime has no built-in SQLite, or cannot take a flock
   */
  constructor(path: string, isExclusive = false) {
    // A static import would fail on older runtimes with an error that names no remedy.
    const sqlite = process.getBuiltinModule?.("node:sqlite");
    if (sqlite === undefined) {
      throw new Error(
        "Cannot open a SQLite file: this runtime has no node:sqlite; use Node.js 26.9, Deno 2.7, " +
          "Bun 1.4 or later",
      );
    }
    requireFlock();
    this.isExclusive = isExclusive;
    this.path = path;
    this.#Database = sqlite.DatabaseSync;
    this.#lockFile = new LockFile(path, sqlite.DatabaseSync);
  }

  async transaction<T>(mode: "read" | "write", work: (query: Query) => T): Promise<T> {
    // Without a turn of the event loop, a caller's loop of requests would starve timers and
    // sockets.
    if (this.#heldMs < TURN_MS) await setImmediate();
    else {
      this.#heldMs = 0;
      await setTimeout(TURN_PAUSE_MS);
    }
    if (this.#connection === null) {
      await this.#checkBeforeOpening().catch((error) => Promise.reject(classify(error)));
    }
    return await this.#retryWhileBusy(() => this.#attempt(mode, work));
  }

  async #retryWhileBusy<T>(attempt: () => T): Promise<T> {
    const deadlineAtMs = performance.now() + LOCK_WAIT_MS_MAX;
    for (;;) {
      try {
        return attempt();
      } catch (error) {
        // In WAL mode, an open connection would keep the operator from leaving that mode.
        if (error instanceof WalModeError) this.#disconnect();
        if (!isBusy(error)) throw this.#failureOf(error);
        if (performance.now() > deadlineAtMs) {
          throw ownershipError(this.path, this.isExclusive) ?? classify(error);
        }
      }
      await setTimeout(LOCK_RETRY_MS);
    }
  }

  runNow<T>(mode: "read" | "write", work: (query: Query) => T): T {
    assert(this.isExclusive && this.#isConfigured, "Only the file's owner may use it at once");
    try {
      return mode === "read" ? work(this.#query) : this.#attempt(mode, work);
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  /**
   * Rewrites the file without deleted data, and returns its free pages if it holds only Kvorum's
   * tables. It blocks the process, and locks out all others.
   */
  async shrink(): Promise<void> {
    // Safety: VACUUM may renumber the rows of an application's tables.
    const isOwn = await this.transaction(
      "read",
      (query) =>
        query("SELECT 1 FROM sqlite_master WHERE tbl_name NOT GLOB 'kvorum:*'").length === 0,
    );
    const vacuum = () => this.#whileLocked("write", () => this.#vacuum());
    if (isOwn && await this.#retryWhileBusy(vacuum)) return;
    if (isOwn) await this.#vacuumInSteps();
    await this.#retryWhileBusy(() => this.#whileLocked("write", () => this.#scrub()));
  }

  /** Only warns without room for a copy, because `shrink` is also how a full disk recovers. */
  #scrub(): void {
    const connection = this.#connection!;
    try {
      this.#run(connection, "write", () => scrub(connection));
    } catch (error) {
      if (!mayLackRoom(error)) throw error;
      warn(
        `defragment has not erased the deleted data: ${
          messageOf(error)
        }; free space, and repeat it`,
      );
    }
  }

  /**
   * Returns false if Deno forbids it, as it does unless the program has all permissions, or if
   * there is no room for a copy of a file that can shrink in steps.
   */
  #vacuum(): boolean {
    const connection = this.#connection!;
    let hasSteps = false;
    try {
      connection.exec(`PRAGMA busy_timeout = ${LOCK_WAIT_MS_MAX}`);
      hasSteps = vacuumsInSteps(this.#query);
      if (!hasSteps) connection.exec(ALLOW_VACUUM_IN_STEPS);
      connection.exec("VACUUM");
      return true;
    } catch (error) {
      if (VACUUM_FORBIDDEN.test(messageOf(error)) || hasSteps && mayLackRoom(error)) return false;
      throw error;
    } finally {
      connection.exec("PRAGMA busy_timeout = 0");
    }
  }

  /** Moves the file's last pages into its free ones, and truncates it. */
  async #vacuumInSteps(): Promise<void> {
    if (!await this.transaction("read", vacuumsInSteps)) {
      throw new DatabaseRejectedError(
        "Deno lets SQLite shrink this file only with all permissions; defragment it once under " +
          "--allow-all or KVORUM_RUNTIME=node, after which it shrinks without them",
      );
    }
    const step = `PRAGMA incremental_vacuum(${VACUUM_STEP_PAGES})`;
    let leftCount = await this.transaction("read", freePageCount);
    for (; leftCount > 0; leftCount -= VACUUM_STEP_PAGES) {
      await this.transaction("write", (query) => query(step));
    }
  }

  beginSalvage(): void {
    if (sizeOf(this.path) === null) {
      throw new DatabaseRejectedError(`there is no SQLite file at ${this.path}`);
    }
    this.#isSalvaging = true;
  }

  #failureOf(thrown: unknown): unknown {
    // Reading a bad sector, or past the end of a truncated file, is an I/O error.
    if (this.#isSalvaging && IO_ERROR.test(messageOf(thrown))) {
      return corruptionError(this.kind, messageOf(thrown), thrown);
    }
    const error = classify(thrown);
    const isOwner = this.isExclusive && this.#isConfigured;
    if (isOwner && isStorageFull(error)) {
      // The next write may be the deletion that makes space, so it must not need any.
      this.#mayLackSpace = false;
      renewReserve(this.#connection!, this.path);
    }
    return error;
  }

  /**
   * Watches the journal, which every commit changes.
   *
   * Safety: Deno's watcher opens and closes the file of each event on another thread, and closing
   * the database file releases all of this process's locks on it. Ref: sqlite.org/howtocorrupt.html
   * §2.2
   */
  watch(onChange: () => void, onEnd: (error: unknown) => void): Stoppable {
    try {
      // A copied database has no journal yet.
      const watcher = watch(prepareJournal(this.path), (event) => {
        onChange();
        // A write in SQLite's default mode deletes the journal. The watcher would miss the next
        // one.
        if (event === "rename") onEnd(new Error("another program deleted the SQLite journal"));
      }).on("error", onEnd);
      return { stop: () => watcher.close() };
    } catch (error) {
      queueMicrotask(() => onEnd(error));
      return { stop() {} };
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#disconnect();
  }

  #disconnect(): void {
    this.#isConfigured = false;
    this.#statements.clear();
    this.#connection?.close();
    this.#connection = null;
    this.#lockFile.close();
  }

  #attempt<T>(mode: "read" | "write", work: (query: Query) => T): T {
    const startedMs = performance.now();
    this.#boundBytes = 0;
    this.#hasDeleted = false;
    try {
      const result = this.#whileLocked(mode, () => this.#run(this.#connection!, mode, work));
      if (mode === "write") this.#heldMs += performance.now() - startedMs;
      return result;
    } catch (error) {
      throw this.#explainIoError(error);
    }
  }

  /** Connects and runs `use` under the second lock, which the file's owner then keeps. */
  #whileLocked<T>(mode: "read" | "write", use: () => T): T {
    this.#checkFile();
    const isOwner = this.isExclusive && !this.#isSalvaging;
    // Connecting writes the first page of a new file.
    const mayWrite = mode === "write" || isOwner || !this.#isConfigured && sizeOf(this.path) === 0;
    this.#lockFile.acquire(mayWrite ? "write" : "read");
    try {
      this.#connect();
      return use();
    } finally {
      const keepsLock = (isOwner || this.#isSalvaging) && this.#isConfigured;
      if (!keepsLock) this.#lockFile.release();
    }
  }

  #run<T>(connection: DatabaseSync, mode: "read" | "write", work: (query: Query) => T): T {
    connection.exec(mode === "write" ? "BEGIN IMMEDIATE" : "BEGIN");
    try {
      // Under the write lock, no other process deletes the journal before SQLite opens it.
      if (mode === "write") shareCompanions(this.path);
      const result = work(this.#query);
      // Another program can change the mode between any two transactions.
      rejectWalMode(this.#query("PRAGMA journal_mode"));
      // A deletion is how a full file gets space again.
      const onlyDeletes = this.#hasDeleted && this.#boundBytes === 0;
      if (mode === "write" && this.#mayLackSpace && !onlyDeletes) this.#requireSpace();
      commit(connection);
      if (mode === "write") this.#mayLackSpace = false;
      return result;
    } catch (error) {
      rollBack(connection);
      throw error;
    }
  }

  readonly #query: Query = (sql, ...values) => {
    const statement = this.#statements.get(sql) ?? this.#connection!.prepare(sql);
    // A statement that failed may stay unusable until it is reset, so it is prepared again.
    this.#statements.delete(sql);
    for (const value of values) if (value instanceof Uint8Array) this.#boundBytes += value.length;
    this.#hasDeleted ||= sql.startsWith("DELETE");
    const rows = statement.all(...values);
    this.#statements.set(sql, statement);
    return rows;
  };

  #checkFile(): void {
    if (this.#isClosed) throw closedError(this.kind);
    if (this.#inode === null) {
      createPrivateFile(this.path);
      this.#inode = inodeOf(this.path);
    }
    // Safety: other processes would write to the new file while this one reads the old one.
    if (inodeOf(this.path) !== this.#inode) {
      throw new StoreDataError(
        "The SQLite file was deleted or replaced while the store was open. Open the store again",
      );
    }
  }

  #connect(): void {
    // Without all permissions, Deno's SQLite follows no link.
    this.#connection ??= this.#isSalvaging
      ? new this.#Database(targetOf(this.path), SALVAGE_OPTIONS)
      : new this.#Database(targetOf(this.path));
    if (this.#isConfigured) return;
    if (this.#isSalvaging) this.#connection.exec(SALVAGE_PRAGMAS);
    else {
      configure(this.#connection, this.path);
      if (this.isExclusive) takeOwnership(this.#connection, this.path);
    }
    this.#isConfigured = true;
  }

  async #checkBeforeOpening(): Promise<void> {
    // SQLite would open the remains of a file as a new database.
    const deadlineAtMs = performance.now() + CREATION_MS_MAX;
    for (let problem; (problem = truncationOf(this.path)) !== null;) {
      if (performance.now() > deadlineAtMs) throw corruptionError(this.kind, problem);
      await setTimeout(CREATION_RETRY_MS);
    }
  }

  /**
   * Reports a lack of space as a rejection.
   *
   * Safety: a rejected call must have had no effect, but an I/O error can also come from the last
   * sync of a commit. Unless the runtime tells the two apart, only the next write is rejected.
   */
  #explainIoError(error: unknown): unknown {
    if (this.#isSalvaging || !IO_ERROR.test(messageOf(error))) return error;
    this.#mayLackSpace = true;
    const hadNoEffect = !this.#isConfigured ||
      (error as { errcode?: number }).errcode === SQLITE_IOERR_WRITE;
    if (hadNoEffect) this.#requireSpace();
    return error;
  }

  #requireSpace(): void {
    const problem = lackOfSpace(this.path, this.#boundBytes + COMMIT_OVERHEAD_BYTES);
    if (problem !== null) throw new DatabaseRejectedError(`SQLite cannot write: ${problem}`);
  }
}

function mayLackRoom(error: unknown): boolean {
  const message = messageOf(error);
  return REJECTED.test(message) || IO_ERROR.test(message);
}

function freePageCount(query: Query): number {
  return Number(query("PRAGMA freelist_count")[0].freelist_count);
}

function vacuumsInSteps(query: Query): boolean {
  return query("PRAGMA auto_vacuum")[0].auto_vacuum !== 0;
}

class WalModeError extends DatabaseRejectedError {}

function rejectWalMode([{ journal_mode: mode }]: Record<string, unknown>[]): void {
  if (mode !== "wal") return;
  throw new WalModeError(
    "the SQLite file is in WAL mode, where corruption can silently lose writes; give the store " +
      "its own file, or run PRAGMA journal_mode = DELETE on this one",
  );
}

function configure(connection: DatabaseSync, path: string): void {
  connection.exec("PRAGMA busy_timeout = 0");
  // Leaving WAL mode is permanent, and would slow down the application that chose it.
  rejectWalMode(connection.prepare("PRAGMA journal_mode").all());
  if (sizeOf(path) === 0) writeHeader(connection, path);
  // `fullfsync` makes macOS flush the drive's cache too.
  connection.exec(
    "PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON",
  );
}

/**
 * Writes the first page of a new file without a journal. A creation that fails, as on a full disk,
 * then never leaves an empty file beside a journal, which would look like a truncated store.
 */
function writeHeader(connection: DatabaseSync, path: string): void {
  connection.exec("PRAGMA journal_mode = MEMORY; BEGIN");
  try {
    // This takes the write lock. After BEGIN IMMEDIATE it would have no effect.
    connection.exec(ALLOW_VACUUM_IN_STEPS);
    // Another process may have been first.
    if (sizeOf(path) === 0) commit(connection);
  } finally {
    rollBack(connection);
  }
}

/** Maps SQLite's errors to the store's. Any other error is an outage. */
function classify(error: unknown): unknown {
  if (error instanceof StoreDataError || error instanceof DatabaseRejectedError) return error;
  const message = messageOf(error);
  // Deno has denied access to a file.
  if (Object(error).name === "NotCapable") {
    return new DatabaseRejectedError(message, { cause: error });
  }
  if (isBusy(error)) {
    const problem = "another process or connection has locked the file";
    return new DatabaseUnavailableError("SQLite", error, problem);
  }
  if (CORRUPT.test(message)) return corruptionError("SQLite", message, error);
  if (!REJECTED.test(message)) return error;
  return new DatabaseRejectedError(`SQLite reports: ${message}`, { cause: error });
}
