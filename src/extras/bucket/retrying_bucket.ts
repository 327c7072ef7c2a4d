import { backoffMs } from "../../base/backoff.ts";
import { equalBytes } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import type { Prng } from "../../base/prng.ts";
import { Waits } from "../../backend/waits.ts";
import { DatabaseRejectedError, StoreDataError } from "../../backend/serverless/errors.ts";
import { retrying } from "../../platform/wait.ts";
import {
  type Bucket,
  type BucketContext,
  type BucketObject,
  BusyKeyError,
  type Condition,
  type ListedObject,
} from "./bucket.ts";

/**
 * Together the pauses take 1.25 to 2.5 s, which outlasts the second in which R2 keeps a key busy.
 */
const RETRY = { minMs: 100, maxMs: 1_000 };
const ATTEMPTS_MAX = 6;
/** No retry starts after this long, because the store has by then repeated its call. */
const RETRY_MS_MAX = 10_000;

/**
 * Retries each failed request. One call of the store makes up to a thousand requests, so repeating
 * only the whole call would rarely succeed on a bucket that throttles a few percent of them.
 */
export class RetryingBucket implements Bucket {
  readonly #inner: Bucket;
  readonly #clock: Clock;
  readonly #prng: Prng;
  readonly #waits = new Waits();

  constructor({ bucket, clock, prng }: BucketContext) {
    this.#inner = bucket;
    this.#clock = clock;
    this.#prng = prng;
  }

  get(key: string, known?: BucketObject): Promise<BucketObject | null> {
    return this.#retry(() => this.#inner.get(key, known));
  }

  /**
   * A key is usually busy because another instance has just written it. A read then decides the
   * outcome sooner than a retry could.
   */
  put(key: string, bytes: Uint8Array, condition?: Condition): Promise<string | null> {
    return this.#retry(async () => {
      try {
        return await this.#inner.put(key, bytes, condition);
      } catch (error) {
        if (!(error instanceof BusyKeyError)) throw error;
        const current = await this.#inner.get(key);
        if (condition !== undefined && condition !== (current?.etag ?? null)) return null;
        if (condition === undefined && current && equalBytes(current.bytes, bytes)) {
          return current.etag;
        }
        throw error;
      }
    });
  }

  /** Like `put`, but waits for a busy key, so that the server itself evaluates the condition. */
  putWhenFree(key: string, bytes: Uint8Array, condition: Condition): Promise<string | null> {
    return this.#retry(() => this.#inner.put(key, bytes, condition));
  }

  list(prefix: string): Promise<ListedObject[]> {
    return this.#retry(() => this.#inner.list(prefix));
  }

  delete(key: string): Promise<void> {
    return this.#retry(() => this.#inner.delete(key));
  }

  close(): void {
    this.#waits.rejectAll(new Error("the bucket was closed before a retry"));
    this.#inner.close();
  }

  async #retry<T>(request: () => Promise<T>): Promise<T> {
    const endMs = this.#clock.nowMs() + RETRY_MS_MAX;
    return await retrying(request, async (error, retries) => {
      if (error instanceof DatabaseRejectedError && retries > 0) {
        // Safety: a rejection promises that the call had no effect, which an earlier attempt may
        // have had.
        throw new Error(error.message, { cause: error });
      }
      const isPermanent = error instanceof DatabaseRejectedError ||
        error instanceof StoreDataError;
      const isLast = retries + 1 === ATTEMPTS_MAX || this.#clock.nowMs() >= endMs;
      if (isPermanent || isLast) throw error;
      await this.#waits.wait(this.#clock, backoffMs(RETRY, retries, this.#prng));
    });
  }
}
