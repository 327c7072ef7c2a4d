import { existsSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { RawDatabase, RawEntry } from "./raw_database.ts";

/** The schema version of Deno KV files since Deno 1.37. Ref: denoland/denokv sqlite/backend.rs. */
const SCHEMA_VERSION = 3;
const QUEUE_COLUMNS = `id TEXT NOT NULL, data BLOB NOT NULL, backoff_schedule TEXT NOT NULL,
  keys_if_undelivered BLOB NOT NULL`;
const SCHEMA = `
  CREATE TABLE migration_state (k INTEGER NOT NULL PRIMARY KEY, version INTEGER NOT NULL);
  INSERT INTO migration_state VALUES (0, ${SCHEMA_VERSION});
  CREATE TABLE data_version (
    k INTEGER PRIMARY KEY, version INTEGER NOT NULL, seq INTEGER NOT NULL DEFAULT 0);
  INSERT INTO data_version VALUES (0, 0, 0);
  CREATE TABLE kv (
    k BLOB PRIMARY KEY, v BLOB NOT NULL, v_encoding INTEGER NOT NULL, version INTEGER NOT NULL,
    seq INTEGER NOT NULL DEFAULT 0, expiration_ms INTEGER NOT NULL DEFAULT -1) WITHOUT ROWID;
  CREATE INDEX kv_expiration_ms_idx ON kv (expiration_ms);
  CREATE TABLE queue (ts INTEGER NOT NULL, ${QUEUE_COLUMNS}, PRIMARY KEY (ts, id));
  CREATE TABLE queue_running (
    deadline INTEGER NOT NULL, ${QUEUE_COLUMNS}, PRIMARY KEY (deadline, id));`;
/** The `expiration_ms` of an entry that does not expire. */
const NEVER = -1;
/** How long to wait for another process's write. */
const BUSY_TIMEOUT_MS = 5_000;

/** The SQLite file of a Deno KV database. */
export class FileDatabase implements RawDatabase {
  readonly showsExpiry = true;
  readonly #database: DatabaseSync;
  /** Entries that had expired at this time count as deleted, in every pass over the file. */
  readonly #openedAtMs = Date.now();

  private constructor(database: DatabaseSync) {
    this.#database = database;
  }

  /**
   * Opens a file. A missing target is created.
   * @throws {Error} if it is no Deno KV database
   */
  static async open(path: string, role: "source" | "target"): Promise<FileDatabase> {
    if (role === "source" && !existsSync(path)) throw new Error(`${path} does not exist`);
    const { DatabaseSync } = await import("node:sqlite");
    const file = new FileDatabase(new DatabaseSync(path));
    try {
      file.#prepare(path, role);
      return file;
    } catch (error) {
      file[Symbol.dispose]();
      throw error;
    }
  }

  #prepare(path: string, role: "source" | "target"): void {
    const database = this.#database;
    database.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}`);
    const names = database.prepare("SELECT name FROM sqlite_schema").all().map(({ name }) => name);
    if (role === "target" && names.length === 0) {
      return database.exec(`PRAGMA journal_mode = WAL; BEGIN; ${SCHEMA} COMMIT`);
    }
    if (!names.includes("migration_state")) throw new Error(`${path} is not a Deno KV database`);
    const version = database.prepare("SELECT version FROM migration_state").get()?.version;
    if (version === SCHEMA_VERSION) return;
    throw new Error(`${path} has Deno KV schema ${version}; only ${SCHEMA_VERSION} is supported`);
  }

  read(afterKey: Uint8Array | null, limit: number): Promise<readonly RawEntry[]> {
    // Node.js binds an empty array as NULL, hence `coalesce`, here and in `write`.
    const rows = this.#database.prepare(
      `SELECT k AS key, v AS value, v_encoding AS encoding,
          CAST(max(expiration_ms, ${NEVER}) AS REAL) AS expiration_ms FROM kv
        WHERE k > coalesce(?, x'') AND (expiration_ms < 0 OR expiration_ms > ?) ORDER BY k LIMIT ?`,
    ).all(afterKey ?? EMPTY_BYTES, this.#openedAtMs, limit);
    const entries = rows.map(({ expiration_ms: expiresAtMs, ...entry }) =>
      expiresAtMs === NEVER ? entry : { ...entry, expiresAtMs }
    );
    return Promise.resolve(entries as unknown as RawEntry[]);
  }

  lastKey(): Promise<Uint8Array | null> {
    const row = this.#database.prepare(
      "SELECT k FROM kv WHERE expiration_ms < 0 OR expiration_ms > ? ORDER BY k DESC LIMIT 1",
    ).get(this.#openedAtMs);
    return Promise.resolve((row?.k ?? null) as Uint8Array | null);
  }

  write(entries: readonly RawEntry[]): Promise<void> {
    const database = this.#database;
    const insert = database.prepare(
      `INSERT OR REPLACE INTO kv (k, v, v_encoding, expiration_ms, version)
        SELECT ?, coalesce(?, x''), ?, ?, version FROM data_version`,
    );
    // After a failure the caller closes the database, which rolls the transaction back.
    database.exec("BEGIN IMMEDIATE; UPDATE data_version SET version = version + 1");
    for (const { key, value, encoding, expiresAtMs = NEVER } of entries) {
      insert.run(key, value, encoding, expiresAtMs);
    }
    database.exec("COMMIT");
    return Promise.resolve();
  }

  /** The messages of `kv.enqueue` that have not been delivered. */
  countQueued(): number {
    const sql = "SELECT (SELECT count(*) FROM queue) + (SELECT count(*) FROM queue_running) AS n";
    return Number(this.#database.prepare(sql).get()!.n);
  }

  newestVersion(): bigint {
    const row = this.#database.prepare("SELECT CAST(version AS TEXT) AS text FROM data_version")
      .get();
    return BigInt(row!.text as string);
  }

  advancePast(version: bigint): Promise<boolean> {
    // SQLite's integers are signed.
    const fits = version < 2n ** 62n;
    if (fits) {
      this.#database.prepare("UPDATE data_version SET version = max(version, ?)").run(version);
    }
    return Promise.resolve(fits);
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }
}
