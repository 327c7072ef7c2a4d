import { messageOf } from "../../../base/error_message.ts";
import type { ObjectStorage } from "../platform.ts";

type NoteName =
  | "alarm"
  | "alarm attempts"
  | "backup"
  | "deleted"
  | "login failures"
  | "queues"
  | "retries"
  | "sessions";

const TABLE = '"kvorum:notes"';
const COLUMNS = "name TEXT PRIMARY KEY, json TEXT";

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
    return JSON.parse(this.#readJson() ?? "null");
  }

  /** Whether any value has been written, even null. */
  wasWritten(): boolean {
    return this.#readJson() !== null;
  }

  #readJson(): string | null {
    try {
      const query = `SELECT json FROM ${TABLE} WHERE name = ?`;
      const [row] = this.#storage.sql.exec(query, this.#name).toArray();
      return row === undefined ? null : row.json as string;
    } catch (error) {
      if (/no such table/.test(messageOf(error))) return null;
      throw error;
    }
  }

  /**
   * Replaces the value, which writes one row.
   * @param onError Receives a failure instead of the caller.
   */
  write(value: T | null, onError?: (error: unknown) => void): void {
    const { sql } = this.#storage;
    const json = JSON.stringify(value);
    try {
      sql.exec(`CREATE TABLE IF NOT EXISTS ${TABLE} (${COLUMNS}) WITHOUT ROWID`);
      // See `SqlDatabase` for why this has SELECT and a function.
      sql.exec(`INSERT OR REPLACE INTO ${TABLE} SELECT ?, trim(?)`, this.#name, json);
    } catch (error) {
      if (onError === undefined) throw error;
      onError(error);
    }
  }
}
