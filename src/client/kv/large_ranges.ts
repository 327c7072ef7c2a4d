/** Reads and deletes of ranges that may exceed a server's limit for one request. */
import { equalBytes, keyAfter } from "../../base/bytes.ts";
import { KV } from "../../proto/kv.ts";
import { checkCallOptions, waitOf } from "../calls/arguments.ts";
import { boundWait } from "../calls/host_transaction.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { failedWith, isTooMuchData } from "../errors.ts";
import { type KeyRange, toExactInterval, toInterval } from "./key_range.ts";
import type { KeyValue } from "./key_value.ts";
import { PAGE_SIZE } from "../limits.ts";
import { isInKeyOrder, type RangeOptions, rangeRequest } from "./operation.ts";
import { PagePace } from "./page_pace.ts";
import { type DeleteResult, type RangeResult, toRangeResult } from "./results.ts";
import { asWholeWrite } from "../calls/whole_write.ts";

/** The keys in one delete: few enough that it does not delay other clients noticeably. */
const PART_KEYS_MAX = 10_000;
/** A delete that is too large is retried with this many times fewer keys. */
const SHRINK_FACTOR = 4;
const ZERO = /* @__PURE__ */ Uint8Array.of(0);

/**
 * Deletes a range of any size, in as many requests as it needs. It is not atomic: other clients see
 * the keys disappear in key order, and keys that they write behind that point remain. If it fails,
 * call it again. `deadlineMs` applies to each request.
 *
 * @returns the number of deleted keys
 *
 * @example
 * ```ts
 * import { deleteAll } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await cluster.client.put("logs/1", "started");
 * console.log(await deleteAll(cluster.client, { prefix: "logs/" })); // 1
 * ```
 */
export async function deleteAll(
  client: KvorumClient,
  range: KeyRange,
  options: WaitOptions = {},
): Promise<number> {
  options = checkCallOptions(options, {});
  let count = 0;
  const wait = boundWait(client, waitOf(options));
  const deleteParts = async () => {
    for await (const { deleted } of deleteInParts(client, range, wait)) count += deleted;
  };
  await asWholeWrite(client, deleteParts());
  return count;
}

/** Implements {@linkcode deleteAll}, and yields the result of each request. */
export async function* deleteInParts(
  client: KvorumClient,
  range: KeyRange,
  wait: WaitOptions,
  previous = false,
): AsyncGenerator<DeleteResult> {
  const { key, rangeEnd } = toExactInterval(range);
  if (rangeEnd.length === 0) return yield await client.delete(range, { ...wait, previous });
  const pace = new PagePace(client.clock);
  for (let from = key, limit = PART_KEYS_MAX;;) {
    const rest = spanOf(from, rangeEnd);
    let page: RangeResult;
    try {
      page = await pace.read(
        rangeRequest(rest, { limit, keysOnly: true }),
        (request) => client.call(KV.Range, () => request, toRangeResult, wait),
      );
    } catch (error) {
      if (!isTooMuchData(error) || limit === 1) throw error;
      limit = Math.ceil(limit / SHRINK_FACTOR);
      continue;
    }
    const { kvs, more } = page;
    const part = more ? { from, to: after(kvs) } : rest;
    try {
      yield await client.delete(part, { ...wait, previous });
    } catch (error) {
      const isTooLarge = failedWith(error, "delete too large") ||
        failedWith(error, "read too large");
      if (!isTooLarge || limit === 1) throw error;
      limit = Math.max(1, Math.floor(kvs.length / SHRINK_FACTOR));
      continue;
    }
    if (!more) return;
    from = after(kvs);
    limit = Math.min(PART_KEYS_MAX, 2 * limit);
  }
}

/**
 * Like {@linkcode KvorumClient.range}, but the result is never cut short: if a range in key order
 * exceeds the server's byte limit, it is read in pages at one revision.
 *
 * @param keep Selects the keys of the result, so that the others need no memory.
 */
export async function wholeRange(
  client: KvorumClient,
  range: KeyRange,
  options: RangeOptions & WaitOptions = {},
  keep: (kv: KeyValue) => boolean = () => true,
): Promise<RangeResult> {
  let page = await client.range(range, options).catch((error) => {
    const isLimited = !!options.limit && options.limit < Infinity;
    if (!isTooMuchData(error) || isLimited || !isInKeyOrder(options)) throw error;
    return client.range(range, { ...options, ...waitOf(options), limit: PAGE_SIZE });
  });
  const { revision, count } = page;
  const kvs = page.kvs.filter(keep);
  for (let left = options.limit || Infinity; page.more && (left -= page.kvs.length) > 0;) {
    page = await client.range(spanOf(after(page.kvs), toInterval(range).rangeEnd), {
      ...options,
      ...waitOf(options),
      revision: options.revision || revision,
      limit: Math.min(left, 2 * page.kvs.length),
    });
    for (const kv of page.kvs) if (keep(kv)) kvs.push(kv);
  }
  return { revision, count, more: page.more, kvs };
}

/** The first key after a page. */
function after(kvs: readonly KeyValue[]): Uint8Array {
  return keyAfter(kvs[kvs.length - 1].key);
}

function spanOf(from: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  return equalBytes(rangeEnd, ZERO) ? { from } : { from, to: rangeEnd };
}
