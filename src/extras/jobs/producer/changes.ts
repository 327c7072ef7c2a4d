/**
 * Cancels, reschedules and replaces one job. Each finds the job, and then changes it in a
 * transaction that fails if a worker has claimed or moved it meanwhile; it then starts over.
 */
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { compare, type Comparison, op, type Operation } from "../../../client/kv/txn.ts";
import { asLastAttempt, itemIdOf, type JobKeys, type JobRecord } from "../layout/keys.ts";
import {
  despiteCompaction,
  findJob,
  type FoundJob,
  itemOf,
  type JobRef,
} from "../layout/lookup.ts";
import { traceOf } from "../layout/traces.ts";
import { nested } from "../../../client/kv/nested_txn.ts";

/** A job and where it is stored. */
export type PlacedJob = Pick<FoundJob, "id" | "kv" | "record" | "place">;

/** Holds while a job is where it was found, and no further worker has claimed it. */
export function isUnclaimed(keys: JobKeys, { id, kv, place }: PlacedJob): Comparison[] {
  // Every other claim deletes or rewrites `kv`.
  const isUnchanged = compare.modRevision(kv.key, "==", kv.modRevision);
  if (place !== "item") return [isUnchanged];
  // A large item stays in place until its worker has copied it.
  return [
    isUnchanged,
    compare.missing(keys.active + id),
    keys.taken.isUnheld(itemIdOf(id)),
  ];
}

/** Deletes a job that is not running, but not the key of its `jobId`. */
function deleteOps(keys: JobKeys, job: PlacedJob): Operation<unknown>[] {
  const { id, record, place } = job;
  if (place === "item") return unlinkOps(keys, job);
  const records = place === "dead" ? keys.deleteDeadOps(id, record) : unlinkOps(keys, job);
  return [...records, op.delete(keys.dataOf(id))];
}

/** Deletes a job that is not running, and gives up its `jobId`. */
export function cancelOps(keys: JobKeys, job: PlacedJob): Operation<unknown>[] {
  const { id, record: { jobId, after } } = job;
  const freeOps = keys.freeJobIdOps(id, job.record);
  if (jobId === undefined || after === undefined) return [...deleteOps(keys, job), ...freeOps];
  // The ID returns to a predecessor that is still running, so that no job starts beside it.
  const idKey = keys.ids + jobId;
  const returns = [compare.value(idKey, "==", id), compare.exists(keys.claims + after)];
  return [...deleteOps(keys, job), nested(returns, [op.put(idKey, after)], freeOps)];
}

/** Takes a job out of its place, and its value out of the queue if that is still there. */
function unlinkOps(keys: JobKeys, job: PlacedJob): Operation<unknown>[] {
  const trace = op.delete(keys.traceOf(keys.items.prefix + itemIdOf(job.id)));
  const others = job.place === "item" ? [trace] : keys.deleteSourceOps(job.id, job.record);
  return [op.delete(job.kv.key), ...others];
}

/**
 * Removes a waiting or delayed job, or ends the retries of a running one.
 * @returns whether it has removed the job
 */
export function cancelJob(
  client: KvorumClient,
  keys: JobKeys,
  ref: JobRef,
  options: WaitOptions,
): Promise<boolean> {
  return despiteCompaction(async () => {
    for (;;) {
      const job = await findJob(client, keys, ref, options);
      if (job === null || job.state === "dead") return false;
      const isRunning = job.state === "active";
      // A claim in `taken/` has no record that could be marked.
      if (isRunning && job.place === "item") return false;
      const txn = client.txn()
        .when(...isUnclaimed(keys, job))
        .do(...isRunning ? lastAttemptOps(job) : cancelOps(keys, job));
      if ((await txn.commit(options)).succeeded) return !isRunning;
    }
  });
}

/** Makes a running attempt the job's last. */
function lastAttemptOps(job: PlacedJob): Operation<unknown>[] {
  return [op.put(job.kv.key, JSON.stringify(asLastAttempt(job.record)))];
}

/**
 * Gives a waiting or delayed job another due time.
 * @param dueMs Null to let it run now.
 * @returns false if there is no such job
 */
export function rescheduleJob(
  client: KvorumClient,
  keys: JobKeys,
  ref: JobRef,
  dueMs: number | null,
  options: WaitOptions,
): Promise<boolean> {
  return despiteCompaction(async () => {
    for (;;) {
      const job = await findJob(client, keys, ref, options);
      if (job === null || job.state === "active" || job.state === "dead") return false;
      const operations = await rescheduleOps(client, keys, job, dueMs, options);
      if (operations === null) return false;
      const txn = client.txn().when(...isUnclaimed(keys, job)).do(...operations);
      if ((await txn.commit(options)).succeeded) return true;
    }
  });
}

/** @returns null if the job turns out to be gone */
async function rescheduleOps(
  client: KvorumClient,
  keys: JobKeys,
  job: FoundJob,
  dueMs: number | null,
  options: WaitOptions,
): Promise<Operation<unknown>[] | null> {
  const { id, state, kv, record: { source, ...stored } } = job;
  const isInPlace = dueMs === null ? state === "waiting" : kv.name === keys.retryOf(id, dueMs);
  if (isInPlace) return [];
  const record: JobRecord = { ...stored, inOrder: undefined, postponed: undefined };
  if (source === undefined) {
    return [...unlinkOps(keys, job), ...keys.waitAgainOps(id, record, dueMs)];
  }
  const [item, beside] = await Promise.all([
    itemOf(client, keys, job, options),
    client.get(keys.traceOf(keys.items.prefix + itemIdOf(id)), options),
  ]);
  return item && [
    ...unlinkOps(keys, job),
    ...keys.waitAgainOps(id, { ...record, trace: traceOf(item, beside ?? undefined) }, dueMs),
    op.put(keys.partOf(id, 0), item.value),
    // An interrupted copy may have left further parts.
    op.delete({ from: keys.partOf(id, 1), to: `${keys.dataOf(id).prefix}:` }),
  ];
}

/**
 * Replaces the job that holds a `jobId`. A running one is marked, so that it gets no further
 * attempt.
 *
 * @param idKey The key of the `jobId`, as it was read.
 * @param writeOps Writes the new job and that key, given the job that must end before it starts.
 * @returns false if the holder has changed meanwhile
 */
export async function replaceJob(
  client: KvorumClient,
  keys: JobKeys,
  idKey: KeyValue,
  writeOps: (after: string | undefined) => Operation<unknown>[],
  options: WaitOptions,
): Promise<boolean> {
  const old = await despiteCompaction(() => findJob(client, keys, { id: idKey.text() }, options));
  const conditions = [compare.modRevision(idKey.key, "==", idKey.modRevision)];
  let operations: Operation<unknown>[];
  if (old === null || old.state === "dead") operations = writeOps(undefined);
  else if (old.state === "active") {
    conditions.push(compare.modRevision(old.kv.key, "==", old.kv.modRevision));
    operations = [...lastAttemptOps(old), ...writeOps(old.id)];
  } else {
    conditions.push(...isUnclaimed(keys, old));
    operations = [...deleteOps(keys, old), ...writeOps(old.record.after)];
  }
  return (await client.txn().when(...conditions).do(...operations).commit(options)).succeeded;
}
