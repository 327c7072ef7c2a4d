/**
 * Jobs that are written as a record and a value instead of an item, because an item cannot carry a due
 * time or a `jobId`, or because its key cannot be chosen without reading the queue.
 */
import { atLeast, invalidArgument, warnOfNames } from "../../../arguments.ts";
import type { KvorumClient, WaitOptions } from "../../../client.ts";
import { OutcomeUnknownError } from "../../../errors.ts";
import type { KeyValue } from "../../../key_value.ts";
import { compare, op, type Operation } from "../../../txn.ts";
import { unreadItemId } from "./enqueue.ts";
import type { Batched } from "../../write_batcher.ts";
import { replaceJob } from "./changes.ts";
import {
  DELAY_MS_MAX,
  directIdOf,
  isValidJobId,
  JOB_ID_LENGTH_MAX,
  type JobKeys,
  type JobRecord,
  RUNNING_JOB_ID,
} from "../layout/keys.ts";
import { freeStaleJobId } from "../layout/legacy.ts";
import { nested, type NestedResult } from "../layout/nested_txn.ts";

const SEQUENCE_DIGITS = 16;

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

/** When a job runs, and how it is deduplicated. Only `work` delivers a job with any of these. */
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

type DirectCall = Batched<DirectJob, EnqueuedJob>;

/** A job to write. */
export interface DirectJob {
  readonly id: string;
  readonly value: Uint8Array;
  readonly record: JobRecord;
  /** Null if it may run now. */
  readonly dueMs: number | null;
  /** Whether it replaces the job that has its `jobId`. */
  readonly replaces?: boolean;
}

/** The last sequence number of each client's priority jobs: a time in microseconds. */
const lastSequences = /* @__PURE__ */ new WeakMap<KvorumClient, number>();

/**
 * The `jobId` of a new job. A handler may pass its own job as the options, for its `signal`. That ID
 * is inherited only with `replace`: otherwise the new job would be dropped as a duplicate.
 */
export function jobIdOf(options: JobOptions): string | undefined {
  const { jobId, item, replace } = options as JobOptions & { item?: unknown; replace?: unknown };
  return replace !== true && Object(item)[RUNNING_JOB_ID] === jobId ? undefined : jobId;
}

/**
 * Validates a job's options.
 * @returns the due time, or null if the job may run now
 * @throws {TypeError} for an invalid option
 */
export function checkJobOptions(client: KvorumClient, options: JobOptions): number | null {
  if (typeof options !== "object") throw invalidArgument("options", options, "an object");
  warnOfNames(options, ["delayMs", "runAt", "jobId", "replace"]);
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
    if (atLeast(0, delayMs, "delayMs") <= DELAY_MS_MAX) return delayMs > 0 ? nowMs + delayMs : null;
    throw invalidArgument("delayMs", delayMs, `at most ${DELAY_MS_MAX}`);
  }
  if (options.delayMs !== undefined) {
    throw new TypeError("Cannot use both delayMs and runAt: use one");
  }
  const dueMs = runAt?.getTime?.();
  if (!Number.isFinite(dueMs)) throw invalidArgument("runAt", runAt, "a valid Date");
  return dueMs > nowMs ? dueMs : null;
}

/**
 * Gives a job its ID and its record.
 * @param priority Its five digits, or null for a job without one.
 */
export function directJob(
  client: KvorumClient,
  value: Uint8Array,
  priority: string | null,
  dueMs: number | null,
  fields: Pick<JobRecord, "jobId" | "name" | "trace">,
): DirectJob {
  const itemId = priority === null ? unreadItemId(client) : `${priority}/${nextSequence(client)}`;
  const id = directIdOf(itemId, client.prng.id(), dueMs);
  const record: JobRecord = { attempts: 0, ...fields, inOrder: dueMs === null || undefined };
  return { id, value, record, dueMs };
}

function nextSequence(client: KvorumClient): string {
  const sequence = Math.max(
    (lastSequences.get(client) ?? 0) + 1,
    1_000 * Math.floor(client.clock.wallMs()),
  );
  lastSequences.set(client, sequence);
  return String(sequence).padStart(SEQUENCE_DIGITS, "0");
}

/** Writes a job unless it exists or its `jobId` is taken. It then reads the key of that `jobId`. */
export function storeOp(keys: JobKeys, job: DirectJob): Operation<NestedResult> {
  const isNew = compare.missing(keys.partOf(job.id, 0));
  if (job.record.jobId === undefined) return nested([isNew], writeOps(keys, job));
  const idKey = keys.ids + job.record.jobId;
  return nested([isNew, compare.missing(idKey)], writeOps(keys, job), [op.get(idKey)]);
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
  batch: readonly DirectCall[],
  options: WaitOptions,
): Promise<void> {
  while (batch.length > 0) {
    const writes = mergeEqualIds(batch);
    const txn = client.txn().do(...writes.map(({ job }) => storeOp(keys, job)));
    const results = (await txn.commit(options)).results as readonly NestedResult[];
    const resolved = new Set<DirectCall>();
    const verdicts = await Promise.allSettled(writes.map(async ({ job, calls }, i) => {
      const { succeeded, results: [holder] } = results[i];
      const idKey = succeeded ? null : holder as KeyValue | null | undefined;
      const isAdded = idKey ? await contest(client, keys, job, idKey, options) : true;
      if (isAdded === null) return;
      const id = idKey && !isAdded ? idKey.text() : job.id;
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

/** A job to write, and the calls that are complete once it is written. */
interface MergedWrite {
  job: DirectJob;
  readonly calls: DirectCall[];
}

/**
 * Chooses one job per `jobId`, with the same effect as the calls one after another: a replacement
 * supersedes the replacements before it, and any other call after the first is a duplicate.
 */
function mergeEqualIds(batch: readonly DirectCall[]): MergedWrite[] {
  const writes = new Map<string | DirectJob, MergedWrite>();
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
