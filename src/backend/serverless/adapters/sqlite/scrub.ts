/**
 * Overwrites deleted data in a SQLite file that `VACUUM` cannot rewrite. SQLite leaves a deleted
 * row in free pages, and in the unused parts of the pages that stay.
 *
 * Why not `secure_delete` on every write: a deletion would then journal all that it deletes, so it
 * would fail on a full disk. Ref: sqlite.org/pragma.html#pragma_secure_delete
 */
import type { DatabaseSync } from "node:sqlite";

/** Exists only within the transaction. */
const FILLER = '"kvorum:filler"';
/** A row of the filler takes at most this many pages. */
const FILLER_PAGES_MAX = 256;
/** Each overflow page starts with the number of the next one. */
const OVERFLOW_HEADER_BYTES = 4;

/**
 * Zeroes the free pages, and writes Kvorum's tables again. Call it in a write transaction, whose
 * journal needs room for a copy of those tables. An application's tables are not changed.
 */
export function scrub(connection: DatabaseSync): void {
  const wasSecure = pragmaOf(connection, "secure_delete");
  connection.exec("PRAGMA secure_delete = ON");
  try {
    // First, because a table that reuses a free page can keep some of its old bytes.
    zeroFreePages(connection);
    const tables = connection
      .prepare("SELECT name FROM sqlite_master WHERE type = 'table' AND name GLOB 'kvorum:*'")
      .all();
    for (const { name } of tables) rewriteTable(connection, String(name));
  } finally {
    connection.exec(`PRAGMA secure_delete = ${wasSecure}`);
  }
}

/** SQLite zeroes a page only as it frees it, so a table takes all free pages and is dropped. */
function zeroFreePages(connection: DatabaseSync): void {
  const pageBytes = pragmaOf(connection, "page_size") - OVERFLOW_HEADER_BYTES;
  connection.exec(`CREATE TABLE ${FILLER} (zeros BLOB)`);
  for (let freeCount; (freeCount = pragmaOf(connection, "freelist_count")) > 0;) {
    const byteCount = Math.min(freeCount, FILLER_PAGES_MAX) * pageBytes;
    connection.exec(`INSERT INTO ${FILLER} VALUES (zeroblob(${byteCount}))`);
  }
  connection.exec(`DROP TABLE ${FILLER}`);
}

/** The copy is in SQLite's temporary directory, so that the file does not grow. */
function rewriteTable(connection: DatabaseSync, name: string): void {
  const table = `main."${name.replaceAll('"', '""')}"`;
  connection.exec(`
    CREATE TEMP TABLE copy AS SELECT * FROM ${table};
    DELETE FROM ${table};
    INSERT INTO ${table} SELECT * FROM temp.copy;
    DROP TABLE temp.copy`);
}

function pragmaOf(connection: DatabaseSync, name: string): number {
  return Number(connection.prepare(`PRAGMA ${name}`).get()?.[name]);
}
