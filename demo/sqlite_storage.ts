// deno-lint-ignore-file require-await -- Medium is asynchronous, and node:sqlite is not
/** An example of a custom storage adapter: a member's log in a SQLite database. */
import type { DatabaseSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import {
  type FrameLogContents,
  FrameLogStore,
  type LogStore,
  type Medium,
  readFrames,
  StorageLockedError,
} from "@kvorum/kvorum/storage";

/** Each statement is a transaction of its own, and durable when it has run. */
const SETUP = `
  PRAGMA synchronous = EXTRA;
  PRAGMA locking_mode = EXCLUSIVE;
  CREATE TABLE IF NOT EXISTS frames (sequence INTEGER PRIMARY KEY, bytes BLOB NOT NULL) STRICT;
  CREATE TABLE IF NOT EXISTS objects (name TEXT PRIMARY KEY, bytes BLOB NOT NULL) STRICT;
  BEGIN EXCLUSIVE; COMMIT`;

class SqliteMedium implements Medium {
  readonly description = "the database";
  readonly crc32 = (bytes: Uint8Array): number => crc32(bytes);
  readonly #db: DatabaseSync;
  #lastIntact = 0;

  constructor(db: DatabaseSync) {
    this.#db = db;
  }

  async lock(): Promise<void> {
    try {
      this.#db.exec(SETUP);
    } catch (cause) {
      if (!String(cause).includes("database is locked")) throw cause;
      throw new StorageLockedError("Another process has the database open", { cause });
    }
  }

  async readObject(name: string): Promise<Uint8Array | null> {
    const row = this.#db.prepare("SELECT bytes FROM objects WHERE name = ?").get(name);
    return row === undefined ? null : row.bytes as Uint8Array;
  }

  async objectNames(): Promise<string[]> {
    return this.#db.prepare("SELECT name FROM objects").all().map(({ name }) => String(name));
  }

  async readLog(): Promise<FrameLogContents> {
    const rows = this.#db.prepare("SELECT bytes FROM frames ORDER BY sequence").all();
    const contents = await readFrames(rows.map(({ bytes }) => bytes), this);
    this.#lastIntact = contents.frames.at(-1)?.sequence ?? 0;
    return contents;
  }

  async truncateCorruption(): Promise<void> {
    this.#db.prepare("DELETE FROM frames WHERE sequence > ?").run(this.#lastIntact);
  }

  /** Statements are atomic, so a crash leaves no partial write to clean up. */
  async startWriting(): Promise<void> {}

  async appendFrame(sequence: number, frame: Uint8Array): Promise<void> {
    this.#db.prepare("INSERT INTO frames VALUES (?, ?)").run(sequence, frame);
  }

  async dropFrames(sequence: number): Promise<void> {
    this.#db.prepare("DELETE FROM frames WHERE sequence < ?").run(sequence);
  }

  async writeObject(name: string, bytes: Uint8Array): Promise<void> {
    this.#db.prepare("INSERT OR REPLACE INTO objects VALUES (?, ?)").run(name, bytes);
  }

  async removeObject(name: string): Promise<void> {
    this.#db.prepare("DELETE FROM objects WHERE name = ?").run(name);
  }

  /** The exclusive lock already guarantees ownership. */
  checkOwnership(): null {
    return null;
  }

  byteLength(): number {
    const sum = "SELECT (SELECT TOTAL(LENGTH(bytes)) FROM frames) + TOTAL(LENGTH(bytes)) AS bytes";
    return Number(this.#db.prepare(`${sum} FROM objects`).get()?.bytes);
  }

  async close(): Promise<void> {
    this.#db.close();
  }
}

/** Stores one member's log in `db`, which no other program may use. */
export function sqliteLogStore(db: DatabaseSync): LogStore {
  return new FrameLogStore(new SqliteMedium(db));
}
