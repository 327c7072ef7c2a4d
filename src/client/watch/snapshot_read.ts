/** Reads the keys that a new watch continues from. */
import { isFromKey, keyAfter } from "../../base/bytes.ts";
import { create } from "../../proto/codec.ts";
import { KV } from "../../proto/kv.ts";
import { WATCH, WatchCreateRequest, type WatchResponse } from "../../proto/watch.ts";
import { linkSignals, NO_REASON } from "../calls/signals.ts";
import type { KvorumClient } from "../client.ts";
import { isOutage, KvorumError } from "../errors.ts";
import { type KeyRange, toInterval } from "../kv/key_range.ts";
import type { KeyValue } from "../kv/key_value.ts";
import { rangeRequest } from "../kv/operation.ts";
import { RangePages } from "../kv/range_pages.ts";
import { toRangeResult } from "../kv/results.ts";
import { PAGE_SIZE, RESPONSE_TIMEOUT_MS } from "../limits.ts";
import type { ClientStream } from "../transport/transport.ts";
import type { Watch } from "./watch.ts";
import { reportsFailovers } from "./watch_history.ts";

/** A page has at least one value. The largest takes this long at 0.8 Mbit/s. */
const LARGE_VALUE_MS = 16_000;
/** How often a new view checks that its lagging read replica is still online. */
const PROBE_INTERVAL_MS = 1_000;

/** The status of each client whose last view was served by a read replica. */
const servedByCopy = /* @__PURE__ */ new WeakSet<object>();

/** Keys at one revision. */
interface Snapshot {
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
}

/** The first page of a range. */
interface FirstPage extends Snapshot {
  readonly isWhole: boolean;
}

/**
 * Reads all keys of a range, at a revision after which `watch` reports every change.
 * @param timeoutMs The timeout of each request. A page gets extra time for a large value.
 */
export async function readSnapshot(
  client: KvorumClient,
  watch: Watch,
  range: KeyRange,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<Snapshot> {
  // A late page is probably large, and a retry no faster.
  const paging = { signal, deadlineMs: timeoutMs + LARGE_VALUE_MS };
  const first = await firstPageBeside(client, watch, range, signal, timeoutMs);
  if (first === null) {
    const start = await startOf(client, watch, range, signal, timeoutMs);
    const kvs = await Array.fromAsync(client.entries(range, { ...paging, ...start }));
    return { revision: start.revision, kvs };
  }
  const { revision, kvs, isWhole } = first;
  if (isWhole) return first;
  const rest = { from: keyAfter(kvs.at(-1)!.key), ...endOf(range) };
  return {
    revision,
    kvs: kvs.concat(await Array.fromAsync(client.entries(rest, { ...paging, revision }))),
  };
}

/** The end of a range of several keys. A single zero byte means that it has none. */
function endOf(range: KeyRange): { readonly to?: Uint8Array } {
  const { rangeEnd } = toInterval(range);
  return isFromKey(rangeEnd) ? {} : { to: rangeEnd };
}

/**
 * Sends the first page together with the watch's request, so that a small range loads in one round
 * trip.
 * @returns null if the watch does not continue from that page, or if a read replica serves it
 */
async function firstPageBeside(
  client: KvorumClient,
  watch: Watch,
  range: KeyRange,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<FirstPage | null> {
  // A read replica would forward this read, although it has the keys.
  if (servedByCopy.has(client.status)) return null;
  const reading = linkSignals(signal);
  const page = readFirstPage(client, range, reading.signal, timeoutMs + LARGE_VALUE_MS);
  // deno-lint-ignore kvorum/no-silent-catch -- its failure matters only if it is awaited below
  page.catch(() => {});
  try {
    const watchedAfter = await openedBeforeDeadline(client, watch, timeoutMs) - 1;
    // Safety: a watch that was retried may have reached the successor of the page's cluster.
    if (watch.source?.isCopy || watch.wasRetried) return null;
    // Safety: another instance may have served the page, before a failover that the watch is past.
    if (client.host.hasFewStreams && reportsFailovers(watch.source?.members ?? [])) return null;
    const first = await page;
    // Safety: the watch does not report a write between an older page and its own start.
    return first.revision >= watchedAfter ? first : null;
  } finally {
    reading.abort(NO_REASON);
    reading.release();
  }
}

async function readFirstPage(
  client: KvorumClient,
  range: KeyRange,
  signal: AbortSignal,
  deadlineMs: number,
): Promise<FirstPage> {
  let revision = 0;
  const pages = new RangePages(rangeRequest(range), PAGE_SIZE, 0, client);
  const { kvs, next } = await pages.read(async (request) => {
    const page = await client.call(KV.Range, () => request, toRangeResult, { signal, deadlineMs });
    revision = page.revision;
    return page;
  });
  return { revision, kvs, isWhole: next === "never" };
}

/** Chooses the revision of a snapshot: the newest, or that of a read replica that is cut off. */
async function startOf(
  client: KvorumClient,
  watch: Watch,
  range: KeyRange,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<{ revision: number; serializable: boolean }> {
  const watchedAfter = await openedBeforeDeadline(client, watch, timeoutMs) - 1;
  const { isCopy = false, isStale = false, isLagging = false } = watch.source ?? {};
  if (isCopy) servedByCopy.add(client.status);
  else servedByCopy.delete(client.status);
  const read = async (serializable: boolean, deadlineMs: number, ended = signal) => {
    const options = { signal: ended, deadlineMs, serializable, countOnly: true };
    const { revision } = await client.range(range, options);
    return { revision: Math.max(revision, watchedAfter), serializable: isCopy };
  };
  try {
    if (isLagging) {
      return await whileOnline(client, range, signal, (ended) => read(false, timeoutMs, ended));
    }
    const deadlineMs = Math.min(timeoutMs, isCopy ? RESPONSE_TIMEOUT_MS : Infinity);
    if (!isStale) return await read(false, deadlineMs);
  } catch (error) {
    // The read replica had not yet noticed that the cluster is unreachable.
    if (!isCopy || !isOutage(error)) throw error;
  }
  // Safety: the watch's revision may be older than `maxAgeMs`. The replica forwards this read then.
  return await read(true, timeoutMs);
}

/**
 * Runs a read through a lagging replica, and aborts it if the replica loses its feed. A new watch
 * reports that loss at once. A timeout could not tell it from a response that waits behind the
 * backlog.
 */
async function whileOnline<T>(
  client: KvorumClient,
  range: KeyRange,
  signal: AbortSignal,
  read: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const reading = linkSignals(signal);
  const createRequest = create(WatchCreateRequest, { ...toInterval(range), wantsHistory: {} });
  let probe: ClientStream<WatchResponse> | undefined;
  const timer = client.clock.every(PROBE_INTERVAL_MS, async () => {
    if (probe !== undefined) return;
    try {
      probe = client.transport.open(WATCH.Watch, { createRequest });
      const isStale = (await probe.next())?.history?.isStale;
      if (isStale) reading.abort(new KvorumError("UNAVAILABLE", "the read replica is offline"));
    } catch (error) {
      // A replica's server refuses watches while it is offline.
      reading.abort(error);
    }
    probe?.cancel();
    probe = undefined;
  });
  try {
    return await read(reading.signal);
  } finally {
    timer.stop();
    probe?.cancel();
    reading.release();
  }
}

/** Waits for a watch to open, for as long as a call may take. Returns its first revision. */
export function openedBeforeDeadline(
  client: KvorumClient,
  watch: Watch,
  deadlineMs: number = client.deadlineMs,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const timer = client.clock.after(deadlineMs, () => {
      const message = `no response before the deadline: ${client.status.reason}`;
      reject(new KvorumError("DEADLINE_EXCEEDED", message));
    });
    watch.opened().then(resolve, reject).finally(() => timer.stop());
  });
}
