/** The expiry workload: keys with a TTL must be deleted, and not before it has passed. */
import { pause } from "../../platform/wait.ts";
import { type Context, type Participant, tolerate } from "./context.ts";
import type { Batch } from "./history.ts";
import { written } from "./operations.ts";

/** A put with a TTL may also grant a lease. */
export const REQUESTS_PER_EXPIRY = 2;
/** The prefix of the expiring keys. */
export const EXPIRING = "expiring/";
/** The TTL of every expiring key. */
export const TTL_MS = 2_000;
/** Allows for clocks that run at different rates, or count in coarse steps. */
export const TOLERANCE_MS = 100;

/** Writes keys with a TTL, and checks when a watch reports their deletion. */
export class Expiry {
  readonly #context: Context;
  /** When the put of each key was sent, until the key has expired. */
  readonly #sentMs = new Map<string, number>();
  #keyCount = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Writes one key every `intervalMs` until the signal aborts. */
  async run({ name, client }: Participant, intervalMs: number, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#context;
    while (!signal.aborted) {
      const key = EXPIRING + ++this.#keyCount;
      this.#sentMs.set(key, clock.nowMs());
      const ttlSeconds = TTL_MS / 1_000;
      try {
        // From feature level 5, a key's own TTL and a granted lease take different paths in the
        // store.
        const options = this.#keyCount % 2 === 1
          ? { ttlSeconds }
          : { lease: (await client.leases.grant(ttlSeconds)).id };
        const put = () => client.put(key, "", options).then(written);
        await log.record(name, { kind: "put", keys: [key], value: "" }, put);
      } catch (error) {
        tolerate(this.#context, error);
      }
      await pause(clock, intervalMs, signal);
    }
  }

  /**
   * Checks the deletions in a batch. Delays only lengthen a measured life, so they raise no alarm.
   */
  check({ revision, changes, receivedMs }: Batch): void {
    const { tally, onProgress } = this.#context;
    for (const { key, value, isLeased } of changes) {
      const sentMs = this.#sentMs.get(key);
      if (sentMs === undefined) continue;
      const put = `put ${key} with a TTL of ${TTL_MS} ms`;
      if (value !== null) {
        const stored = `revision ${revision} stored it without a lease`;
        if (!isLeased) tally.violate("expiry", "A key with a TTL never expires", put, stored);
        continue;
      }
      this.#sentMs.delete(key);
      tally.count("expiry");
      onProgress("expired keys");
      const lifeMs = Math.round(receivedMs - sentMs);
      if (lifeMs >= TTL_MS - TOLERANCE_MS) continue;
      tally.violate(
        "expiry",
        "A key expired before its TTL had passed",
        put,
        `revision ${revision} deleted it within ${lifeMs} ms of the request`,
      );
    }
  }
}
