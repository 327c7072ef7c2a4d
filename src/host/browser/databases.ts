import { clear } from "idb-keyval";
import { holdLock } from "../../platform/page.ts";
import { StrictStore } from "../../storage/indexeddb/strict_store.ts";
import { explainWebError } from "../../storage/web/web_error.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { waitAtMost } from "../../platform/wait.ts";

/** How long to wait for a lock that a closing tab is about to release. */
export const LOCK_WAIT_MS = 1_000;
/** How long to wait for a request, which a frozen tab can block until it resumes or closes. */
const REQUEST_WAIT_MS = 3_000;

/**
 * Returns the names of this origin's IndexedDB databases.
 * @throws {StorageError}
 */
export async function databaseNames(): Promise<string[]> {
  try {
    return (await indexedDB.databases()).map(({ name = "" }) => name);
  } catch (error) {
    throw explainWebError(error, "IndexedDB");
  }
}

/** Opens a database, creating it if necessary. */
export function openDatabase(name: string): Promise<StrictStore> {
  return StrictStore.open(name, `IndexedDB "${name}"`);
}

/**
 * What became of a database: `emptied` if it is still open elsewhere, `blocked` if its data
 * remains.
 */
export type Erasure = "deleted" | "emptied" | "blocked";

/** Deletes a database, or empties it if it is still open elsewhere. */
export async function eraseDatabase(name: string): Promise<Erasure> {
  const signal = AbortSignal.timeout(LOCK_WAIT_MS);
  try {
    return await holdLock(name, { signal }, () => emptyAndDelete(name));
  } catch (error) {
    if (!signal.aborted) throw error;
    // A deletion would wait for a frozen tab, and so would every later attempt to open the
    // database.
    if (await emptyDatabase(name)) return "emptied";
    // The tab froze inside a transaction, so later attempts wait in any case.
    return await deleteDatabase(name) ? "deleted" : "blocked";
  }
}

/**
 * Why it empties first: if a page ends its worker during a commit, WebKit keeps the connection open
 * until the tab closes. That blocks a deletion, and everything queued behind it.
 *
 * Ref: WebKit bug 324094.
 */
async function emptyAndDelete(name: string): Promise<Erasure> {
  let isEmptied: boolean;
  try {
    isEmptied = await emptyDatabase(name);
  } catch (error) {
    // A full disk or a corrupt database fails only this step, and the deletion may still succeed.
    if (await deleteDatabase(name)) return "deleted";
    throw error;
  }
  if (await deleteDatabase(name)) return "deleted";
  return isEmptied ? "emptied" : "blocked";
}

/** Returns false if the database is blocked, or another tab has begun to delete it. */
async function emptyDatabase(name: string): Promise<boolean> {
  let isEmptied = false;
  await completesSoon(
    openDatabase(name).then(async (store) => {
      if (store.isGone) return;
      await clear(store.use).finally(() => store.close());
      isEmptied = true;
    }),
  );
  return isEmptied;
}

/**
 * Deletes a database. If a frozen tab has it open, returns false with the deletion still queued.
 * Chromium fires no `blocked` event for such a tab, so the wait has a timeout.
 *
 * Safety: later opens queue behind the deletion. The queue is lost if the browser exits.
 */
export function deleteDatabase(name: string): Promise<boolean> {
  return completesSoon(
    new Promise<void>((resolve, reject) => {
      const request = indexedDB.deleteDatabase(name);
      request.onsuccess = () => resolve();
      request.onerror = () => reject(request.error);
    }),
  );
}

/** Waits for IndexedDB requests, and returns false if they are blocked. They then stay queued. */
export async function completesSoon(requests: Promise<void>): Promise<boolean> {
  if (await waitAtMost(PLATFORM_CLOCK, REQUEST_WAIT_MS, requests.then(() => true))) return true;
  requests.catch((error) => reportError(error));
  return false;
}
