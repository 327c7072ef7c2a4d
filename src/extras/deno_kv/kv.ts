import { DATABASE_NAME } from "../../proto/database.ts";
import type { KvorumClient } from "../../client/client.ts";
import { AtomicOperation, COMMIT_VERSIONSTAMP, noQueues } from "./atomic.ts";
import { checkSource, Database, rangeOfKey, toEntry } from "./database.ts";
import { EntryWatch } from "./entry_watch.ts";
import { encodeKey } from "./keys.ts";
import { KvListIterator } from "./list.ts";
import type {
  KvCommitResult,
  KvEntryMaybe,
  KvKey,
  KvListOptions,
  KvListSelector,
  KvReadOptions,
} from "./types.ts";

/**
 * Opens a Deno KV database of the client's store. It makes no request, and the first write creates
 * the database. While authentication is enabled, the client must be root or have full access.
 *
 * A function that is passed as `client` must not return a shared client. With such a function,
 * writes that run concurrently apply in any order.
 *
 * @param client A client, or a function that creates one for each operation, which is closed
 * afterwards. In a Worker, the function lets all requests share one database object.
 * @param name Up to 64 letters, digits, `-`, `_` and `.`.
 * @throws {TypeError} if the client or the name is invalid
 *
 * @example Usage
 * ```ts
 * import { openKv } from "@kvorum/kvorum/kv";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * using kv = await openKv(cluster.client, "shop");
 * await kv.set(["users", "ada"], { since: new Date(0) });
 * console.log((await kv.get(["users", "ada"])).value);
 * ```
 */
// deno-lint-ignore require-await -- like `Deno.openKv`, it reports a mistake as a rejection
export async function openKv(
  client: KvorumClient | (() => KvorumClient),
  name: string = "default",
): Promise<Kv> {
  checkSource(client);
  if (typeof name !== "string" || !DATABASE_NAME.test(name)) {
    throw new TypeError(
      'Cannot open the database: its name must have 1 to 64 letters, digits, "-", "_" or "."',
    );
  }
  return new Kv(new Database(client, name));
}

/**
 * An open database, assignable to `Deno.Kv`. Invalid arguments cause the same errors as in Deno,
 * and a failure of the store a `KvorumError`.
 *
 * @example List by prefix
 * ```ts
 * import { type Kv, openKv } from "@kvorum/kvorum/kv";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * using kv: Kv = await openKv(cluster.client);
 * await kv.set(["users", "ada"], 36);
 * for await (const { key, value } of kv.list({ prefix: ["users"] })) console.log(key, value);
 * ```
 */
export class Kv implements Disposable {
  readonly #database: Database;

  /** @internal */
  constructor(database: Database) {
    if (!(database instanceof Database)) throw new TypeError("Open a database with openKv()");
    this.#database = database;
  }

  /** Reads an entry. Its value and versionstamp are null if it does not exist. */
  async get<T = unknown>(key: KvKey, options?: KvReadOptions): Promise<KvEntryMaybe<T>> {
    const [entry] = await this.getMany<[T]>([key], options);
    return entry;
  }

  /** Reads up to ten entries at one revision. */
  async getMany<T extends readonly unknown[]>(
    keys: readonly [...{ [K in keyof T]: KvKey }],
    options?: KvReadOptions,
  ): Promise<{ [K in keyof T]: KvEntryMaybe<T[K]> }> {
    const wanted = keys.map((key) => rangeOfKey(encodeKey(key)));
    const { ranges } = await this.#database.read(wanted, options ?? {});
    const entries = ranges.map(({ values: [stored] }, at) =>
      stored ? toEntry(stored) : { key: keys[at], value: null, versionstamp: null }
    );
    return await Promise.all(entries) as { [K in keyof T]: KvEntryMaybe<T[K]> };
  }

  /** Sets an entry. With `expireIn`, it is deleted after that many milliseconds. */
  async set(key: KvKey, value: unknown, options?: { expireIn?: number }): Promise<KvCommitResult> {
    return await this.atomic().set(key, value, options).commit() as KvCommitResult;
  }

  /** Deletes an entry, if it exists. */
  async delete(key: KvKey): Promise<void> {
    await this.atomic().delete(key).commit();
  }

  /** Lists entries in key order. */
  list<T = unknown>(selector: KvListSelector, options: KvListOptions = {}): KvListIterator<T> {
    return new KvListIterator(this.#database, selector, options);
  }

  /** Starts an atomic operation. */
  atomic(): AtomicOperation {
    return new AtomicOperation(this.#database);
  }

  /**
   * Streams the entries of up to ten keys, now and after each change. Changes in quick succession
   * may arrive as one. With `raw`, a result may repeat the previous one.
   */
  watch<T extends readonly unknown[]>(
    keys: readonly [...{ [K in keyof T]: KvKey }],
    options?: { raw?: boolean },
  ): ReadableStream<{ [K in keyof T]: KvEntryMaybe<T[K]> }> {
    const watch = new EntryWatch(this.#database, keys, options?.raw ?? false);
    let isCancelled = false;
    return new ReadableStream({
      async pull(controller): Promise<void> {
        const entries = await watch.next().catch(async (error) => {
          await watch.end();
          throw error;
        });
        if (isCancelled) return;
        if (entries === null) controller.close();
        else controller.enqueue(entries as { [K in keyof T]: KvEntryMaybe<T[K]> });
      },
      cancel(): Promise<void> {
        isCancelled = true;
        return watch.end();
      },
    });
  }

  /**
   * Returns the key part that stands for the versionstamp of the write. It must be the last part.
   */
  commitVersionstamp(): symbol {
    return COMMIT_VERSIONSTAMP;
  }

  /** Rejects with a `TypeError`: these databases have no queues. */
  enqueue(_value: unknown, _options?: object): Promise<KvCommitResult> {
    return Promise.reject(noQueues());
  }

  /** Rejects with a `TypeError`: these databases have no queues. */
  listenQueue(_handler: (value: never) => Promise<void> | void): Promise<void> {
    return Promise.reject(noQueues());
  }

  /** Ends the watches and rejects further calls. The client stays open. */
  close(): void {
    this.#database.requireOpen();
    this.#database.close();
  }

  /** Closes the database if it is open. */
  [Symbol.dispose](): void {
    this.#database.close();
  }
}
