import { heldLocks, holdLock, isStorageBlocked } from "../../platform/page.ts";
import { StorageError, StorageLockedError } from "../../storage/errors.ts";
import { databaseNames, deleteDatabase, LOCK_WAIT_MS } from "./databases.ts";
import { DEFAULT_NAME, electionOf, nameOf, ownersDatabaseOf } from "./names.ts";
import { checkEnvironment } from "./options.ts";
import { eraseCopies } from "./erasure.ts";

/** Release 0.1 named each storage location with a UUID, a hyphen and the learner's name. */
const UUID_LENGTH = 36;

/**
 * Deletes the stored copies of a browser replica that is closed in all tabs. To close it in all
 * tabs too, use {@linkcode signOutBrowserReplica}.
 *
 * @param name The `name` option of {@linkcode openBrowserReplica}.
 * @throws {StorageLockedError} if a tab has the replica open
 *
 * @example Free the storage
 * ```ts
 * import { type BrowserReplica, forgetBrowserReplica } from "@kvorum/kvorum/browser";
 *
 * export async function disableOfflineMode(replica: BrowserReplica) {
 *   await replica.close();
 *   await forgetBrowserReplica();
 * }
 * ```
 */
export async function forgetBrowserReplica(name: string = DEFAULT_NAME): Promise<void> {
  checkEnvironment("forget a browser replica");
  try {
    if (await workersStopped(name)) return await deleteStoredData(name);
  } catch (error) {
    if (isStorageBlocked(error)) return;
    throw error;
  }
  throw new StorageLockedError(`Cannot forget the replica "${name}": close it in all tabs first`);
}

/** Waits briefly for all workers of a replica to stop. Returns whether they did. */
export async function workersStopped(name: string): Promise<boolean> {
  const locks = (await heldLocks()).map((lock) => lock.name ?? "")
    .filter((lock) => lock === nameOf(name) || lock.startsWith(electionOf(name, "")));
  const signal = AbortSignal.timeout(LOCK_WAIT_MS);
  try {
    await Promise.all(locks.map((lock) => holdLock(lock, { signal }, () => {})));
    return true;
  } catch (error) {
    if (!signal.aborted) throw error;
    return false;
  }
}

/**
 * Deletes everything that any release has stored for a replica.
 * @throws {StorageLockedError} if another tab keeps a copy from being erased
 */
export async function deleteStoredData(name: string): Promise<void> {
  const results = await Promise.allSettled([
    eraseCopies(name),
    deleteDatabase(ownersDatabaseOf(name)),
    deleteLearners(name),
  ]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** Deletes the data of release 0.1. Storage errors are ignored, because every open tries again. */
export async function forgetLearners(name: string): Promise<void> {
  try {
    await deleteLearners(name);
  } catch (error) {
    if (!(error instanceof DOMException || error instanceof StorageError)) throw error;
  }
}

/** Release 0.1 stored Raft learners in databases and OPFS folders, listed in a `-home` database. */
async function deleteLearners(name: string): Promise<void> {
  const learner = nameOf(name);
  // Safety: for the name "shop-owners", `learner` is a database of the replica "shop".
  const isAmbiguous = /-(owners|copy)$/.test(name);
  const isLocation = (location: string) =>
    location === learner ? !isAmbiguous : location.slice(UUID_LENGTH + 1) === learner;
  const databases = await databaseNames();
  const obsolete = databases.filter((location) =>
    isLocation(location) || location === `${learner}-home`
  );
  await Promise.all([...obsolete.map(deleteDatabase), deleteFiles(isLocation)]);
}

async function deleteFiles(isLocation: (location: string) => boolean): Promise<void> {
  let root: FileSystemDirectoryHandle | undefined;
  try {
    root = await navigator.storage?.getDirectory?.();
  } catch (error) {
    // Private windows may have no origin private file system, and so no files to delete.
    if (!(error instanceof DOMException)) throw error;
  }
  if (root === undefined) return;
  for (const name of await Array.fromAsync(root.keys())) {
    if (isLocation(name)) await root.removeEntry(name, { recursive: true });
  }
}
