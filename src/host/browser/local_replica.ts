import { type Data, toBytes } from "../../client/data.ts";
import { KvorumError } from "../../client/errors.ts";
import { KeyValue } from "../../client/kv/key_value.ts";
import type { Channel } from "../../net/channel/channel.ts";
import type { SharedReplica } from "./shared_replica.ts";

/**
 * The replica as seen from inside its worker, where reads are synchronous function calls.
 *
 * @example Sum up stock counts in the worker
 * ```ts
 * import { replica } from "@kvorum/kvorum/browser/worker";
 *
 * export async function serveCounts() {
 *   await replica.opened;
 *   const questions = new BroadcastChannel("stock");
 *   questions.onmessage = ({ data: names }: MessageEvent<string[]>) => {
 *     const counts = names.map((name) => Number(replica.get(`stock/${name}`)?.text() ?? 0));
 *     questions.postMessage(counts.reduce((sum, count) => sum + count, 0));
 *   };
 * }
 * ```
 */
export class LocalReplica {
  /** Resolves when the page has opened the replica. The other members throw before that. */
  readonly opened: Promise<void>;
  readonly #replica: () => SharedReplica | null;

  /** @internal Use the `replica` export instead. */
  constructor(opened: Promise<void>, replica: () => SharedReplica | null) {
    this.opened = opened;
    this.#replica = replica;
  }

  /** The revision that {@linkcode LocalReplica.get} sees, or 0 without a copy. */
  get revision(): number {
    return this.#open.store?.revision ?? 0;
  }

  /**
   * Reads a key from the copy. Returns null if the key does not exist or is not selected.
   * @throws {KvorumError} `UNAVAILABLE` if the copy is older than `maxAgeMs`
   */
  get(key: Data): KeyValue | null {
    const { store, isFresh } = this.#open;
    if (store !== null && !isFresh) {
      throw new KvorumError("UNAVAILABLE", "the copy is older than maxAgeMs", { retryable: true });
    }
    const kv = store?.get(toBytes(key));
    if (!kv) return null;
    const { createRevision, modRevision, version, lease } = kv;
    // Copy the bytes, because the caller may modify them.
    const [ownKey, value] = [kv.key.slice(), kv.value.slice()];
    return new KeyValue({ key: ownKey, value, createRevision, modRevision, version, lease });
  }

  /** Returns a connection for a full client: `connect(() => replica.dial())`. */
  dial(): Channel {
    return this.#open.dial();
  }

  get #open(): SharedReplica {
    const replica = this.#replica();
    if (replica === null) throw new TypeError("The replica is not open yet: await replica.opened");
    return replica;
  }
}
