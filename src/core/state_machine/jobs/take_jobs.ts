/** Claims the next jobs of a queue. It writes the same keys as a worker's transaction would. */
import { EMPTY_BYTES, equalBytes, latin1, latin1Bytes } from "../../../base/bytes.ts";
import { type NextRequest, NextStop, type TakenJob } from "../../../proto/jobs.ts";
import type { KeyValue } from "../../../proto/kv.ts";
import { NO_LEASE } from "../../mvcc/results.ts";
import type { MvccStore } from "../../mvcc/store.ts";
import type { WriteTxn } from "../../mvcc/write_txn.ts";
import { isUnorderedItem } from "./unordered_items.ts";
import {
  abandonedCount,
  isClaimed,
  type WaitingJob,
  WINDOW_JOBS_MIN,
  windowOf,
} from "./queue_head.ts";
import { itemIdOf, type QueueKeys } from "./queue_keys.ts";

/** The level from which `Next` takes no item of etcd's queue, which may be a user's record. */
export const OWN_JOBS_LEVEL = 7;
/** The most bytes of values and records in a response, which must fit the table of retries. */
export const TAKEN_BYTES_MAX = 262_144;
/** No larger record is parsed. Those of a worker stay below it. */
const RECORD_BYTES_MAX = 16_384;
/** The priority of jobs that have none: they come after all others. */
const NO_PRIORITY = 100_000;
/** The fields that describe a job only while it waits. */
const WAITING_FIELDS = ["inOrder", "releasedAfter", "postponed", "isolatedAttempt"];

/** The ID of a job that is an item of etcd's queue. */
const ETCD_ITEM = /^\d{19}\./;

/** The state of a job. Fields that are not named here are kept. */
type JobRecord = { attempts: number } & Record<string, unknown>;

interface Candidate extends WaitingJob {
  readonly isItem: boolean;
  /** Its place within a priority. Zero for retries and delayed jobs, which go first. */
  readonly arrival: number;
}

/** What a command that takes jobs works with. */
export interface Taking {
  readonly store: MvccStore;
  readonly txn: WriteTxn;
  readonly keys: QueueKeys;
  readonly request: NextRequest;
  /** The cluster's feature level. */
  readonly level: number;
}

/** Takes jobs in their order, until the limit or one that it cannot take. */
export function takeJobs(taking: Taking): { taken: TakenJob[]; stop: number } {
  const { store, keys, request } = taking;
  const taken: TakenJob[] = [];
  if (request.limit === 0) return { taken, stop: NextStop.LIMIT };
  const head = candidatesOf(taking);
  if (head === null) return { taken, stop: NextStop.BLOCKED };
  // A command that has taken nothing would stop at the same place again.
  const cutShort = () => ({ taken, stop: taken.length > 0 ? NextStop.LIMIT : NextStop.BLOCKED });
  let bytesLeft = TAKEN_BYTES_MAX;
  for (const candidate of head.candidates) {
    const { id, isItem } = candidate;
    if (isClaimed(store, keys, id)) continue;
    // Invariant: a revision writes a key once, and this one may have deleted the job's claim.
    if (request.finished.some((it) => it.id === id)) return { taken, stop: NextStop.BLOCKED };
    const job = isItem ? planItem(taking, candidate) : planRecord(taking, candidate);
    if (job === null) return { taken, stop: NextStop.BLOCKED };
    bytesLeft -= job.record.length + job.trace.length + (job.kv?.value.length ?? 0);
    if (bytesLeft < 0) return cutShort();
    claim(taking, candidate, job);
    if (taken.push(job) === request.limit) return { taken, stop: NextStop.LIMIT };
  }
  return head.hasMore ? cutShort() : { taken, stop: NextStop.EMPTY };
}

/** The first jobs in the order in which they run, or null if only a worker can tell that. */
function candidatesOf(
  { store, keys, request: { limit, nowMs }, level }: Taking,
): { candidates: Candidate[]; hasMore: boolean } | null {
  // They go first, and how they are recovered depends on the worker's options.
  if (abandonedCount(store, keys) > 0) return null;
  const ready = windowOf(store, keys, keys.ready, limit + 1);
  const due = windowOf(store, keys, keys.dueBy(nowMs), Math.max(WINDOW_JOBS_MIN, limit));
  const items = windowOf(store, keys, keys.items, Math.max(WINDOW_JOBS_MIN, limit));
  const rests = [ready.rest, due.rest, items.rest];
  if (rests.includes("obscured") || items.jobs.some(isUnorderedItem)) return null;
  // Only the worker knows whether its queue accepts such items.
  if (level >= OWN_JOBS_LEVEL && items.jobs.some(({ id }) => ETCD_ITEM.test(id))) return null;
  const arrivalOf = (job: WaitingJob) => recordOf(store, job)?.inOrder ? job.modRevision : 0;
  // The numbers of one transaction's jobs ascend, whichever kind of key they have.
  const byNumber = (a: Candidate, b: Candidate) =>
    level < OWN_JOBS_LEVEL || a.arrival === 0 ? 0 : Number(a.id > b.id) - Number(a.id < b.id);
  const candidates = [
    ...ready.jobs.map((job) => candidateOf(job, false, arrivalOf(job))),
    ...due.jobs.map((job) => candidateOf(job, false, 0)),
    ...items.jobs.map((job) => candidateOf(job, true, job.modRevision)),
  ].sort((a, b) => priorityOf(a) - priorityOf(b) || a.arrival - b.arrival || byNumber(a, b));
  const mayHideUrgentJob = due.rest === "more" && priorityOf(candidates[0]) !== NO_PRIORITY;
  return mayHideUrgentJob ? null : { candidates, hasMore: rests.includes("more") };
}

function candidateOf(job: WaitingJob, isItem: boolean, arrival: number): Candidate {
  const { id, key, modRevision, valueBytes } = job;
  return { id, key, modRevision, valueBytes, isItem, arrival };
}

function priorityOf({ id }: WaitingJob): number {
  return id[5] === "/" ? Number(id.slice(0, 5)) : NO_PRIORITY;
}

/** Null if the item is too large, or has a claim under the item's own key. */
function planItem({ store, keys, request }: Taking, job: WaitingJob): TakenJob | null {
  const { id, key, modRevision, valueBytes } = job;
  const itemId = itemIdOf(id);
  if (valueBytes > TAKEN_BYTES_MAX || store.get(keys.keyOf("hands", itemId)) !== null) return null;
  const context = store.get(keys.keyOf(".trace", itemId));
  // A priority queue reuses keys, so the context may be that of an earlier item.
  const trace = context?.modRevision === modRevision ? context.value : EMPTY_BYTES;
  const record = nextAttemptOf({ attempts: 0 }, request);
  return { id, record, kv: store.get(key) as KeyValue, isItem: true, hasOnePart: true, trace };
}

/** Null if the record is unreadable, or must wait for a job that it has replaced. */
function planRecord({ store, keys, request }: Taking, job: WaitingJob): TakenJob | null {
  const { id } = job;
  const before = recordOf(store, job);
  if (before === null || before.after !== undefined) return null;
  const record = nextAttemptOf(before, request);
  const { key: start, rangeEnd: end } = keys.dataOf(id);
  const cursor = store.tree.range({ start, end });
  const nextKey = (entry = cursor.nextAlive()) => entry < 0 ? null : store.table.key(entry);
  const [first, second] = [nextKey(), nextKey()];
  const isWhole = before.source === undefined && first !== null &&
    equalBytes(first, keys.firstPartOf(id)) &&
    (second === null || latin1(second)[start.length] === "~");
  const kv = isWhole ? store.get(first) : null;
  const taken = { id, record, isItem: false, hasOnePart: isWhole && !second, trace: EMPTY_BYTES };
  return kv !== null && record.length + kv.value.length <= TAKEN_BYTES_MAX
    ? { ...taken, kv }
    : taken;
}

function claim(
  { txn, keys, request }: Taking,
  { id, key, isItem }: Candidate,
  job: TakenJob,
): void {
  txn.put(keys.keyOf(".active", id), job.record, NO_LEASE);
  txn.put(keys.keyOf("hands", id), EMPTY_BYTES, request.lease);
  txn.deleteRange(key, EMPTY_BYTES);
  if (!isItem) return;
  txn.put(keys.firstPartOf(id), (job.kv as KeyValue).value, NO_LEASE);
  txn.deleteRange(keys.keyOf(".trace", itemIdOf(id)), EMPTY_BYTES);
}

/**
 * Parses a record. Null unless it is exactly what `JSON.stringify` writes for a shallow object.
 *
 * Safety: engines differ in how deeply they can nest, and all of them must reach the same result.
 */
function recordOf(store: MvccStore, { key, valueBytes }: WaitingJob): JobRecord | null {
  if (valueBytes > RECORD_BYTES_MAX) return null;
  const text = latin1((store.get(key) as KeyValue).value);
  let record: JobRecord;
  try {
    record = Object(JSON.parse(text));
  } catch {
    return null;
  }
  const isFlat = (it: unknown) => Object.values(Object(it)).every((v) => typeof v !== "object");
  const isShallow = Object.values(record).every((it) => typeof it !== "object" || isFlat(it));
  const isPlain = isShallow && Number.isSafeInteger(record.attempts);
  return isPlain && JSON.stringify(record) === text ? record : null;
}

/** The record of a claim. It counts the attempt at once, so that a crash is counted too. */
function nextAttemptOf(before: JobRecord, { isIsolated }: NextRequest): Uint8Array {
  const record: JobRecord = { ...before, attempts: before.attempts + 1 };
  for (const field of WAITING_FIELDS) if (field in record) record[field] = undefined;
  if (isIsolated) record.isolatedAttempt = record.attempts;
  return latin1Bytes(JSON.stringify(record));
}
