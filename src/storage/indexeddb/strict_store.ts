import { promisifyRequest, type UseStore } from "idb-keyval";
import { StorageError } from "../errors.ts";
import { canCommitEarly, commitEarly, runTransaction } from "../web/early_commit.ts";
import { TransactionQueue } from "../web/transaction_queue.ts";
import { explainWebError, REPLACE_MEMBER } from "../web/web_error.ts";

const OBJECT_STORE = "kvorum";
const VERSION = 1;

/**
 * An IndexedDB object store for idb-keyval, with strict durability: a write transaction completes
 * only when its data is on disk. With some browsers' default, a power loss could lose acknowledged
 * writes.
 */
export class StrictStore {
  /** Whether `open` created the database, other than to replace one that the browser lost. */
  readonly isNew: boolean;
  readonly #description: string;
  readonly #database: IDBDatabase;
  readonly #queue = new TransactionQueue();
  #isGone = false;
  #canCommitEarly = false;

  private constructor(database: IDBDatabase, description: string, isNew: boolean) {
    this.isNew = isNew;
    this.#database = database;
    this.#description = description;
    // The database is being deleted or upgraded, which an open connection would block.
    database.onversionchange = () => {
      this.#isGone = true;
      database.close();
    };
    database.onclose = () => this.#isGone = true;
  }

  /** Opens the database, creating it if needed. */
  static open(name: string, description: string): Promise<StrictStore> {
    // Opening a database also runs transactions, so it is queued for `finishTransactions` to await.
    return new TransactionQueue().run(() => StrictStore.#open(name, description));
  }

  static async #open(name: string, description: string): Promise<StrictStore> {
    try {
      const request = indexedDB.open(name, VERSION);
      let isNew = false;
      request.onupgradeneeded = (event) => {
        // Chromium deletes a corrupted database, and reports it only in this property.
        isNew = Reflect.get(event, "dataLoss") !== "total";
        request.result.createObjectStore(OBJECT_STORE);
      };
      const database = await promisifyRequest(request);
      const store = new StrictStore(database, description, isNew);
      store.#canCommitEarly = await canCommitEarly(database, OBJECT_STORE);
      return store;
    } catch (error) {
      throw explainWebError(error, description);
    }
  }

  /**
   * The custom store argument for idb-keyval's functions. It settles when the transaction has
   * ended.
   */
  readonly use: UseStore = (mode, callback) =>
    this.#queue.run(() => this.#transact(mode, callback));

  /** Whether the database has been deleted or upgraded since it was opened. */
  get isGone(): boolean {
    return this.#isGone;
  }

  /** Closes the database. */
  close(): void {
    this.#queue.close(this.#database);
  }

  async #transact<T>(
    mode: IDBTransactionMode,
    callback: (store: IDBObjectStore) => T | PromiseLike<T>,
  ): Promise<T> {
    if (this.#isGone) {
      throw new StorageError(
        `Cannot use ${this.#description}: it has been deleted, or upgraded by another tab. ` +
          REPLACE_MEMBER,
      );
    }
    try {
      const begin = () => this.#database.transaction(OBJECT_STORE, mode, { durability: "strict" });
      // Safety: idb-keyval alone would trust any `complete` event.
      return await runTransaction(begin, (transaction) => {
        const result = callback(transaction.objectStore(OBJECT_STORE));
        // An explicit commit completes without this thread, so a tab that is frozen now blocks no
        // other. idb-keyval has already made all its requests.
        if (mode === "readonly" || this.#canCommitEarly) commitEarly(transaction);
        return result;
      });
    } catch (error) {
      throw explainWebError(error, this.#description);
    }
  }
}
