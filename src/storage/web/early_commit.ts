/**
 * Decides whether an IndexedDB write may be committed in the task that makes its requests.
 *
 * Why: the browser completes such a transaction alone, so a tab that freezes blocks no other tab.
 *
 * Safety: after `commit()`, Firefox undoes a transaction only if its last request fails. If an
 * `add` finds its key or a `put` exceeds the quota, Firefox stores the other requests and reports
 * success. Without `commit()`, every browser undoes the transaction.
 *
 * Ref: Indexed Database API 3.0, "asynchronously execute a request", which requires the abort.
 */
import { isCached, listen } from "../../platform/page_events.ts";

/** No other record has this key. */
const PROBE_KEY = ["probe"];

/** A transaction was reported as complete, but may have been undone. */
export class UnconfirmedError extends Error {}

/**
 * Commits a transaction that has made all its requests, except in a worker of WebKit.
 *
 * Why: if a page ends its worker after `commit()`, WebKit neither finishes nor undoes the
 * transaction, even a read. That blocks the database in every tab until the page's process exits.
 *
 * Ref: WebKit bug 324094.
 */
export function commitEarly(transaction: IDBTransaction): void {
  if (!isWebKitWorker()) transaction.commit();
}

/** Whether this code runs in WebKit. */
export function isWebKit(): boolean {
  return /AppleWebKit\/(?!.*Chrome\/)/.test(navigator.userAgent);
}

/** Whether this code runs in a worker of WebKit. */
export function isWebKitWorker(): boolean {
  return typeof document === "undefined" && isWebKit();
}

/**
 * Tests whether the browser undoes a committed transaction in which any request failed. The test
 * changes nothing in the object store `table`, whatever the browser does.
 */
export async function canCommitEarly(database: IDBDatabase, table: string): Promise<boolean> {
  const transaction = database.transaction(table, "readwrite", { durability: "strict" });
  const store = transaction.objectStore(table);
  store.add(true, PROBE_KEY);
  store.add(true, PROBE_KEY);
  store.delete(PROBE_KEY);
  commitEarly(transaction);
  // Another failure, such as full storage, proves nothing. The next request reports it.
  return await completionOf(transaction).then(() => false, isConflict);
}

/**
 * Makes a transaction's requests, and settles when it has ended: with their result if it is known
 * to have completed.
 *
 * @param begin Creates the transaction. Both functions run again if it refuses to store values.
 */
export async function runTransaction<T>(
  begin: () => IDBTransaction,
  makeRequests: (transaction: IDBTransaction) => T | PromiseLike<T>,
): Promise<T> {
  const transaction = begin();
  try {
    const result = requestOrAbort(transaction, makeRequests);
    // Chromium may deliver a large value after the transaction has completed. If it aborts one
    // after `commit()`, the last requests may get no event at all, so an abort does not wait for
    // them.
    // deno-lint-ignore kvorum/no-silent-catch -- the abort or the next line reports the failure
    await Promise.all([completionOf(transaction), Promise.allSettled([result])]);
    return await result;
  } catch (error) {
    if (!refusesValues(transaction, error)) throw error;
    return await runTransaction(begin, makeRequests);
  }
}

function requestOrAbort<T>(
  transaction: IDBTransaction,
  makeRequests: (transaction: IDBTransaction) => T,
): T {
  try {
    return makeRequests(transaction);
  } catch (error) {
    // Safety: the requests made so far would otherwise commit without the rest.
    transaction.abort();
    throw error;
  }
}

/**
 * After a write has exceeded the quota, Firefox runs the connection's next write transaction in
 * "cleanup" mode, in which it can delete, but `add` and `put` throw.
 * Ref: Gecko, `IDBDatabase::Transaction`.
 */
function refusesValues(transaction: IDBTransaction, error: unknown): boolean {
  const mode: string = transaction.mode;
  return mode === "cleanup" && error instanceof Error && error.name === "InvalidStateError";
}

/**
 * Resolves when a transaction has completed, and rejects with the cause if it was or may have been
 * undone. It leaves `oncomplete` and the other handlers to idb-keyval.
 *
 * Safety: WebKit can undo the transaction of a page that enters the back/forward cache, and report
 * it as complete when the page returns. The outcome is then unknown, which is never a conflict.
 */
function completionOf(transaction: IDBTransaction): Promise<void> {
  let wasSuspended = false;
  const showing = listen("pageshow", (event) => wasSuspended ||= isCached(event));
  return new Promise<void>((resolve, reject) => {
    // After `commit()`, WebKit reports the cause only on the request.
    let firstError: DOMException | null = null;
    transaction.addEventListener("error", ({ target }) => {
      firstError ??= (target as IDBRequest).error;
    });
    transaction.addEventListener("complete", () => {
      if (firstError === null && !wasSuspended) return resolve();
      const message = "the browser may have undone the transaction";
      reject(new UnconfirmedError(message, { cause: firstError }));
    });
    transaction.addEventListener("abort", () => {
      reject(transaction.error ?? firstError ?? new Error("the transaction aborted"));
    });
  }).finally(() => showing.stop());
}

/** Whether a transaction was undone because an `add` found its key. */
export function isConflict(error: unknown): boolean {
  return error instanceof Error && error.name === "ConstraintError";
}
