import { assert, assertEquals, assertGreaterOrEqual } from "@std/assert";
import { type KvorumClient, KvorumError, lock } from "../../../src/client/mod.ts";
import type { DistantCluster } from "../regions/distant_cluster.ts";

/** What the clients of one run have suffered. Times are the longest of the run, in milliseconds. */
export interface Suffering {
  /** The wait for a response, with the default deadline. */
  response: number;
  /** The time between two successes of a reader with a deadline of 2 s. */
  read: number;
  /**
   * For a watcher with all URLs: the time between two events, or by which an event arrives later
   * than the first news of its put at any client.
   */
  event: number;
  /** The same with one URL, on a member that has a link to a quorum. */
  eventOneUrl: number;
  /** The calls with the default deadline that failed. */
  failed: number;
  /** The lost locks, by their TTL in seconds. */
  lost4: number;
  lost10: number;
}

const SMALL_KEY = "small";
/** The pause before each read, and the time between two small puts. */
export const CALL_INTERVAL_MS = 250;
const SHORT_DEADLINE_MS = 2_000;
/** Events that have not arrived this long after the last response count as arriving then. */
const LAST_EVENTS_MS = 1_000;

/** Clients that measure their waits, and check every result for safety. */
export class Workload {
  readonly #cluster: DistantCluster;
  readonly #suffered: Suffering = {
    response: 0,
    read: 0,
    event: 0,
    eventOneUrl: 0,
    failed: 0,
    lost4: 0,
    lost10: 0,
  };
  readonly #calls: Promise<unknown>[] = [];
  /** The small puts. The value of each is its index here, and its revision is 0 until known. */
  readonly #puts: { knownMs: number; revision: number }[] = [];
  readonly #finalChecks: ((endMs: number) => void)[] = [];
  #acknowledged = 0;
  #lockCount = 0;
  #isOver = false;

  constructor(cluster: DistantCluster) {
    this.#cluster = cluster;
  }

  /** Writes the watched key at a steady rate, without awaiting the responses. */
  writeSmall(client: KvorumClient): void {
    this.#every(CALL_INTERVAL_MS, async () => {
      const put = { knownMs: Infinity, revision: 0 };
      put.revision = (await client.put(SMALL_KEY, `${this.#puts.push(put) - 1}`)).revision;
      put.knownMs = Math.min(put.knownMs, this.#nowMs);
      this.#acknowledged = Math.max(this.#acknowledged, put.revision);
    });
  }

  /** Writes one value each second, without awaiting the responses. */
  writeLarge(client: KvorumClient, valueBytes: number): void {
    const value = new Uint8Array(valueBytes);
    this.#every(1_000, () => client.put("large", value));
  }

  /** Writes one value after the other. */
  writeBurst(client: KvorumClient, valueBytes: number): void {
    const value = new Uint8Array(valueBytes);
    this.#repeat(() => this.#measure(() => client.put("large", value)));
  }

  /** Puts values of 1 MB all at once. Their own waits are no fault. */
  upload(client: KvorumClient, count: number): void {
    const value = new Uint8Array(1_000_000);
    for (let i = 0; i < count; i++) this.#guard(client.put("large", value).catch(asOutage));
  }

  /** Reads with a short deadline. No read may be stale. */
  read(client: KvorumClient): void {
    let succeededMs = this.#nowMs;
    this.#repeat(async () => {
      await this.#cluster.sleep(CALL_INTERVAL_MS);
      const acknowledged = this.#acknowledged;
      const kv = await client.get(SMALL_KEY, { deadlineMs: SHORT_DEADLINE_MS }).catch(asOutage);
      this.#noteWait("read", succeededMs);
      if (kv instanceof KvorumError) return;
      assertGreaterOrEqual(kv?.modRevision ?? 0, acknowledged, "A read is stale");
      succeededMs = this.#nowMs;
    });
  }

  /** Holds a lock, for which `rival` waits. The two must never hold it together. */
  async hold(client: KvorumClient, ttlSeconds: 4 | 10, rival: KvorumClient): Promise<void> {
    const name = `lock${this.#lockCount++}`;
    const held = Promise.withResolvers<AbortSignal>();
    const keep = ({ signal }) => new Promise(() => held.resolve(signal));
    lock(client, name, { ttlSeconds }, keep).catch(held.reject);
    const signal = await held.promise;
    signal.onabort = () => this.#suffered[`lost${ttlSeconds}`]++;
    const check = () => assert(signal.aborted, "A lock has two holders");
    this.#guard(lock(rival, name, { ttlSeconds: 600 }, check).catch(asOutage));
  }

  /** Only watches. It must see each acknowledged put once, and in order. */
  async watch(client: KvorumClient, cell: "event" | "eventOneUrl" | null): Promise<void> {
    const watch = client.watch(SMALL_KEY);
    const seen = new Set<number>();
    let seenRevision = 0;
    let seenMs = Infinity;
    await watch.opened();
    this.#guard((async () => {
      for await (const { revision, events: [{ kv }] } of watch) {
        const index = Number(kv.text());
        assert(!seen.has(index), "A put is applied or delivered twice");
        assertEquals(kv.version, seen.add(index).size, "A watch skips an event");
        seenRevision = revision;
        const put = this.#puts[index];
        put.knownMs = Math.min(put.knownMs, this.#nowMs);
        if (cell !== null) this.#noteWait(cell, Math.min(put.knownMs, seenMs));
        seenMs = this.#nowMs;
      }
    })());
    this.#finalChecks.push((endMs) => {
      if (cell !== null) this.#noteWait(cell, seenMs, endMs);
      for (const [index, { knownMs, revision }] of this.#puts.entries()) {
        if (revision === 0 || seen.has(index)) continue;
        assert(revision > seenRevision, "An acknowledged put is lost");
        if (cell !== null) this.#noteWait(cell, knownMs);
      }
    });
  }

  /** Starts no further call, and waits for those in progress. */
  async finish(): Promise<Suffering> {
    this.#isOver = true;
    const endMs = this.#nowMs;
    await Promise.all(this.#calls);
    await this.#cluster.sleep(LAST_EVENTS_MS);
    for (const check of this.#finalChecks) check(endMs);
    return { ...this.#suffered };
  }

  get #nowMs(): number {
    return this.#cluster.world.nowMs;
  }

  #noteWait(cell: keyof Suffering, sinceMs: number, untilMs = this.#nowMs): void {
    this.#suffered[cell] = Math.max(this.#suffered[cell], Math.ceil(untilMs - sinceMs));
  }

  async #measure(call: () => Promise<unknown>): Promise<void> {
    const startMs = this.#nowMs;
    if (await call().catch(asOutage) instanceof KvorumError) this.#suffered.failed++;
    this.#noteWait("response", startMs);
  }

  #every(intervalMs: number, call: () => Promise<unknown>): void {
    this.#repeat(() => {
      this.#calls.push(this.#guard(this.#measure(call)));
      return this.#cluster.sleep(intervalMs);
    });
  }

  #repeat(step: () => Promise<void>): void {
    this.#calls.push(this.#guard((async () => {
      while (!this.#isOver) await step();
    })()));
  }

  #guard(work: Promise<unknown>): Promise<unknown> {
    return work.catch((error) => this.#cluster.verdict.report("clients", `${error.stack}`));
  }
}

function asOutage(error: unknown): KvorumError {
  if (error instanceof KvorumError) return error;
  throw error;
}
