/**
 * Finds job queues by the keys that only a queue writes, because a queue is registered nowhere. A
 * name that ends in a long number is not enough: timestamps and generated IDs look like that too.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import type { KeyValue, KvorumClient } from "../../client/mod.ts";
import { keyAfter } from "../../extras/jobs/layout/queue_items.ts";
import { countKeys, readKeys } from "../keys/key_listing.ts";
import { clip, endOfPrefix, INTERNAL_KEYS, type Span } from "../session/permitted_ranges.ts";

/** The keys of a job that is delayed, active or dead. See `jobs/layout/keys.ts` in the client. */
const RECORD = /^__([^]+?)\/(?:\.(?:active|data|dead|retry)|taken)\/[\d./]{19}/;
/** The key of a waiting job: the time of its `enqueue` in milliseconds, and ten more digits. */
const TIMED_ITEM = /^([^]+)\/(\d{13})\d{10}$/;
/** The key of a waiting job with a priority. Its producer also writes `__NAME/PRIORITY`. */
const NUMBERED_ITEM = /^(([^]+)\/\d{5})\/\d{16}$/;
/** No job is older than Kvorum, or much ahead of this clock. */
const ENQUEUED_AT_MS_MIN = Date.UTC(2025, 0);
const CLOCK_SKEW_MS_MAX = 7 * 86_400_000;
const PAGE_KEYS = 500;
/** The most requests of each of the two scans. */
const PAGES_MAX = 40;
/** Each check for a priority's key costs a request. */
const MARKERS_MAX = 200;
const SLASH = 0x2f;

/**
 * Returns the names of the queues that have jobs, as far as a bounded scan finds them. Queues that
 * have only waiting jobs can be missed inside a folder with many other keys.
 */
export async function findQueues(
  client: KvorumClient,
  readable: readonly Span[],
): Promise<string[]> {
  const scans = [clip(readable, INTERNAL_KEYS), readable];
  const kvs = (await Promise.all(scans.map((spans) => scan(client, spans)))).flat();
  const names = new Set<string>();
  /** The queue of each key that would confirm it. */
  const markers = new Map<string, string>();
  for (const kv of kvs) {
    const queue = RECORD.exec(kv.name)?.[1] ?? queueOfTimedItem(kv);
    const numbered = NUMBERED_ITEM.exec(kv.name);
    if (queue !== undefined) names.add(queue);
    else if (numbered !== null) markers.set(`__${numbered[1]}`, numbered[2]);
  }
  await Promise.all(
    [...markers].slice(0, MARKERS_MAX).map(async ([marker, queue]) => {
      const bounds = { from: encodeUtf8(marker), to: encodeUtf8(`${marker}\0`) };
      if (await countKeys(client, clip(readable, bounds)) > 0) names.add(queue);
    }),
  );
  return [...names].sort();
}

/**
 * Returns the queue's name if the key is a waiting job without a priority. Presence and read-write
 * locks use keys of the same shape, but a job's key has no lease and is written only once.
 */
function queueOfTimedItem({ name, version, lease }: KeyValue): string | undefined {
  const [, queue, time] = TIMED_ITEM.exec(name) ?? [];
  const atMs = Number(time);
  const isPlausible = atMs >= ENQUEUED_AT_MS_MIN && atMs <= Date.now() + CLOCK_SKEW_MS_MAX;
  return version === 1 && lease === 0n && isPlausible ? queue : undefined;
}

/** Reads a sample of the keys of each folder. */
async function scan(client: KvorumClient, spans: readonly Span[]): Promise<KeyValue[]> {
  const found: KeyValue[] = [];
  let cursor: Uint8Array | undefined = EMPTY_BYTES;
  for (let page = 0; page < PAGES_MAX && cursor !== undefined; page++) {
    const kvs = await readKeys(client, spans, cursor, PAGE_KEYS);
    found.push(...kvs);
    if (kvs.length < PAGE_KEYS) break;
    // Skip the rest of the deepest folder that holds this whole page.
    const [first, last] = [kvs[0].key, kvs[kvs.length - 1]];
    const shared = last.key.subarray(0, last.key.findIndex((byte, i) => byte !== first[i]));
    const folder = shared.subarray(0, shared.lastIndexOf(SLASH) + 1);
    cursor = folder.length === 0 ? keyAfter(last) : endOfPrefix(folder);
  }
  return found;
}
