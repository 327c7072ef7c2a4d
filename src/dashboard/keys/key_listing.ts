/** Lists and searches keys page by page, without values, inside the ranges that a user may read. */
import { decodeUtf8 } from "../../base/utf8.ts";
import { childrenOf, type FolderChild } from "../../client/browse/list_folder.ts";
import { keyAfter } from "../../extras/jobs/layout/queue_items.ts";
import type { KeyValue, KvorumClient } from "../../client/mod.ts";
import { clip, endOfPrefix, type Span } from "../session/permitted_ranges.ts";
import { keyToText } from "../../base/key_text.ts";

/** The rows of one page of a folder, and the matches of one page of a search. */
const PAGE_ROWS = 50;
/** A scan sizes its requests for about this many bytes, far below a paged store's limit. */
const SCAN_BYTES = 1_048_576;
const SCAN_KEYS_MAX = 5_000;
/** The first request of a scan with values, whose sizes are unknown. */
const SCAN_FIRST_VALUES = 8;
/** The factor by which a request grows at most, and shrinks after the store has rejected it. */
const SCAN_FACTOR = 4;

/** The connected member serves these reads from its own state, also without a quorum. */
export const LOCAL = { serializable: true } as const;

/** A key, or a folder: the keys that share `key` as a prefix, up to and including a separator. */
export interface Row {
  readonly key: Uint8Array;
  /** The number of keys in a folder; null for a key. */
  readonly count: number | null;
}

/** One page of a folder. */
export interface FolderPage {
  readonly rows: readonly Row[];
  /** Where the next page starts, or null on the last one. */
  readonly next: Uint8Array | null;
}

/** Counts the keys in some spans. */
export async function countKeys(client: KvorumClient, spans: readonly Span[]): Promise<number> {
  const reads = spans.map((span) => client.range(span, { ...LOCAL, countOnly: true }));
  return (await Promise.all(reads)).reduce((sum, { count }) => sum + count, 0);
}

/** Options of {@linkcode scanKeys}. */
export interface ScanOptions {
  readonly withValues?: boolean;
  /** The most keys to read. */
  readonly limit?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Yields the keys of some spans, one response at a time. Unlike `entries`, it reads each at the
 * newest revision, so a compaction cannot end a long scan.
 */
export async function* scanKeys(
  client: KvorumClient,
  spans: readonly Span[],
  { withValues = false, limit: left = Infinity, signal }: ScanOptions = {},
): AsyncGenerator<readonly KeyValue[]> {
  let size = withValues ? SCAN_FIRST_VALUES : SCAN_KEYS_MAX;
  for (let span of spans) {
    while (left > 0) {
      const limit = Math.min(size, left);
      const options = { ...LOCAL, keysOnly: !withValues, limit, signal };
      const { kvs, more } = await client.range(span, options);
      if (kvs.length > 0) yield kvs;
      left -= kvs.length;
      if (!more) break;
      span = { ...span, from: keyAfter(kvs[kvs.length - 1]) };
      const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      size = Math.min(
        SCAN_KEYS_MAX,
        Math.ceil(kvs.length * Math.min(SCAN_FACTOR, SCAN_BYTES / bytes)),
      );
    }
  }
}

/** Reads up to `limit` keys at or after `from`. Fewer than `limit` means that there are no more. */
export async function readKeys(
  client: KvorumClient,
  spans: readonly Span[],
  from: Uint8Array,
  limit: number,
): Promise<KeyValue[]> {
  const kvs: KeyValue[] = [];
  for await (const page of scanKeys(client, clip(spans, { from }), { limit })) kvs.push(...page);
  return kvs;
}

/**
 * Lists the keys and folders directly under `prefix`, from the key `from` on. It skips over each
 * folder, so its cost depends on the rows of the page and not on the keys inside them.
 * @param spans The readable keys under `prefix`.
 */
export async function folderPage(
  client: KvorumClient,
  spans: readonly Span[],
  prefix: Uint8Array,
  separator: Uint8Array,
  from: Uint8Array = prefix,
): Promise<FolderPage> {
  const found: FolderChild[] = [];
  const read = (cursor: Uint8Array, limit: number) => readKeys(client, spans, cursor, limit);
  for await (const child of childrenOf(prefix, separator, from, read)) {
    if (found.push(child) > PAGE_ROWS) break;
  }
  const rows = found.slice(0, PAGE_ROWS).map(async ({ key, isFolder }) => ({
    key,
    count: isFolder
      ? await countKeys(client, clip(spans, { from: key, to: endOfPrefix(key) }))
      : null,
  }));
  return { rows: await Promise.all(rows), next: found[PAGE_ROWS]?.key ?? null };
}

/** What a search looks for. */
export interface Search {
  readonly text: string;
  readonly inValues: boolean;
}

/** The progress of a search. */
export interface SearchProgress {
  readonly matches: readonly Uint8Array[];
  readonly scanned: number;
  /** Where to continue, or null once all keys have been scanned. */
  readonly next: Uint8Array | null;
  /** Whether the page is full, and `next` is another match. */
  readonly isFull: boolean;
}

/** Returns a test of whether a key or its value contains the text, ignoring case. */
export function matcherOf(
  { text, inValues }: Search,
): (kv: Pick<KeyValue, "key" | "value">) => boolean {
  const needle = text.toLowerCase();
  const nameOf = needle.includes("\\") ? keyToText : decodeUtf8;
  return ({ key, value }) =>
    nameOf(key).toLowerCase().includes(needle) ||
    inValues && decodeUtf8(value).toLowerCase().includes(needle);
}

/**
 * Continues a search until a page is full. The server has no index for substrings, so this yields
 * its progress after each request, and can be stopped and continued at any point.
 */
export async function* searchKeys(
  client: KvorumClient,
  spans: readonly Span[],
  search: Search,
  { matches, scanned, next: from }: Omit<SearchProgress, "isFull">,
  signal?: AbortSignal,
): AsyncGenerator<SearchProgress> {
  const isMatch = matcherOf(search);
  const rest = from === null ? [] : clip(spans, { from });
  for await (const kvs of scanKeys(client, rest, { withValues: search.inValues, signal })) {
    for (const kv of kvs) {
      if (isMatch(kv)) {
        // A copy, because the key is a view of the whole response.
        const key = kv.key.slice();
        if (matches.length === PAGE_ROWS) {
          return yield { matches, scanned, next: key, isFull: true };
        }
        matches = [...matches, key];
      }
      scanned++;
    }
    yield { matches, scanned, next: keyAfter(kvs[kvs.length - 1]), isFull: false };
  }
  yield { matches, scanned, next: null, isFull: false };
}
