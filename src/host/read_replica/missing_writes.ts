import type { CallContext } from "../../api/call_context.ts";
import { EVERY_KEY, KeySet } from "../../core/mvcc/key_set.ts";
import type { Replicator, WriteMark } from "./replicator.ts";

/** A client that has written more separate ranges than this counts as having written every key. */
const INTERVALS_MAX = 1_000;
/** Further clients share one record, which applies to every client. */
const CLIENTS_MAX = 10_000;
const EVERY_CLIENT = Symbol("every client");

/** One client's acknowledged writes that the copy lacks. The mark is that of the newest. */
export interface Missing extends WriteMark {
  readonly keys: KeySet;
}

/** Remembers the writes that were acknowledged before the copy had them, until it has them. */
export class MissingWrites {
  readonly #replicator: Pick<Replicator, "has">;
  /** In the order of each client's last write. */
  readonly #byClient = new Map<bigint | string | symbol, Missing>();

  constructor(replicator: Pick<Replicator, "has">) {
    this.#replicator = replicator;
  }

  /** Records a write of the calling client. */
  add(context: CallContext, written: KeySet, { revision, confirmId }: WriteMark): void {
    this.#prune();
    const hasRoom = this.#byClient.size < CLIENTS_MAX || this.#byClient.has(clientOf(context));
    const client = hasRoom ? clientOf(context) : EVERY_CLIENT;
    const earlier = this.#byClient.get(client);
    // The keys are copied, because they would keep the whole request in memory.
    const spans = written.spans.map(({ key, rangeEnd }) => (
      { key: new Uint8Array(key), rangeEnd: new Uint8Array(rangeEnd) }
    ));
    const keys = new KeySet(spans, earlier && [earlier.keys]);
    this.#byClient.delete(client);
    this.#byClient.set(client, {
      keys: keys.intervals.length > INTERVALS_MAX ? EVERY_KEY : keys,
      revision: Math.max(revision, earlier?.revision ?? 0),
      confirmId: Math.max(confirmId, earlier?.confirmId ?? 0),
    });
  }

  /** Whether the copy has all recorded writes. */
  get isEmpty(): boolean {
    if (this.#byClient.size > 0) this.#prune();
    return this.#byClient.size === 0;
  }

  /** The records that apply to the calling client. */
  of(context: CallContext): Missing[] {
    return [clientOf(context), EVERY_CLIENT].flatMap((client) => this.#byClient.get(client) ?? []);
  }

  #prune(): void {
    for (const [client, missing] of this.#byClient) {
      if (!this.#replicator.has(missing)) return;
      this.#byClient.delete(client);
    }
  }
}

/** A read over HTTP or gRPC names no client, so all such clients at one address count as one. */
function clientOf({ clientId, remote }: CallContext): bigint | string {
  return clientId ?? remote?.address ?? "";
}
