import { compareBytes, equalBytes, keyAfter } from "../../base/bytes.ts";
import { KvorumError } from "../../client/errors.ts";
import type { ClientStream, ClientTransport } from "../../client/transport/transport.ts";
import { create } from "../../proto/codec.ts";
import type { FeedOpened, KeySpan } from "../../proto/feed.ts";
import { type KeyValue, KV, RangeRequest, type RangeStreamResponse } from "../../proto/kv.ts";
import { assert } from "../../base/assert.ts";
import { EVERY_KEY, KeySet } from "../../core/mvcc/key_set.ts";
import type { Copy } from "./copy.ts";

/** Keys per request. The server collects a whole page before it sends the first key. */
const PAGE_KEYS = 50_000;

/**
 * Whether two lists of storage identities belong to one cluster. Safety: a restored or recreated
 * cluster can reuse the cluster and member IDs, but has different revisions.
 */
export function isSameCluster(some: readonly number[], others: readonly number[]): boolean {
  return some.some((instance) => others.includes(instance));
}

/** Returns a stream's next message, with a timeout. */
export type Receive = <A>(stream: ClientStream<A>) => Promise<A | null>;

/**
 * Loads the keys of some ranges at one revision. After an interruption it resumes where it stopped.
 */
export class StateReader {
  readonly #opened: FeedOpened;
  readonly #kvs: KeyValue[] = [];
  /** The ranges that remain to be loaded, in key order. */
  #remaining: readonly KeySpan[];

  /** @param base A copy at the same revision. The keys that it covers are not loaded again. */
  constructor(opened: FeedOpened, base: Pick<Copy, "keys" | "store"> | null) {
    this.#opened = opened;
    this.#remaining = opened.spans;
    if (base === null) return;
    const wanted = new KeySet(opened.spans);
    this.#remaining = wanted.commonWith(complementOf(base.keys)).spans;
    for (const span of wanted.commonWith(base.keys).spans) {
      const result = base.store.range(create(RangeRequest, span));
      assert(typeof result !== "string", "A store can be read at its current revision");
      for (const kv of result.kvs) this.#kvs.push(kv);
    }
  }

  get revision(): number {
    return this.#opened.revision;
  }

  /** Whether a reopened feed needs the same keys at the same revision. */
  matches({ spans, revision, instances }: FeedOpened): boolean {
    const own = this.#opened;
    return revision === own.revision && isSameCluster(instances, own.instances) &&
      spans.length === own.spans.length &&
      spans.every(({ key, rangeEnd }, i) =>
        equalBytes(key, own.spans[i].key) && equalBytes(rangeEnd, own.spans[i].rangeEnd)
      );
  }

  /**
   * Loads the remaining ranges and returns all keys.
   * @throws {KvorumError}
   */
  async read(
    transport: ClientTransport,
    receive: Receive,
    onLoading?: (keyCount: number) => void,
  ): Promise<KeyValue[]> {
    while (this.#remaining.length > 0) {
      const { revision } = this;
      const request = create(RangeRequest, { ...this.#remaining[0], revision, limit: PAGE_KEYS });
      const stream = transport.open(KV.RangeStream, request);
      try {
        for (let isLast = false; !isLast;) {
          isLast = this.#take(await receive(stream));
          onLoading?.(this.#kvs.length);
        }
      } finally {
        stream.cancel();
      }
    }
    return this.#kvs;
  }

  /** Adds one response. Returns whether it was the last of its request. */
  #take(part: RangeStreamResponse | null): boolean {
    const range = part?.rangeResponse;
    if (range === undefined) {
      throw new KvorumError("UNAVAILABLE", "the server closed the stream while sending keys", {
        retryable: true,
      });
    }
    for (const kv of range.kvs) this.#kvs.push(kv);
    const [{ rangeEnd }, ...others] = this.#remaining;
    // Only the last part has a header.
    const isLast = range.header !== undefined;
    if (isLast && !range.more) this.#remaining = others;
    else if (range.kvs.length > 0) {
      // The successor of a key is that key followed by a zero byte.
      const { key } = range.kvs[range.kvs.length - 1];
      this.#remaining = [{ key: keyAfter(key), rangeEnd }, ...others];
    }
    return isLast;
  }
}

/** All keys that are not in a set. */
function complementOf({ intervals }: KeySet): KeySet {
  const [all] = EVERY_KEY.spans;
  const gaps: KeySpan[] = [];
  let key: Uint8Array | null = all.key;
  for (const { start, end } of intervals) {
    if (key !== null && compareBytes(key, start) < 0) gaps.push({ key, rangeEnd: start });
    key = end;
  }
  return new KeySet(key === null ? gaps : [...gaps, { key, rangeEnd: all.rangeEnd }]);
}
