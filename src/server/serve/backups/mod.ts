/**
 * Automatic backups to a directory, for every host on Deno, Node.js or Bun.
 *
 * @module
 */
import "../../../base/dispose.ts";
import { resolve } from "node:path";
import type { Backups } from "../../../backend/backups.ts";
import { withoutPasswords } from "../../../base/url_password.ts";
import {
  BACKUP_OPTIONS,
  type BackupOptions,
  createPlan,
} from "../../../host/backups/create_plan.ts";
import { checkOptions } from "../../../platform/options.ts";
import { DirectoryDestination } from "./directory_destination.ts";

export type { Backups, ListedBackup, ReadBackupOptions } from "../../../backend/backups.ts";
export type { BackupOptions } from "../../../host/backups/create_plan.ts";

/**
 * Backups in a directory, which should be on another disk than the data. Pass the result to a host
 * as the option `backup`. The first backup creates the directory. A path that only resembles a
 * directory, such as a URL or `~/backups`, makes every backup fail.
 *
 * @throws {TypeError} if the path is not a text, or an option is invalid
 *
 * @example Back a store up, and restore it under another name
 * ```ts
 * import { directoryBackups } from "@kvorum/kvorum/backups/directory";
 * import { openStore, restoreStore } from "@kvorum/kvorum/serverless";
 *
 * const directory = await Deno.makeTempDir();
 * const backup = directoryBackups(directory, { intervalMs: 600_000 });
 * using kv = await Deno.openKv(":memory:");
 * {
 *   await using store = await openStore({ kv, backup });
 *   await store.backUpIfDue();
 * }
 * await restoreStore(await backup.read(), { kv, name: "restored" });
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export function directoryBackups(directory: string, options?: BackupOptions): Backups {
  if (typeof directory !== "string" || directory === "") {
    throw new TypeError("Cannot use the directory: pass its path as a non-empty string");
  }
  const path = resolve(directory);
  return createPlan(
    // A URL that is here by mistake no longer looks like one once it is resolved.
    resolve(withoutPasswords(directory)),
    (_signal, store) => new DirectoryDestination(path, { given: directory, store }),
    checkOptions(options, BACKUP_OPTIONS),
  );
}
