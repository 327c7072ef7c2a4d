import type { ObjectStorage } from "../platform.ts";

type NoteName = "alarm" | "deleted" | "login failures" | "queues" | "retries" | "sessions";

const TABLE_NAME = "kvorum:notes";
const TABLE = `"${TABLE_NAME}"`;

/** A small value that outlives hibernation, but is not part of the store or its backups. */
export class ObjectNote<T> {
  readonly #storage: ObjectStorage;
  readonly #name: string;

  constructor(storage: ObjectStorage, name: NoteName) {
    this.#storage = storage;
    this.#name = name;
  }

  /** Returns the value, or null if there is none. */
  read(): T | null {
    const { sql } = this.#storage;
    // Most objects have no note, and a failed statement would slow down their waking.
    const tables = sql.exec("SELECT 1 FROM sqlite_master WHERE name = ?", TABLE_NAME).toArray();
    if (tables.length === 0) return null;
    const [row] = sql.exec(`SELECT json FROM ${TABLE} WHERE name = ?`, this.#name).toArray();
    return row === undefined ? null : JSON.parse(row.json as string);
  }

  /** Replaces the value, which writes one row. */
  write(value: T | null): void {
    const { sql } = this.#storage;
    sql.exec(
      `CREATE TABLE IF NOT EXISTS ${TABLE} (name TEXT PRIMARY KEY, json TEXT) WITHOUT ROWID`,
    );
    // See `SqlDatabase` for why this has SELECT and a function.
    sql.exec(
      `INSERT OR REPLACE INTO ${TABLE} SELECT ?, trim(?)`,
      this.#name,
      JSON.stringify(value),
    );
  }
}
