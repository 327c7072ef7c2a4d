import { isWebKitWorker } from "./early_commit.ts";

/** In a WebKit worker, the transactions in progress on all connections. */
const running = /* @__PURE__ */ new Set<Promise<unknown>>();
let isWorkerEnding = false;

/**
 * Prepares a WebKit worker for `terminate()`: it starts no further transaction, and the promise
 * resolves when none is running. Otherwise WebKit may keep the connection until the tab closes.
 */
export async function finishTransactions(): Promise<void> {
  isWorkerEnding = true;
  await Promise.allSettled(running);
}

function runUnlessEnding<T>(transact: () => Promise<T>): Promise<T> {
  // The promise never settles, because a rejection would reach the application as a storage
  // failure.
  if (isWorkerEnding) return new Promise(() => {});
  const result = transact();
  running.add(result);
  return result.finally(() => running.delete(result));
}

/**
 * Runs a connection's IndexedDB transactions one at a time in a worker of WebKit, and at once
 * elsewhere.
 *
 * Why: if a page ends its worker while one transaction commits, WebKit keeps the connection, and
 * never undoes a second transaction that was waiting to start. That one blocks the database in
 * every tab.
 *
 * Ref: WebKit bug 324094.
 */
export class TransactionQueue {
  #idle: Promise<unknown> = Promise.resolve();

  /** @param transact Runs one transaction at a time, and settles after the last has ended. */
  run<T>(transact: () => Promise<T>): Promise<T> {
    if (!isWebKitWorker()) return transact();
    const result = this.#idle.then(() => runUnlessEnding(transact));
    // deno-lint-ignore kvorum/no-silent-catch -- the caller receives the failure through `result`
    this.#idle = result.catch(() => {});
    return result;
  }

  /** Closes a connection after the transactions that are already queued. */
  close(database: IDBDatabase): void {
    if (isWebKitWorker()) this.#idle.then(() => database.close());
    else database.close();
  }
}
