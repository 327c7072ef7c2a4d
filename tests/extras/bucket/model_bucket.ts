/** An object store in virtual time, which counts its requests, and stores that run on it. */
import { readClocks } from "../../../src/base/clock_reading.ts";
import { ServerClock } from "../../../src/extras/bucket/clock_offset.ts";
import { sleep } from "../../../src/base/sleep.ts";
import {
  type Bucket,
  type BucketObject,
  BusyKeyError,
  type Condition,
} from "../../../src/extras/bucket/bucket.ts";
import { BucketDatabase } from "../../../src/extras/bucket/bucket_database.ts";
import {
  openStore,
  type Store,
  type StoreEvent,
  type StoreOptions,
} from "../../../src/host/serverless/mod.ts";
import { SimClock } from "../../../src/testing/simulator/sim_clock.ts";
import { Deployment } from "../../backend/serverless/deployment.ts";

/** A number for each kind of request. */
export type Counts = Record<"GET" | "PUT" | "LIST" | "DELETE", number>;

/** The usual times (ms) of S3's requests. Each request varies by up to 30 %. */
const LATENCY_MS: Counts = { GET: 20, PUT: 40, LIST: 40, DELETE: 20 };

/**
 * A transfer advances in steps of this length. A smaller object than `PACKET_BYTES` takes no step.
 */
const STEP_MS = 50;
const PACKET_BYTES = 1_500;

interface InstanceOptions {
  readonly slotCount?: number;
  readonly aheadMs?: number;
  /** The bandwidth of a link of its own. By default, it uses the shared one. */
  readonly bytesPerSecond?: number;
}

/** Transfers share the bandwidth of a link equally. */
interface Link {
  readonly bytesPerSecond: number;
  transferCount: number;
}

export class ModelBucket extends Deployment {
  readonly objects = new Map<string, BucketObject & { writtenMs: number }>();
  counts: Counts = { GET: 0, PUT: 0, LIST: 0, DELETE: 0 };
  latencyMs: Counts = LATENCY_MS;
  /** The share of requests that are lost, late, repeated or unanswered. */
  faultRate = 0;
  /** The share of requests that fail at once, as with status 503. */
  throttleRate = 0;
  /** Allows one write per key and second, as R2 does. */
  limitsWrites = false;
  /** The bandwidth that all transfers share equally. */
  bytesPerSecond = Infinity;
  transferCount = 0;
  /** How far the clock of each gateway is ahead. A random one dates each response. */
  gatewaysAheadMs = [0];
  /** The size of all objects that were sent or received. */
  transferredBytes = 0;
  /** May throw, or return another condition. */
  beforePut = (_key: string, condition?: Condition): Condition | undefined => condition;
  readonly events: StoreEvent[] = [];
  /** The clock of each instance. */
  readonly clocks: SimClock[] = [];
  #etags = 0;

  /** Opens an instance with its own clock, which is `aheadMs` ahead of the bucket's. */
  openInstance(
    { slotCount, aheadMs = 0, bytesPerSecond, ...options }: StoreOptions & InstanceOptions = {},
  ): Promise<Store> {
    const { prng } = this.world;
    const clock = new SimClock(this.world, 1);
    clock.release();
    clock.jump(0, aheadMs);
    this.clocks.push(clock);
    const link = bytesPerSecond === undefined ? this : { bytesPerSecond, transferCount: 0 };
    const database = this.connect(slotCount, clock, link);
    return openStore({ database, clock, prng, onEvent: (it) => this.events.push(it), ...options });
  }

  /** An adapter without a store. */
  connect(slotCount?: number, clock: SimClock = this.clock, link: Link = this): BucketDatabase {
    const { prng } = this.world;
    return new BucketDatabase({ bucket: this.#bucketOf(clock, link), clock, prng }, slotCount);
  }

  /**
   * Puts keys from each caller of each store for a while. Returns their counts and the longest put.
   */
  async load(
    stores: Store[],
    callers: number,
    durationMs: number,
  ): Promise<{ counts: number[]; total: number; slowestMs: number }> {
    const endMs = this.clock.nowMs() + durationMs;
    const counts = stores.map(() => 0);
    let slowestMs = 0;
    const put = async ({ client }: Store, at: number, caller: number) => {
      for (let startMs; (startMs = this.clock.nowMs()) < endMs; counts[at]++) {
        await client.put(`load/${at}/${caller}`, "x".repeat(256));
        slowestMs = Math.max(slowestMs, this.clock.nowMs() - startMs);
      }
    };
    await Promise.all(
      stores.flatMap((store, at) => Array.from({ length: callers }, (_, i) => put(store, at, i))),
    );
    return { counts, total: counts.reduce((sum, count) => sum + count), slowestMs };
  }

  /** The requests that `work` causes. */
  async count(work: () => Promise<unknown>): Promise<Counts> {
    const counts = this.counts = { GET: 0, PUT: 0, LIST: 0, DELETE: 0 };
    await work();
    return { ...counts };
  }

  async #transfer(byteLength: number, clock: SimClock, link: Link): Promise<void> {
    this.transferredBytes += byteLength;
    if (link.bytesPerSecond === Infinity || byteLength < PACKET_BYTES) return;
    link.transferCount++;
    for (let left = byteLength; left > 0;) {
      await sleep(clock, STEP_MS);
      left -= link.bytesPerSecond * STEP_MS / 1_000 / link.transferCount;
    }
    link.transferCount--;
  }

  #dateMs(): number {
    const { length } = this.gatewaysAheadMs;
    const aheadMs = this.gatewaysAheadMs[length === 1 ? 0 : this.world.prng.between(0, length)];
    return 1_000 * Math.floor((this.clock.wallMs() + aheadMs) / 1_000);
  }

  #bucketOf(clock: SimClock, link: Link): Bucket {
    const { prng } = this.world;
    const serverClock = new ServerClock(clock);
    const call =
      <A extends unknown[], R>(kind: keyof Counts, run: (...args: A) => R) =>
      async (...args: A): Promise<R> => {
        this.counts[kind]++;
        const half = () => sleep(clock, this.latencyMs[kind] * prng.between(35, 65) / 100);
        const fault = prng.chance(this.faultRate) ? prng.between(1, 5) : 0;
        const sentAt = readClocks(clock);
        await half();
        if (kind === "PUT") await this.#transfer((args[1] as Uint8Array).length, clock, link);
        if (this.throttleRate > 0 && prng.chance(this.throttleRate)) throw new Error("503");
        if (fault === 1) clock.after(prng.between(1, 6_000), () => attempt(() => run(...args)));
        if (fault === 1 || fault === 2) throw new Error("no response");
        if (fault === 3) attempt(() => run(...args));
        const result = run(...args);
        const dateMs = this.#dateMs();
        await half();
        if (kind === "GET" && result && result !== args[1]) {
          await this.#transfer((result as unknown as BucketObject).bytes.length, clock, link);
        }
        if (fault === 4) throw new Error("the response was lost");
        serverClock.observe(dateMs, sentAt);
        return result;
      };
    return {
      get clockOffsetMs() {
        return serverClock.offsetMs;
      },
      get: call("GET", (key: string, known?: BucketObject) => {
        const object = this.objects.get(key) ?? null;
        return known !== undefined && known.etag === object?.etag ? known : object;
      }),
      put: call("PUT", (key: string, bytes: Uint8Array, given?: Condition) => {
        const condition = this.beforePut(key, given);
        const [old, writtenMs] = [this.objects.get(key), this.clock.wallMs()];
        if (this.limitsWrites && writtenMs - (old?.writtenMs ?? -Infinity) < 1_000) {
          throw new BusyKeyError("429");
        }
        if (condition !== undefined && condition !== (old?.etag ?? null)) return null;
        const etag = `etag-${++this.#etags}`;
        this.objects.set(key, { bytes: bytes.slice(), etag, writtenMs });
        return etag;
      }),
      list: call(
        "LIST",
        (prefix: string) =>
          [...this.objects].filter(([key]) => key.startsWith(prefix))
            .map(([key, { writtenMs }]) => ({ name: key.slice(prefix.length), writtenMs })),
      ),
      delete: call("DELETE", (key: string) => void this.objects.delete(key)),
      close() {},
    };
  }
}

/** Runs a request whose response no client reads. */
function attempt(request: () => unknown): void {
  try {
    request();
  } catch (error) {
    if (!(error instanceof BusyKeyError)) throw error;
  }
}
