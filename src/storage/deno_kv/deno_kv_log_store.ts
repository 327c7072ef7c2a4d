import { resolve } from "node:path";
import { StorageError } from "../errors.ts";
import { FrameLogStore } from "../frame_log/frame_log_store.ts";
import type { LogStore } from "../log_store.ts";
import { retryWhileLocked } from "../sqlite_retry.ts";
import { explainKvError } from "./fenced_kv.ts";
import { DenoKvCache } from "./kv_cache.ts";
import { DenoKvMedium, PREFIX } from "./kv_medium.ts";
import { openLocalDatabase } from "./local_database.ts";
import { checkOptions } from "../../platform/options.ts";

/** Options for {@linkcode denoKvLogStore}. */
export interface DenoKvLogStoreOptions {
  /**
   * The key prefix. Several members may share a database under different prefixes.
   *
   * @default {["kvorum"]}
   */
  readonly prefix?: Deno.KvKey;
  /**
   * The name of the database in error messages.
   *
   * @default {"the Deno KV database"}
   */
  readonly description?: string;
}

/**
 * Returns a store in an open Deno KV database, which the store closes. If two stores open the same
 * data, the later one owns it and the earlier one's next write fails.
 *
 * For a local file, prefer {@linkcode openDenoKvLogStore}: only it detects writes that SQLite has
 * lost.
 *
 * @example Two members in one database
 * ```ts
 * import { InProcessMember } from "@kvorum/kvorum/embedded";
 * import { denoKvLogStore } from "@kvorum/kvorum/storage/deno-kv";
 *
 * const path = await Deno.makeTempFile({ suffix: ".sqlite3" });
 * const timing = { electionTimeoutMs: 150 }; // short, for a cluster of one
 * for (const name of ["shop", "blog"]) {
 *   const storage = denoKvLogStore(await Deno.openKv(path), { prefix: [name] });
 *   await using member = await InProcessMember.open({ storage, timing });
 *   await using client = member.connect();
 *   await client.put("port", "80");
 * }
 * await Deno.remove(path);
 * ```
 */
export function denoKvLogStore(kv: Deno.Kv, options: DenoKvLogStoreOptions = {}): LogStore {
  requireDeno();
  options = checkOptions(options, { prefix: "any", description: "any" });
  const { prefix = PREFIX, description = "the Deno KV database" } = options;
  const store = new FrameLogStore(new DenoKvMedium(kv, prefix, description));
  // Read replicas use this instead of the log, so that instances can share one copy.
  return Object.assign(store, { cache: new DenoKvCache(kv, prefix, description) });
}

/**
 * Opens a Deno KV database and returns a store in it.
 *
 * A local file is locked, readable by its owner only, and checked for lost writes against
 * `${path}.watermark`; move or delete that file together with the database. With a URL or
 * `":memory:"`, this behaves like {@linkcode denoKvLogStore}.
 *
 * @throws {TypeError} If the path is missing or empty.
 * @throws {StorageCorruptedError} If the file is corrupted, or missing although it held data.
 * @throws {StorageLockedError} If another process uses the file.
 * @throws {StorageError} If the file cannot be opened, or `DENO_KV_DB_MODE` or
 * `DENO_KV_PATH_PREFIX` would redirect it.
 *
 * @example Keep data across restarts
 * ```ts
 * import { InProcessMember } from "@kvorum/kvorum/embedded";
 * import { openDenoKvLogStore } from "@kvorum/kvorum/storage/deno-kv";
 *
 * const directory = await Deno.makeTempDir();
 * const timing = { electionTimeoutMs: 150 }; // short, for a cluster of one
 * for (const visits of ["1", "2"]) {
 *   const storage = await openDenoKvLogStore(`${directory}/data.sqlite3`);
 *   await using member = await InProcessMember.open({ storage, timing });
 *   await using client = member.connect();
 *   console.log((await client.get("visits"))?.text()); // undefined, then 1
 *   await client.put("visits", visits);
 * }
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export async function openDenoKvLogStore(path: string): Promise<LogStore> {
  // Safety: Deno would choose a file in its cache, which the next deployment lacks.
  if (typeof path !== "string" || path === "") {
    throw new TypeError(
      "Invalid path of a Deno KV database: expected the name of a file. For Deno's default " +
        "database, use denoKvLogStore(await Deno.openKv())",
    );
  }
  requireDeno();
  if (typeof Deno.openKv !== "function") {
    throw new StorageError(
      'Cannot open Deno KV: run Deno with --unstable-kv, or add "unstable": ["kv"] to deno.json',
    );
  }
  const isLocalFile = path !== ":memory:" && !/^https?:/.test(path);
  if (isLocalFile) {
    const store = new FrameLogStore(await openLocalDatabase(path, "serve"));
    return Object.assign(store, { localPath: resolve(path) });
  }
  try {
    return denoKvLogStore(await retryWhileLocked(() => Deno.openKv(path)), { description: path });
  } catch (error) {
    throw explainKvError(error, path);
  }
}

/** Throws outside Deno. Other runtimes can import this module from the npm package. */
function requireDeno(): void {
  if ("Deno" in globalThis) return;
  throw new StorageError(
    "Cannot use Deno KV outside Deno: run this program with Deno, or use fileLogStore() of " +
      "@kvorum/kvorum/storage/file",
  );
}
