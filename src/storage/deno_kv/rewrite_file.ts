/**
 * Shrinks a Deno KV file by copying its rows to a new one. SQLite keeps freed pages, and its VACUUM
 * is not available to a program that runs with restricted Deno permissions.
 */
import { rm } from "node:fs/promises";
import type { DatabaseSync } from "node:sqlite";
import { sleep } from "../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { StorageError } from "../errors.ts";
import { PRIVATE_FILE_MODE } from "../file/private_files.ts";
import { layOutNewFile } from "./new_file.ts";
import { retryWhileInUse } from "../file/windows_sharing.ts";

/** The event loop runs after this many milliseconds of copying. */
const STEP_MS = 10;
/** Deno closes a database in another thread; this bounds the wait for it. */
const CLOSE_MS_MAX = 2_000;
const CLOSE_POLL_MS = 10;
/** A file with a smaller share of free pages is not worth the pause. */
const FREE_SHARE_MIN = 0.1;

/** Whether a rewrite would shrink the file noticeably. */
export async function hasFreePages(path: string): Promise<boolean> {
  const { DatabaseSync } = await import("node:sqlite");
  using database = new DatabaseSync(path, { readOnly: true });
  const pragma = (name: string) => Number(database.prepare(`PRAGMA ${name}`).get()?.[name]);
  return pragma("freelist_count") > FREE_SHARE_MIN * pragma("page_count");
}

/**
 * Replaces the closed database at `path` by a compact copy with the same rows and versionstamps.
 * The rename is atomic, and neither file has a write-ahead log at that moment. The caller syncs the
 * directory.
 */
export async function rewriteFile(path: string): Promise<void> {
  const { DatabaseSync } = await import("node:sqlite");
  const draft = `${path}.defrag`;
  await removeDraft(path);
  try {
    await Deno.writeFile(draft, new Uint8Array(), { createNew: true, mode: PRIVATE_FILE_MODE });
    await layOutNewFile(draft);
    {
      using source = new DatabaseSync(path);
      using target = new DatabaseSync(draft);
      await leaveWalMode(source, path);
      await leaveWalMode(target, draft);
      target.exec("PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; BEGIN");
      await copyTables(source, target);
      target.exec("COMMIT");
    }
    await retryWhileInUse(() => Deno.rename(draft, path));
  } finally {
    await removeDraft(path);
  }
}

/** Removes what an interrupted rewrite left. */
export async function removeDraft(path: string): Promise<void> {
  for (const end of ["-wal", "-shm", "-journal", ""]) {
    await retryWhileInUse(() => rm(`${path}.defrag${end}`, { force: true }));
  }
}

/**
 * Safety: SQLite allows this only to the last connection, so no other one is left on the old file.
 */
async function leaveWalMode(database: DatabaseSync, path: string): Promise<void> {
  for (let waitedMs = 0; waitedMs < CLOSE_MS_MAX; waitedMs += CLOSE_POLL_MS) {
    try {
      const { journal_mode } = database.prepare("PRAGMA journal_mode = DELETE").get() ?? {};
      if (journal_mode === "delete") return;
    } catch (error) {
      if (!String(error).includes("locked")) throw error;
    }
    await sleep(PLATFORM_CLOCK, CLOSE_POLL_MS);
  }
  throw new StorageError(`Cannot defragment ${path}: another connection has it open`);
}

async function copyTables(source: DatabaseSync, target: DatabaseSync): Promise<void> {
  let stepEndMs = performance.now() + STEP_MS;
  const tables = source.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").all();
  for (const { name } of tables) {
    const table = quoted(String(name));
    const columns = source.prepare("SELECT name FROM pragma_table_info(?)").all(name)
      .map((column) => quoted(String(column.name)));
    target.exec(`DELETE FROM ${table}`);
    const insert = target.prepare(
      `INSERT INTO ${table} (${columns.join()}) VALUES (${columns.map(() => "?").join()})`,
    );
    const select = source.prepare(`SELECT ${columns.join()} FROM ${table}`);
    select.setReadBigInts(true);
    for (const row of select.iterate()) {
      insert.run(...Object.values(row));
      if (performance.now() < stepEndMs) continue;
      await sleep(PLATFORM_CLOCK, 0);
      stepEndMs = performance.now() + STEP_MS;
    }
  }
}

function quoted(identifier: string): string {
  return `"${identifier.replaceAll('"', '""')}"`;
}
