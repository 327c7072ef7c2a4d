import { promisifyRequest } from "idb-keyval";
import type { Stoppable } from "../../../../base/clock.ts";
import { PLATFORM_CLOCK } from "../../../../platform/clock.ts";
import { isStorageBlocked } from "../../../../platform/page.ts";
import { PLATFORM_PRNG } from "../../../../platform/prng.ts";
import { messageOf } from "../../../../base/error_message.ts";
import {
  canCommitEarly,
  commitEarly,
  isConflict,
  isWebKitWorker,
  runTransaction,
} from "../../../../storage/web/early_commit.ts";
import { TransactionQueue } from "../../../../storage/web/transaction_queue.ts";
import { closedError, DatabaseRejectedError, StoreDataError } from "../../errors.ts";
import { EXISTED_MS, ID } from "./head_keys.ts";

const VERSION = 1;
const TABLES = ["head", "log", "mail", "objects"] as const;
/** A call waits this long for a connection. Chromium has no event for a request that is queued. */
const CONNECT_MS_MAX = 2_000;
/** The interval between attempts to reopen a connection that the browser has closed. */
const REOPEN_MS = 50;
/** After this many attempts, the store's next request reopens it. */
const REOPENS_MAX = 40;

/** The object stores of a database, within one transaction. */
export type Tables = Record<typeof TABLES[number], IDBObjectStore>;

/** Makes all requests of a transaction before it returns, and resolves with their result. */
export type Requests<T> = (tables: Tables) => T | Promise<T>;

/**
 * A connection to one IndexedDB database, which is reopened if the browser drops it.
 *
 * Why: a transaction that waits for a callback blocks every tab for as long as its own is frozen.
 * Each one is therefore committed in the task that creates it, if the browser can do that safely.
 */
export class Connection {
  /** Called when the browser or another tab has ended the connection. */
  onEnd: () => void = () => {};
  readonly #name: string;
  readonly #queue = new TransactionQueue();
  #database: IDBDatabase | null = null;
  #opening: Promise<IDBDatabase> | null = null;
  #id: unknown = null;
  #canCommitEarly = false;
  /** Why the connection cannot be used again, if so. */
  #failure: Error | null = null;
  #reopening: Stoppable | null = null;

  constructor(name: string) {
    this.#name = name;
  }

  /** Runs requests that change nothing. */
  read<T>(requests: Requests<T>): Promise<T> {
    return this.#use((database) => read(database, requests));
  }

  /** Runs requests atomically, and resolves when they are durable. */
  write<T>(requests: Requests<T>): Promise<T> {
    return this.writeWithCallbacks(this.#committed(requests));
  }

  /** Like `write`, for requests that await others. A freeze meanwhile blocks the other tabs. */
  writeWithCallbacks<T>(requests: Requests<T>): Promise<T> {
    // By default, browsers report completion before the data is on disk.
    const options = { durability: "strict" } as const;
    return this.#use((database) =>
      run(() => database.transaction(TABLES, "readwrite", options), requests)
    );
  }

  /** Like `write`, for a change that a power loss may undo. */
  writeUnsynced<T>(requests: Requests<T>): Promise<T> {
    const options = { durability: "relaxed" } as const;
    return this.#use((database) =>
      run(() => database.transaction(TABLES, "readwrite", options), this.#committed(requests))
    );
  }

  /** Called when a write has made its last request. */
  commit({ head }: Tables): void {
    if (this.#canCommitEarly) commitEarly(head.transaction);
  }

  /**
   * Closes the connection after its running transactions. It does not wait for a blocked opening.
   */
  close(): void {
    this.#failure ??= closedError("IndexedDB");
    this.#reopening?.stop();
    this.#drop(this.#database);
  }

  #committed<T>(requests: Requests<T>): Requests<T> {
    return (tables) => {
      const result = requests(tables);
      this.commit(tables);
      return result;
    };
  }

  async #use<T>(work: (database: IDBDatabase) => Promise<T>): Promise<T> {
    if (this.#failure !== null) throw this.#failure;
    const database = this.#database ?? await this.#connect();
    try {
      return await this.#queue.run(() => work(database));
    } catch (error) {
      if (isNamed(error, "QuotaExceededError")) {
        throw new DatabaseRejectedError("the site's storage quota is exceeded", { cause: error });
      }
      // Safari loses connections without a close event, so any other failure starts a new one.
      if (!isConflict(error)) this.#drop(database);
      throw error;
    }
  }

  #drop(database: IDBDatabase | null): void {
    if (database !== null) this.#queue.close(database);
    if (this.#database === database) this.#database = null;
  }

  /**
   * A request to open cannot be cancelled, so calls share one that has outlasted its first caller.
   */
  #connect(): Promise<IDBDatabase> {
    const opening = this.#opening ??= this.#open().finally(() => this.#opening = null);
    return new Promise((resolve, reject) => {
      const timer = PLATFORM_CLOCK.after(CONNECT_MS_MAX, () => {
        const cause = "a frozen tab may be blocking its deletion; close the site's other tabs";
        reject(new Error(`it did not open within ${CONNECT_MS_MAX} ms: ${cause}`));
      });
      opening.then(resolve, reject).finally(() => timer.stop());
    });
  }

  /**
   * Finds out whether the data has outlasted the connection, and then calls `onEnd`.
   *
   * Safety: after the site's data is cleared, another tab can take any lock at once, so a holder
   * must not wait for its next renewal to find out. Chromium fails requests to open while it clears
   * the data.
   */
  async #reopen(attempt: number): Promise<void> {
    try {
      await this.#use(() => Promise.resolve());
    } catch (error) {
      if (error instanceof StoreDataError) this.#failure ??= error;
      else if (this.#failure !== null) return;
      else if (attempt < REOPENS_MAX) {
        this.#reopening = PLATFORM_CLOCK.after(REOPEN_MS, () => this.#reopen(attempt + 1));
        return;
      }
    }
    // The read that this starts reports any failure.
    this.onEnd();
  }

  async #open(): Promise<IDBDatabase> {
    const database = await this.#request();
    database.onclose = () => {
      this.#drop(database);
      this.#reopen(1);
    };
    // An open connection would block a tab that deletes the database.
    database.onversionchange = ({ newVersion }) => {
      if (newVersion === null) this.#failure ??= deleted();
      this.#drop(database);
      this.onEnd();
    };
    try {
      this.#canCommitEarly ||= await canCommitEarly(database, "head");
      const id = await read(database, ({ head }) => promisifyRequest(head.get(ID)));
      // The ID is undefined if its write failed at the creation, which Firefox completes
      // regardless.
      if (this.#id === null) this.#id = id;
      if (id !== this.#id) this.#failure ??= deleted();
      if (this.#failure !== null) throw this.#failure;
      return this.#database = database;
    } catch (error) {
      database.close();
      throw error;
    }
  }

  async #request(): Promise<IDBDatabase> {
    let refusal: Error | null = null;
    try {
      const request = indexedDB.open(this.#name, VERSION);
      request.onupgradeneeded = (event) => {
        // Chromium deletes a corrupt database, and reports it only in this property.
        if (Reflect.get(event, "dataLoss") === "total") {
          refusal = new StoreDataError(
            "The browser discarded the store's corrupt database. Open it again for an empty store",
          );
        } else refusal = this.#id === null ? this.#failure : deleted();
        if (refusal !== null) return request.transaction?.abort();
        const [head] = TABLES.map((table) => request.result.createObjectStore(table));
        head.put(PLATFORM_CLOCK.wallMs(), EXISTED_MS);
        head.put(PLATFORM_PRNG.id().toString(16), ID);
        commitEarly(head.transaction);
      };
      return await promisifyRequest(request);
    } catch (cause) {
      if (refusal !== null) throw refusal;
      if (isNamed(cause, "VersionError")) {
        throw new StoreDataError("The IndexedDB database requires a newer release", { cause });
      }
      if (!isStorageBlocked(cause)) throw cause;
      const problem = `the browser denies this page access to IndexedDB: ${messageOf(cause)}`;
      throw new DatabaseRejectedError(problem, { cause });
    }
  }
}

/**
 * Runs a read and commits it early, which is always safe because a read has nothing to roll back.
 * It resolves without waiting for the transaction to complete, except in a WebKit worker, which
 * must run one transaction at a time.
 */
function read<T>(database: IDBDatabase, requests: Requests<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    run(() => database.transaction(TABLES), (tables) => {
      const result = Promise.resolve(requests(tables));
      commitEarly(tables.head.transaction);
      return result.then((value) => {
        if (!isWebKitWorker()) resolve(value);
        return value;
      });
    }).then(resolve, reject);
  });
}

function run<T>(begin: () => IDBTransaction, requests: Requests<T>): Promise<T> {
  return runTransaction(begin, (transaction) => {
    const [head, log, mail, objects] = TABLES.map((table) => transaction.objectStore(table));
    return requests({ head, log, mail, objects });
  });
}

function deleted(): StoreDataError {
  return new StoreDataError(
    "The IndexedDB database was deleted while the store was open. Open the store again",
  );
}

function isNamed(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
}
