/**
 * Decides whether an IndexedDB write may be committed in the task that makes its requests.
 *
 * Why: the browser completes such a transaction alone, so a tab that freezes blocks no other tab.
 *
 * Safety: after `commit()`, Firefox undoes a transaction only if its last request fails. If an `add`
 * finds its key or a `put` exceeds the quota, Firefox stores the other requests and reports success.
 * Without `commit()`, every browser undoes the transaction.
 *
 * Ref: Indexed Database API 3.0, "asynchronously execute a request", which requires the abort.
 */
import { isCached, listen } from "../../platform/page_events.ts";

/** No other record has this key. */
const PROBE_KEY = ["probe"];

/**
 * Commits a transaction that has made all its requests, except in a worker of WebKit.
 *
 * Why: if a page ends its worker after `commit()`, WebKit neither finishes nor undoes the transaction,
 * even a read. That blocks the database in every tab until the page's process exits.
 *
 * Ref: WebKit bug 324094.
 */
export function commitEarly(transaction: IDBTransaction): void {
  if (!isWebKitWorker()) transaction.commit();
}

/** Whether this code runs in a worker of WebKit. */
export function isWebKitWorker(): boolean {
  return typeof document === "undefined" && /AppleWebKit\/(?!.*Chrome\/)/.test(navigator.userAgent);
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
 * Resolves when a transaction has completed, and rejects with the cause if it was or may have been
 * undone.
 *
 * Safety: WebKit can undo the transaction of a page that enters the back/forward cache, and report it
 * as complete when the page returns. The outcome is then unknown, which is never a conflict.
 */
export function completionOf(transaction: IDBTransaction): Promise<void> {
  let wasSuspended = false;
  const showing = listen("pageshow", (event) => wasSuspended ||= isCached(event));
  return new Promise<void>((resolve, reject) => {
    // After `commit()`, WebKit reports the cause only on the request.
    let firstError: DOMException | null = null;
    transaction.onerror = ({ target }) => firstError ??= (target as IDBRequest).error;
    transaction.oncomplete = () => {
      if (firstError === null && !wasSuspended) return resolve();
      reject(new Error("the browser may have undone the transaction", { cause: firstError }));
    };
    transaction.onabort = () =>
      reject(transaction.error ?? firstError ?? new Error("the transaction aborted"));
  }).finally(() => showing.stop());
}

/** Whether a transaction was undone because an `add` found its key. */
export function isConflict(error: unknown): boolean {
  return error instanceof Error && error.name === "ConstraintError";
}
