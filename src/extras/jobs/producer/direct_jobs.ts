/**
 * Jobs that are written as a record and a value instead of an item, because an item cannot carry a
 * due time or a `jobId`, or because its key cannot be chosen without reading the queue.
 */
import { atLeast, checkNotTimestamp, invalidArgument } from "../../../client/calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import { OutcomeUnknownError } from "../../../client/errors.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { compare, op, type Operation } from "../../../client/kv/txn.ts";
import { continueAfter, furthestItemId, LAST, unreadItemId } from "./enqueue.ts";
import type { Batched } from "../../../client/recipes/write_batcher.ts";
import { replaceJob } from "./changes.ts";
import { orderedByStore } from "./store_order.ts";
import {
  DELAY_MS_MAX,
  directIdOf,
  isValidJobId,
  itemIdOf,
  JOB_ID_LENGTH_MAX,
  type JobKeys,
  type JobRecord,
  type KeyInterval,
} from "../layout/keys.ts";
import { freeStaleJobId } from "../layout/first_layout.ts";
import { isEmpty, nested, type NestedResult } from "../../../client/kv/nested_txn.ts";

/** When a job runs. */
export interface JobTiming {
  /**
   * Time (ms) before the job may run.
   *
   * @default {0}
   */
  readonly delayMs?: number | undefined;
  /** When the job may run, as an alternative to `delayMs`. */
  readonly runAt?: Date | undefined;
}

/** When a job runs, and how it is deduplicated. Only `work` delivers a delayed job. */
export interface JobOptions extends JobTiming {
  /** Adds no job while another with this ID is waiting, delayed or running in the same queue. */
  readonly jobId?: string | undefined;
}

/** The result of `enqueueJob`. Pass it to `get`, `cancel` or `reschedule`. */
export interface EnqueuedJob {
  /** The `id` of the new job or, for a duplicate, of the job that has its `jobId`. */
  readonly id: string;
  /** False for a duplicate. */
  readonly isAdded: boolean;
}

/** A call of `enqueue`. */
export type EnqueueCall = Batched<NewJob, EnqueuedJob>;

/** A job to write. */
export interface NewJob {
  /** Five digits, or null for a job without a priority. */
  readonly priority: string | null;
  readonly value: Uint8Array;
  readonly record: JobRecord;
  /** Null if it may run now. */
  readonly dueMs: number | null;
  /** Whether it replaces the job that has its `jobId`. */
  readonly replaces?: boolean;
}

/** A job with its ID, which decides its place in the queue. */
export interface DirectJob extends NewJob {
  readonly id: string;
}

/**
 * Validates a job's options.
 * @returns the due time, or null if the job may run now
 * @throws {TypeError} for an invalid option
 */
export function checkJobOptions(client: KvorumClient, options: JobOptions): number | null {
  const { jobId } = options;
  if (jobId !== undefined && !isValidJobId(jobId)) {
    throw invalidArgument("jobId", jobId, `a string of 1 to ${JOB_ID_LENGTH_MAX} characters`);
  }
  return dueMsOf(client, options);
}

/**
 * The due time, or null if the job may run now.
 * @throws {TypeError} for an invalid option
 */
export function dueMsOf({ clock }: KvorumClient, options: JobTiming): number | null {
  const { delayMs = 0, runAt } = options;
  const nowMs = clock.wallMs();
  if (runAt === undefined) {
    checkNotTimestamp(atLeast(0, delayMs, "delayMs"), nowMs, "delayMs", "pass a Date as runAt");
    if (delayMs <= DELAY_MS_MAX) return delayMs > 0 ? nowMs + delayMs : null;
    throw invalidArgument("delayMs", delayMs, `at most ${DELAY_MS_MAX}`);
  }
  if (options.delayMs !== undefined) {
    throw new TypeError("Cannot use both delayMs and runAt: use one");
  }
  const dueMs = runAt?.getTime?.();
  if (!Number.isFinite(dueMs)) throw invalidArgument("runAt", runAt, "a valid Date");
  return dueMs > nowMs ? dueMs : null;
}

/** Gives a job its first record. */
export function newJob(
  value: Uint8Array,
  priority: string | null,
  dueMs: number | null,
  fields: Pick<JobRecord, "jobId" | "name" | "trace">,
): NewJob {
  const record: JobRecord = { attempts: 0, ...fields, inOrder: dueMs === null || undefined };
  return { priority, value, record, dueMs };
}

/** Gives a job an ID that sorts after those of the client's earlier jobs. */
export function withId(client: KvorumClient, job: NewJob): DirectJob {
  return {
    ...job,
    id: directIdOf(unreadItemId(client, job.priority), client.prng.id(), job.dueMs),
  };
}

/** Writes a job unless it exists or its `jobId` is taken. It then reads the key of that `jobId`. */
export function storeOp(keys: JobKeys, job: DirectJob): Operation<NestedResult> {
  const isNew = compare.missing(keys.partOf(job.id, 0));
  if (job.record.jobId === undefined) return nested([isNew], writeOps(keys, job));
  const idKey = keys.ids + job.record.jobId;
  return nested([isNew, compare.missing(idKey)], writeOps(keys, job), [op.get(idKey)]);
}

/** Like {@linkcode storeOp}, but the store may change the ID, so that the job is the last. */
export function storeLastOp(
  client: KvorumClient,
  keys: JobKeys,
  job: DirectJob,
): Operation<NestedResult> {
  const { id, priority, dueMs, record } = job;
  if (dueMs !== null) return storeOp(keys, job);
  return orderedByStore(storeOp(keys, job), id, furthestItemId(client, priority), [
    { operation: 1, text: keys.readyOf(id) },
    { operation: 0, text: keys.partOf(id, 0) },
    ...record.jobId === undefined ? [] : [{ operation: 2, text: id, isValue: true }],
  ]);
}

function writeOps(keys: JobKeys, { id, value, record, dueMs }: DirectJob): Operation<unknown>[] {
  const idKey = record.jobId === undefined ? [] : [op.put(keys.ids + record.jobId, id)];
  const waiting = op.put(keys.waitingKeyOf(id, dueMs), JSON.stringify(record));
  // Invariant: at most three, since they count against the limit of an `enqueueOp`'s transaction.
  return [op.put(keys.partOf(id, 0), value), waiting, ...idKey];
}

/** Writes jobs, and resolves each with whether it was added. */
export async function writeDirectJobs(
  client: KvorumClient,
  keys: JobKeys,
  batch: readonly EnqueueCall[],
  options: WaitOptions,
): Promise<void> {
  while (batch.length > 0) {
    const writes = mergeEqualIds(batch);
    const { jobs, results } = await append(client, keys, writes.map(({ job }) => job), options);
    const resolved = new Set<EnqueueCall>();
    const verdicts = await Promise.allSettled(writes.map(async ({ job, calls }, i) => {
      const { succeeded, results: [holder] } = results[i];
      const idKey = succeeded ? null : holder as KeyValue | null | undefined;
      const isAdded = idKey ? await contest(client, keys, jobs[i], idKey, options) : true;
      if (isAdded === null) return;
      const id = idKey && !isAdded ? idKey.text() : jobs[i].id;
      for (const call of calls) {
        call.resolve({ id, isAdded: call.payload === job ? isAdded : !!call.payload.replaces });
        resolved.add(call);
      }
    }));
    const errors = verdicts.flatMap((each) => each.status === "rejected" ? [each.reason] : []);
    // Safety: a definite error would tell every unresolved call that it was not written.
    if (errors.length > 0) {
      throw errors.find((each) => each instanceof OutcomeUnknownError) ?? errors[0];
    }
    batch = batch.filter((call) => !resolved.has(call));
  }
}

/** Stores jobs under the current time, or after the last ready job if another clock is ahead. */
async function append(
  client: KvorumClient,
  keys: JobKeys,
  newJobs: readonly NewJob[],
  options: WaitOptions,
): Promise<{ jobs: DirectJob[]; results: readonly NestedResult[] }> {
  // The second request has no condition: concurrent producers may be ordered either way.
  for (let isFirst = true;; isFirst = false) {
    const jobs = newJobs.map((job) => withId(client, job));
    const later = isFirst ? rangesAfter(client, keys, jobs) : [];
    const { succeeded, results } = await client.txn()
      .when(...later.map(({ from, to }) => isEmpty(from, to)))
      .do(...jobs.map((job) => storeOp(keys, job)))
      .otherwise(...later.map((range) => op.range(range, LAST)))
      .commit(options);
    if (succeeded) return { jobs, results: results as readonly NestedResult[] };
    for (const kv of (results as readonly RangeResult[]).flatMap(({ kvs }) => kvs)) {
      continueAfter(client, itemIdOf(keys.idIn(keys.retry, kv)));
    }
  }
}

/** For each priority, the range of the ready records that these jobs would overtake. */
function rangesAfter(
  client: KvorumClient,
  keys: JobKeys,
  jobs: readonly DirectJob[],
): KeyInterval[] {
  const ranges = new Map<string | null, KeyInterval>();
  for (const { id, priority, dueMs } of jobs) {
    if (dueMs !== null || ranges.has(priority)) continue;
    const to = keys.readyOf(furthestItemId(client, priority));
    ranges.set(priority, { from: keys.readyOf(itemIdOf(id)), to });
  }
  return [...ranges.values()].filter(({ from, to }) => from < to);
}

/** A job to write, and the calls that are complete once it is written. */
interface MergedWrite {
  job: NewJob;
  readonly calls: EnqueueCall[];
}

/**
 * Chooses one job per `jobId`, with the same effect as the calls one after another: a replacement
 * supersedes the replacements before it, and any other call after the first is a duplicate.
 */
function mergeEqualIds(batch: readonly EnqueueCall[]): MergedWrite[] {
  const writes = new Map<string | NewJob, MergedWrite>();
  /** The writes whose further calls wait for the next request. */
  const closed = new Set<MergedWrite>();
  for (const call of batch) {
    const job = call.payload;
    const write = writes.get(job.record.jobId ?? job) ?? { job, calls: [] };
    writes.set(job.record.jobId ?? job, write);
    // Only the store can tell whether the earlier call is a duplicate, so this one is written next.
    if (job.replaces && !write.job.replaces) closed.add(write);
    if (closed.has(write)) continue;
    if (job.replaces) write.job = job;
    write.calls.push(call);
  }
  return [...writes.values()];
}

/**
 * Handles a job whose `jobId` is taken.
 * @returns whether the job was added, or null if it has to be written again
 */
async function contest(
  client: KvorumClient,
  keys: JobKeys,
  job: DirectJob,
  idKey: KeyValue,
  options: WaitOptions,
): Promise<boolean | null> {
  if (!job.replaces) {
    const id = idKey.text();
    const isUnfinished = [compare.exists(keys.partOf(id, 0)), compare.missing(keys.dead + id)];
    return await freeStaleJobId(client, idKey, isUnfinished, options) ? null : false;
  }
  const successor = (after?: string) =>
    writeOps(keys, { ...job, record: { ...job.record, after } });
  return await replaceJob(client, keys, idKey, successor, options) ? true : null;
}
