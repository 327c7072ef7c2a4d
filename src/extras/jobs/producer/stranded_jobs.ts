/**
 * Stranded jobs. In the first layout, every key below `name/` is a job, also one from a plain
 * `put`. Workers run only items, and cannot tell such a job from unrelated data. They report these
 * keys, and `adopt` turns them into jobs.
 */
import { assert } from "../../../base/assert.ts";
import { prefixEnd } from "../../../base/bytes.ts";
import { checkCallOptions, waitOf } from "../../../client/calls/arguments.ts";
import { boundWait } from "../../../client/calls/host_transaction.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import { type Data, toBytes } from "../../../client/data.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { compare, op } from "../../../client/kv/txn.ts";
import { newJob, storeOp, withId } from "./direct_jobs.ts";
import type { JobKeys } from "../layout/keys.ts";
import { isEtcdItemId, keyAfter } from "../layout/queue_items.ts";

/** Ends the key of an item of this queue, or of a queue with a longer name. */
const ITEM_SUFFIX = /(?:^|\/)(?:\d{19}|\d{23}|\d{5}\/\d{16})$/;
/** A worker's search reads this many keys per interval and request, in at most so many requests. */
const SEARCH_PAGE_SIZE = 32;
const SEARCH_REQUESTS_MAX = 32;

/** Options of {@linkcode ItemQueue.adopt}. */
export interface AdoptOptions extends WaitOptions {
  /**
   * Selects the keys that are jobs. Others stay as they are.
   *
   * @default {all}
   */
  readonly filter?: (kv: KeyValue) => boolean;
}

/** The key after `name/` that a stranded key has, or had before it moved to `taken/`. */
function nameOf(keys: JobKeys, kv: KeyValue): string {
  return keys.taken.itemIdOf(kv) ?? keys.items.idOf(kv);
}

/** Whether a key is an item of this queue, or may be one of a queue with a longer name. */
function isItem(keys: JobKeys, kv: KeyValue): boolean {
  const id = keys.items.idOf(kv);
  const isIgnored = keys.taken.itemIdOf(kv) === null && isEtcdItemId(id) && !keys.items.accepts(id);
  return !isIgnored && ITEM_SUFFIX.test(nameOf(keys, kv));
}

/** Reads a key that is no item. Null if it is leased, like a lock's, or a worker is running it. */
async function readIfStranded(
  client: KvorumClient,
  keys: JobKeys,
  found: KeyValue,
  options: WaitOptions,
): Promise<KeyValue | null> {
  const { succeeded, results: [kv] } = await client.txn()
    .when(compare.lease(found.key, "==", 0n), keys.taken.isUnheld(nameOf(keys, found)))
    .do(op.get(found.key))
    .commit(options);
  return succeeded ? kv ?? null : null;
}

/**
 * Searches for a stranded key that was created after a revision. The cost does not depend on the
 * backlog, so a key that sorts among the items is found only when those before it have run.
 */
export async function findStranded(
  client: KvorumClient,
  keys: JobKeys,
  afterRevision: number,
  options: WaitOptions,
): Promise<{ kv: KeyValue | null; revision: number }> {
  const { prefix, range } = keys.items;
  let intervals: { from: Data; to: Data }[] = [
    { from: keys.taken.prefix, to: prefixEnd(toBytes(keys.taken.prefix)) },
    { from: prefix, to: range.from },
    range,
    { from: range.to, to: prefixEnd(toBytes(prefix)) },
  ];
  let revision = 0;
  for (let requests = 0; intervals.length > 0 && requests < SEARCH_REQUESTS_MAX; requests++) {
    const reads = intervals.map((each) =>
      op.range(each, { keysOnly: true, limit: SEARCH_PAGE_SIZE })
    );
    const read = await client.txn().do(...reads).commit(options);
    assert(read.succeeded, "A transaction without conditions succeeds");
    revision ||= read.revision;
    for (const found of read.results.flatMap(({ kvs }) => kvs)) {
      if (found.createRevision <= afterRevision || isItem(keys, found)) continue;
      const kv = await readIfStranded(client, keys, found, options);
      if (kv !== null) return { kv, revision: read.revision };
      if (++requests >= SEARCH_REQUESTS_MAX) return { kv: null, revision };
    }
    intervals = intervals.flatMap(({ to }, i) => {
      const { kvs, more } = read.results[i];
      const isBacklog = keys.items.among(kvs).length === kvs.length;
      return more && !isBacklog ? [{ from: keyAfter(kvs[kvs.length - 1]), to }] : [];
    });
  }
  return { kv: null, revision };
}

/** Turns stranded keys into jobs, in the order in which they were written. Returns their number. */
export async function adoptStranded(
  client: KvorumClient,
  keys: JobKeys,
  options: AdoptOptions,
): Promise<number> {
  options = checkCallOptions(options, { filter: "any" });
  const { filter = () => true } = options;
  const wait = boundWait(client, waitOf(options));
  let adopted = 0;
  for (const prefix of [keys.taken.prefix, keys.items.prefix]) {
    const found: KeyValue[] = [];
    for await (const kv of client.entries({ prefix }, { ...wait, keysOnly: true })) {
      if (!isItem(keys, kv)) found.push(kv);
    }
    for (const each of found.sort((a, b) => a.modRevision - b.modRevision)) {
      const kv = await readIfStranded(client, keys, each, wait);
      if (kv === null || !filter(kv)) continue;
      const name = nameOf(keys, kv);
      const { succeeded } = await client.txn()
        .when(compare.modRevision(kv.key, "==", kv.modRevision), keys.taken.isUnheld(name))
        .do(
          op.delete(kv.key),
          storeOp(keys, withId(client, newJob(kv.value, null, null, { name }))),
        )
        .commit(wait);
      if (succeeded) adopted++;
    }
  }
  return adopted;
}
