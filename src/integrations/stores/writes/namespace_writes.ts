/** Lets a client and all of its namespaces share one order of writes for each full key. */
import { concatBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { toBytes } from "../../../client/data.ts";
import type { Held } from "../../../client/recipes/sessions/hold.ts";
import { lockLostError } from "./commit.ts";
import type { Edit } from "./edit.ts";
import { trackWrite } from "./locked_writes.ts";
import { nameOf, PendingWrites, type Write, type WriteObserver } from "./pending_writes.ts";
import { checkOptions } from "../../../platform/options.ts";

/** Options of a store's write. */
export interface StoreWriteOptions {
  /**
   * The value of `useLock` or `lockStore`. The write fails with a `SessionLostError` unless the
   * server finds that this lock is still held. It also fails if this is null or undefined.
   */
  readonly lock?: Pick<Held, "key" | "token"> | null | undefined;
  /**
   * Whether the browser asks before the user leaves the page while this write is pending. Turn it
   * off for a value that may be lost, such as a scroll position.
   *
   * @default {true}
   */
  readonly confirmLeave?: boolean;
}

/** The pending writes of the underlying client, with keys as one of its namespaces sees them. */
export class NamespaceWrites {
  readonly #client: KvorumClient;
  readonly #writes: PendingWrites;
  /** Empty for the underlying client itself. */
  readonly #prefix: Uint8Array;

  constructor(client: KvorumClient) {
    this.#client = client;
    this.#writes = PendingWrites.of(client.namespace?.root ?? client);
    this.#prefix = client.namespace?.prefix ?? EMPTY_BYTES;
  }

  /** Returns the result of a key's pending edits, if it has any. */
  latest(key: Uint8Array): Write | undefined {
    const write = this.#writes.latest(this.#fullKey(key));
    return write && { ...write, key };
  }

  /** Reports the writes in progress and all later ones, until the returned function is called. */
  observe(observer: WriteObserver): () => void {
    const prefix = this.#prefix;
    if (prefix.length === 0) return this.#writes.observe(prefix, observer);
    function inside<T>(fullKey: Uint8Array, report: (name: string, key: Uint8Array) => T): T {
      const key = fullKey.slice(prefix.length);
      return report(nameOf(key), key);
    }
    return this.#writes.observe(prefix, {
      onWrite: (_, fullKey, event) =>
        inside(fullKey, (name, key) => observer.onWrite(name, key, event)),
      onProgress: (_, fullKey) => inside(fullKey, (name, key) => observer.onProgress(name, key)),
      onReceipt: (_, receipt) =>
        inside(receipt.key, (name, key) => observer.onReceipt(name, { ...receipt, key })),
      stateOf: (_, fullKey) => inside(fullKey, (name, key) => observer.stateOf(name, key)),
      onDiscard: () => observer.onDiscard(),
    });
  }

  /**
   * Shows a write at once, and sends it. A failure goes to the views, so event handlers need not
   * catch one.
   *
   * @param encode Returns the value to put, null to delete the key, or the function of an update.
   * @param isBlind See `Edit`.
   * @returns whether the write, or a later one that replaces it, was stored
   * @throws {TypeError} if an option is unknown
   */
  write(
    key: Uint8Array,
    encode: () => Edit["change"],
    options: StoreWriteOptions = {},
    isBlind = false,
  ): Promise<boolean> {
    // Safety: the value of `useLock` has a signal, or is null while another user holds the lock.
    // Both would pass for options without a fence, and so would `isHeld && { lock }`.
    if (!options || "signal" in Object(options)) {
      throw new TypeError("Invalid options: pass a lock as { lock }");
    }
    // Safety: a misspelled `lock` must not make the write unconditional.
    options = checkOptions(options, { lock: "any", confirmLeave: "boolean" });
    const { lock, confirmLeave = true } = options;
    const saving = this.#writes.write(this.#fullKey(key), this.#client.transport, () => {
      // Safety: `useLock` returns null once the lock is lost.
      if ("lock" in options && !lock) throw lockLostError();
      const fence = lock ? { key: this.#fullKey(toBytes(lock.key)), token: lock.token } : null;
      return { change: encode(), lock: fence, isBlind, confirmsLeave: confirmLeave };
    });
    if (lock) trackWrite(this.#client, lock.key, saving);
    return saving;
  }

  #fullKey(key: Uint8Array): Uint8Array {
    return concatBytes([this.#prefix, key]);
  }
}
