import { isWebKitWorker } from "./early_commit.ts";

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

  /** @param transact Creates at most one transaction, and settles only after that has ended. */
  run<T>(transact: () => Promise<T>): Promise<T> {
    if (!isWebKitWorker()) return transact();
    const result = this.#idle.then(transact);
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
