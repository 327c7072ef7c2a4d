/** Removes the next job for `dequeue`, whether it is stored as an item or as a record. */
import { assert } from "../../base/assert.ts";
import type { KvorumClient } from "../../client/client.ts";
import { failedWith } from "../../client/errors.ts";
import type { KeyRange } from "../../client/kv/key_range.ts";
import type { KeyValue } from "../../client/kv/key_value.ts";
import type { DeleteResult, RangeResult } from "../../client/kv/results.ts";
import { compare, op, type Operation } from "../../client/kv/txn.ts";
import { isTooLarge } from "../../client/recipes/server_errors.ts";
import type { JobKeys, KeyInterval, StoredJob } from "./layout/keys.ts";
import { CHOICES_MAX, firstChoice } from "./layout/choices.ts";
import { nested } from "../../client/kv/nested_txn.ts";
import { HEAD_SIZE, priorityOf } from "./layout/queue_items.ts";
import { cancelOps } from "./producer/changes.ts";

/** A removed job, or else the ranges that had none at `revision`. */
export type Taken =
  | { readonly item: KeyValue }
  | { readonly item: null; readonly revision: number; readonly ranges: readonly KeyRange[] };

/** The first items and the first ready record, at one revision. */
interface Heads {
  readonly revision: number;
  readonly items: RangeResult;
  /** Where `record` was looked for. Null if the consumer has access only to the items. */
  readonly ready: KeyInterval | null;
  readonly record: KeyValue | undefined;
}

const HEAD = { limit: HEAD_SIZE, keysOnly: true };

/** @param closing Prevents a claim, which a Worker's client could still send after `close`. */
export async function takeNext(
  client: KvorumClient,
  keys: JobKeys,
  signal: AbortSignal,
  closing?: AbortSignal,
): Promise<Taken> {
  let heads = await readHeads(client, keys, keys.ready, signal);
  for (let depth = 1, depthMax = CHOICES_MAX;;) {
    const { revision, ready, record } = heads;
    const [job] = keys.jobsIn(keys.retry, record === undefined ? [] : [record]);
    if (record !== undefined && !isDeliverable(job)) {
      heads = await readHeads(client, keys, { ...keys.ready, from: `${record.name}\0` }, signal);
      continue;
    }
    const items = await keys.items.first(client, heads.items, true, signal);
    if (items.length === 0 && job === undefined) {
      return { item: null, revision, ranges: [keys.items.range, ...ready ? [keys.ready] : []] };
    }
    signal.throwIfAborted();
    closing?.throwIfAborted();
    const earlier = items.filter((item) => job === undefined || isBefore(item, job));
    const removal = earlier.length === 0
      ? removeJobOp(keys, job)
      : removeItemOp(earlier.slice(0, depth).map(({ kv }) => kv));
    try {
      // Safety: no signal. Cancelling a claim in flight would lose its item.
      const claim = await client.txn().do(removal, ...headOps(keys, ready)).commit();
      assert(claim.succeeded, "A transaction without conditions succeeds");
      const [item, ...pages] = claim.results;
      if (item !== null) return { item };
      heads = headsOf(claim.revision, ready, pages);
    } catch (error) {
      if (earlier.length === 0 && failedWith(error, "permission denied")) {
        // This consumer may read the records, but remove only the items.
        heads = await readHeads(client, keys, null, signal);
      } else if (isTooLarge(error) && depth > 1) depthMax = 1;
      else throw error;
    }
    depth = depthMax;
  }
}

async function readHeads(
  client: KvorumClient,
  keys: JobKeys,
  ready: KeyInterval | null,
  signal: AbortSignal,
): Promise<Heads> {
  try {
    const { revision, results } = await client.txn().do(...headOps(keys, ready)).commit({ signal });
    return headsOf(revision, ready, results as RangeResult[]);
  } catch (error) {
    // A consumer of plain items needs no access to `__NAME/`.
    if (ready === null || !failedWith(error, "permission denied")) throw error;
    return await readHeads(client, keys, null, signal);
  }
}

function headOps(keys: JobKeys, ready: KeyInterval | null): Operation<RangeResult>[] {
  return [op.range(keys.items.range, HEAD), ...ready ? [op.range(ready, { limit: 1 })] : []];
}

function headsOf(revision: number, ready: KeyInterval | null, pages: RangeResult[]): Heads {
  return { revision, ready, items: pages[0], record: pages.at(1)?.kvs.at(0) };
}

/** Only a worker can wait for a job's predecessor, or finish the copy of its value. */
function isDeliverable(job: StoredJob | undefined): boolean {
  return job !== undefined && job.record.after === undefined && job.record.source === undefined;
}

function isBefore(item: Pick<StoredJob, "id" | "kv">, job: StoredJob): boolean {
  const lead = priorityOf(job.id) - priorityOf(item.id);
  return lead === 0 ? item.kv.modRevision < job.kv.modRevision : lead > 0;
}

/** Removes the first of these items that is still there. Its result is null if none is. */
function removeItemOp(items: readonly KeyValue[]): Operation<KeyValue | null> {
  const choice = firstChoice(items.map(({ key, modRevision }) => ({
    conditions: [compare.modRevision(key, "==", modRevision)],
    operations: [op.delete(key, { previous: true })],
  })));
  return {
    wire: choice.wire,
    toResult(response) {
      const chosen = choice.toResult(response);
      return chosen && (chosen.results[0] as DeleteResult).previous[0];
    },
  };
}

/** Removes a job with its value and its `jobId`. Its result is null if the record has changed. */
function removeJobOp(keys: JobKeys, job: StoredJob): Operation<KeyValue | null> {
  const removal = nested(
    [compare.modRevision(job.kv.key, "==", job.kv.modRevision)],
    [op.range(keys.dataOf(job.id)), ...cancelOps(keys, { ...job, place: "retry" })],
  );
  return {
    wire: removal.wire,
    toResult(response) {
      const { succeeded, results: [parts] } = removal.toResult(response);
      return succeeded ? keys.itemOf(job.id, job.record, (parts as RangeResult).kvs) : null;
    },
  };
}
