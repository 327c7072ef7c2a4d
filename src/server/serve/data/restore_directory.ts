/**
 * Fills a data directory in place, so that it may be a mount point, a link, or in a read-only
 * parent.
 */
import { rm } from "node:fs/promises";
import { makeDirectories, syncDirectory } from "../../../storage/file/durable_files.ts";
import { LockFile } from "../../../storage/file/lock_file.ts";
import { CommandError } from "../../../base/command_error.ts";
import { namesIn, RESTORE_MARKER } from "./data_directory.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";

/** What may be in a directory that counts as empty. */
const HARMLESS_NAMES: readonly string[] = ["lost+found", "secure", RESTORE_MARKER];
/** What a restore creates. */
const STORAGE_NAMES = /^(log|replica\.kv([-.].+)?)$/;

/**
 * @throws {CommandError} unless the directory is missing, empty, or left by an interrupted restore.
 */
export async function checkRestoreTarget(dataDir: string): Promise<void> {
  const names = await namesIn(dataDir);
  const wasInterrupted = names.includes(RESTORE_MARKER);
  const other = names.find((name) =>
    !HARMLESS_NAMES.includes(name) && !(wasInterrupted && STORAGE_NAMES.test(name))
  );
  if (other === undefined) return;
  throw new CommandError(
    `The data directory ${dataDir} is not empty (it contains "${other}"): move its contents away, ` +
      "or choose another --data-dir",
  );
}

/**
 * Runs `fill` while a marker file keeps members from starting on the directory. The marker stays
 * until a restore succeeds. Partial data is removed after a failure, or else by the next restore.
 */
export async function restoreInto<T>(dataDir: string, fill: () => Promise<T>): Promise<T> {
  await makeDirectories(dataDir);
  await checkRestoreTarget(dataDir);
  const lock = new LockFile(`${dataDir}/${RESTORE_MARKER}`);
  await lock.lock(dataDir);
  try {
    await syncDirectory(dataDir);
    if (!lock.wasMissing) await removeStorage(dataDir);
    const result = await fill().catch(async (error) => {
      await removeStorage(dataDir);
      throw error;
    });
    await lock.remove();
    await syncDirectory(dataDir);
    return result;
  } finally {
    lock.unlock();
  }
}

async function removeStorage(dataDir: string): Promise<void> {
  for (const name of await namesIn(dataDir)) {
    if (STORAGE_NAMES.test(name)) {
      await retryWhileInUse(() => rm(`${dataDir}/${name}`, { recursive: true, force: true }));
    }
  }
  await syncDirectory(dataDir);
}
