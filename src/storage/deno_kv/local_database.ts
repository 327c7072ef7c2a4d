/** Opens a Deno KV database in a local file, and checks what Deno and SQLite do not. */
import { statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { StorageError } from "../errors.ts";
import { DiskFileSystem } from "../file/disk_file_system.ts";
import { LockFile } from "../file/lock_file.ts";
import { PRIVATE_FILE_MODE, restrictToOwner } from "../file/private_files.ts";
import { WATERMARK, WatermarkFile } from "../file_log/watermark_file.ts";
import { corruptionError } from "../frame_log/object_record.ts";
import { explainKvError } from "./fenced_kv.ts";
import { DenoKvMedium, PREFIX } from "./kv_medium.ts";
import { layOutNewFile } from "./new_file.ts";
import { removeDraft } from "./rewrite_file.ts";
import { findWalCorruption } from "./wal_check.ts";
import { isVisible } from "../file/file_error.ts";
import { rejectSqliteStore } from "./sqlite_store.ts";

/** The suffixes of the files that hold a database's data. */
export const DATA_SUFFIXES: readonly string[] = ["", "-wal", `.${WATERMARK}`];

const OWNER_WRITE = 0o200;

/**
 * Why a database is opened: `serve` rejects a corrupted write-ahead log, `inspect` reads up to the
 * corruption and changes nothing, and `repair` discards everything after it.
 */
export type Purpose = "serve" | "inspect" | "repair";

/**
 * Locks and opens the database at `path`, creating it if necessary.
 * @throws {StorageError}
 */
export async function openLocalDatabase(path: string, purpose: Purpose): Promise<DenoKvMedium> {
  if (isVisible(path) && statSync(path).isDirectory()) {
    throw new StorageError(
      `Cannot open ${path}: it is a directory. Pass the path of a file, such as ${path}/replica.kv`,
    );
  }
  const lockFile = new LockFile(`${path}.lock`);
  await lockFile.lock(path);
  try {
    const isPathCertain = checkEnvironment(path);
    await rejectMissingFile(path);
    const corruption = await findWalCorruption(`${path}-wal`);
    if (corruption !== null && purpose === "serve") throw corruption;
    await createIfMissing(path);
    if (purpose === "serve") await removeDraft(path);
    const notes = await restrictToOwner(
      [...DATA_SUFFIXES, "-shm", ".lock"].map((end) => path + end),
    );
    const readsOnly = purpose === "inspect";
    const scratch = corruption !== null && readsOnly ? await copyToScratch(path) : null;
    const opened = scratch === null ? path : `${scratch}/db`;
    if (!readsOnly) await rejectReadOnlyFiles(path);
    await checkTables(opened, purpose);
    const kv = isPathCertain ? await Deno.openKv(opened) : await openAndProbe(opened);
    const watermark = new WatermarkFile(
      new DiskFileSystem(dirname(path)),
      `${basename(path)}.${WATERMARK}`,
      // SQLite's fsync leaves data in the drive's cache on macOS; Deno's own sync uses F_FULLFSYNC.
      { flushesDrive: Deno.build.os === "darwin" },
    );
    const local = { watermark, corruption, scratch };
    return new DenoKvMedium(kv, PREFIX, path, { lockFile, notes, readsOnly, local });
  } catch (error) {
    lockFile.unlock();
    throw explainKvError(error, path);
  }
}

/** Rejects variables that redirect `Deno.openKv`. Returns false if it may not read them. */
export function checkEnvironment(path: string): boolean {
  const [mode, prefix] = ["DENO_KV_DB_MODE", "DENO_KV_PATH_PREFIX"].map((variable) =>
    Deno.permissions.querySync({ name: "env", variable }).state === "granted"
      ? Deno.env.get(variable) ?? ""
      : null
  );
  if (mode === "memory") {
    throw new StorageError(
      `Cannot open ${path}: DENO_KV_DB_MODE=memory makes Deno KV discard all data at exit. Unset it`,
    );
  }
  if (prefix) {
    throw new StorageError(
      `Cannot open ${path}: DENO_KV_PATH_PREFIX redirects it to ${prefix}${path}. Unset the ` +
        `variable, and if that database exists, move it and its -wal file to ${path} first`,
    );
  }
  return mode !== null && prefix !== null;
}

/**
 * Finds the corruption on which Deno would abort the process without naming the file: in its
 * queues, in the index of expiring entries, and in the encoding of a value (2 is a 64-bit integer).
 */
async function checkTables(path: string, purpose: Purpose): Promise<void> {
  const { DatabaseSync } = await import("node:sqlite");
  // A crash while SQLite changed its journal mode leaves a journal that only a writer can roll
  // back.
  using database = new DatabaseSync(path, { readOnly: await sizeOf(`${path}-journal`) === 0 });
  const tables = database.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").all();
  rejectSqliteStore(path, tables);
  const hasRow = (condition: string) =>
    database.prepare(`SELECT 1 FROM kv WHERE ${condition}`).all().length > 0;
  for (const { name } of tables) {
    let isIntact: boolean;
    if (name === "kv") {
      hasRow("expiration_ms >= 0");
      // The scan fails at any bad page, and the other purposes must read what precedes it.
      isIntact = purpose !== "serve" || !hasRow("v_encoding = 2 AND length(v) <> 8");
    } else {
      const result = database.prepare("SELECT * FROM pragma_integrity_check(?)").get(name);
      isIntact = result?.integrity_check === "ok";
    }
    if (!isIntact) throw corruptionError(`${path}: table "${name}" is malformed`);
  }
}

/**
 * Must run before SQLite, which copies a read-only mode to the files that it creates beside the
 * database, and before Deno KV, whose expiry thread aborts the process if any of them is read-only.
 */
async function rejectReadOnlyFiles(path: string): Promise<void> {
  for (const file of [path, `${path}-wal`, `${path}-shm`]) {
    const mode = (await statIfPresent(file))?.mode ?? OWNER_WRITE;
    if ((mode & OWNER_WRITE) !== 0) continue;
    throw new StorageError(
      `Cannot use ${file}: it is read-only. Make it writable, or choose another path`,
    );
  }
}

/** Opens the database, and checks that a commit reaches the file at `path`. */
async function openAndProbe(path: string): Promise<Deno.Kv> {
  const { DatabaseSync } = await import("node:sqlite");
  const kv = await Deno.openKv(path);
  try {
    using database = new DatabaseSync(path, { readOnly: true });
    const version = () => database.prepare("PRAGMA data_version").get()?.data_version;
    const before = version();
    await kv.delete([...PREFIX, "probe"]);
    if (version() !== before) return kv;
    throw new StorageError(
      `Cannot open ${path}: Deno KV writes somewhere else. Unset DENO_KV_DB_MODE and ` +
        "DENO_KV_PATH_PREFIX, and first move any database created under that prefix here",
    );
  } catch (error) {
    kv.close();
    throw error;
  }
}

/** Must run before SQLite, which would create an empty database and delete the write-ahead log. */
async function rejectMissingFile(path: string): Promise<void> {
  if (await sizeOf(path) > 0) return;
  for (const suffix of DATA_SUFFIXES.slice(1)) {
    if (await sizeOf(path + suffix) === 0) continue;
    const files = DATA_SUFFIXES.map((end) => path + end).join(", ");
    throw corruptionError(
      `${path}: the file is missing or empty, but ${path}${suffix} shows it held data. The ` +
        `member's data consists of ${files}`,
    );
  }
}

async function sizeOf(path: string): Promise<number> {
  return (await statIfPresent(path))?.size ?? 0;
}

async function statIfPresent(path: string): Promise<Deno.FileInfo | null> {
  try {
    return await Deno.stat(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
}

/**
 * Creates the file with a private mode, which SQLite copies to the files that it puts beside it.
 */
async function createIfMissing(path: string): Promise<void> {
  try {
    // Safety: an existing file must not be opened. Closing it would release the locks that SQLite
    // holds on it for other connections of this process (POSIX fcntl).
    (await Deno.open(path, { write: true, createNew: true, mode: PRIVATE_FILE_MODE })).close();
  } catch (error) {
    if (error instanceof Deno.errors.AlreadyExists) return;
    throw error;
  }
  await layOutNewFile(path);
}

/** Copies the database to `db` in a temporary directory, where SQLite may discard the log. */
async function copyToScratch(path: string): Promise<string> {
  const scratch = await Deno.makeTempDir({ prefix: "kvorum-" });
  try {
    for (const end of ["", "-wal"]) await Deno.copyFile(path + end, `${scratch}/db${end}`);
    return scratch;
  } catch (error) {
    await Deno.remove(scratch, { recursive: true });
    throw error;
  }
}
