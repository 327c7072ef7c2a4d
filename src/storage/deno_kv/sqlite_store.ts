/** Tells the file of a serverless SQLite store from a Deno KV file. */
import { StorageError } from "../errors.ts";

/**
 * Rejects a database with these tables if it holds a SQLite store, and Deno KV has never opened it.
 *
 * Safety: Deno KV would serve it as an empty database, and switch it to WAL mode, which the store's
 * own program refuses.
 *
 * @throws {StorageError}
 */
export function rejectSqliteStore(path: string, tables: readonly Record<string, unknown>[]): void {
  const names = tables.map(({ name }) => `${name}`);
  if (names.includes("migration_state") || !names.some((name) => name.startsWith("kvorum:"))) {
    return;
  }
  throw new StorageError(
    `${path} holds a SQLite store, not a Deno KV database: open it with --backend sqlite:PATH or ` +
      "sqliteDatabase(path). Nothing was changed",
  );
}
