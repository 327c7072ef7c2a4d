/**
 * A SQLite file as the database of a serverless store, for Node.js, Deno and Bun. The processes of
 * one machine can share it, or one process can keep a store in it that exceeds memory.
 *
 * @module
 */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { type SharedDatabase, storeNameOf } from "../../database.ts";
import { checkCacheBytes } from "../../paged/page_storage.ts";
import { FileDriver } from "./file_driver.ts";
import { SqlDatabase } from "../sql_database.ts";

export * from "../common_exports.ts";

/** The default quota of a store in memory, so that paging a file makes none of its reads fail. */
const READ_BYTES_MAX = 128 * 1_048_576;

/** Options of {@linkcode sqliteDatabase}. */
export interface SqliteOptions {
  /**
   * Separates several stores in one file.
   *
   * @default {"default"}
   */
  readonly name?: string | undefined;
  /**
   * Keeps the data in pages behind a cache, so that the store can exceed memory and opens in
   * constant time. One process then has the whole file to itself. Opening converts an existing
   * store, which cannot be undone.
   *
   * @default {false}
   */
  readonly paged?: boolean | undefined;
  /**
   * With `paged`, the memory for cached pages, in bytes.
   *
   * @default {8388608} (8 MiB)
   */
  readonly cacheBytes?: number | undefined;
}

/**
 * Keeps a store in a SQLite file on a local disk. `openStore` creates the file if it is missing.
 *
 * @param path The file's path or `file:` URL.
 * @throws {TypeError} if the path or the options are invalid
 *
 * @example Usage
 * ```ts
 * import { openStore, type Store } from "@kvorum/kvorum/serverless";
 * import { sqliteDatabase } from "@kvorum/kvorum/serverless/sqlite";
 *
 * export function open(): Promise<Store> {
 *   return openStore({ database: sqliteDatabase("app.db") });
 * }
 * ```
 */
export function sqliteDatabase(path: string | URL, options: SqliteOptions = {}): SharedDatabase {
  const file = resolve(fileOf(path));
  const name = storeNameOf(options, { name: "any", paged: "boolean", cacheBytes: "any" });
  const { paged = false, cacheBytes } = options;
  if (!paged && cacheBytes !== undefined) throw new TypeError("Option cacheBytes requires paged");
  if (!paged) return new SqlDatabase(new FileDriver(file), name);
  checkCacheBytes(cacheBytes);
  const policy = { isDefault: true, converts: true, cacheBytes, readBytesMax: READ_BYTES_MAX };
  return new SqlDatabase(new FileDriver(file, true), name, policy);
}

function fileOf(path: string | URL): string {
  // Safety: `--backend sqlite:app.db` opens `app.db`, so the same text would name a second store.
  if (/^sqlite:/i.test(`${path}`)) {
    throw new TypeError(
      'Invalid SQLite path: omit the prefix "sqlite:", which only --backend takes. If a file with ' +
        "that prefix in its name holds your store, rename it",
    );
  }
  let file = path;
  if (path instanceof URL || /^file:/.test(path)) {
    const url = `${path}`;
    if (url.includes("?")) {
      throw new TypeError("Invalid SQLite path: parameters such as ?mode=ro are not supported");
    }
    // SQLite's URIs may be relative, as in `file:app.db`. Ref: sqlite.org/uri.html
    const isAbsolute = path instanceof URL || url.startsWith("file:/");
    file = isAbsolute ? fileURLToPath(url) : decodeURIComponent(url.slice("file:".length));
  }
  if (typeof file === "string" && file !== "" && file !== ":memory:") return file;
  throw new TypeError("Invalid SQLite path: it must name a file");
}
