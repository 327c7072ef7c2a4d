/**
 * The keys of the queue `name`, apart from its items (`queue_items.ts`) and those of
 * `first_layout.ts`:
 *
 *     __name/.data/ID/PART     the value, written once and deleted when the job is done
 *     __name/.data/ID/~DUE     empty; tells where below `.retry` the job's record is
 *     __name/.active/ID        record of a claimed job
 *     __name/hands/ID          the claim, on the worker's lease
 *     __name/.retry/DUE/ID     record of a job that waits for its first or next attempt
 *     __name/.dead/ID          record of a dead letter
 *     __name/.ids/JOB_ID       the ID of the unfinished job that was enqueued with this `jobId`
 *     __name/.failed/JOB_ID/ID empty; the newest job with this `jobId` (percent-encoded) is dead
 *     __name/.drain            on the lease of the worker that makes room for an isolated job
 *     __name/.trace/ITEM       the tracing context of an item's producer
 *
 * For a job that began as an item, ID is `ITEM.REVISION`: a priority queue reuses an item's key,
 * but never at the same revision. A job that is written here directly has the ID `ITEM.0RANDOM`,
 * followed by DUE if it is delayed. That takes the place of its first `~DUE` key, for which a
 * transaction of 125 jobs has no room.
 *
 * DUE is a time in milliseconds, or `0.PRIORITY` for a job that is ready to run. Ready jobs thus
 * sort by priority, before every time.
 *
 * In a stored queue, `~DUE` and `.failed` may be missing or stale, so these are only hints.
 *
 * Invariant: a job has exactly one record. An active job without a claim has no worker.
 */
import { assert } from "../../../base/assert.ts";
import { concatBytes } from "../../../base/bytes.ts";
import { toBytes } from "../../../client/data.ts";
import { KeyValue } from "../../../client/kv/key_value.ts";
import { compare, op, type Operation } from "../../../client/kv/txn.ts";
import { TakenItems } from "./first_layout.ts";
import { nested } from "../../../client/kv/nested_txn.ts";
import { isItemId, priorityOf, QueueItems } from "./queue_items.ts";

const DUE_DIGITS = 16;
/** The longest delay. It keeps a due time within its digits. */
export const DELAY_MS_MAX = 1e15;
/** A `jobId` is part of a key and of each of the job's records. */
export const JOB_ID_LENGTH_MAX = 1_000;

/** A serialized OpenTelemetry context, by W3C header. */
export type TraceHeaders = Readonly<Record<string, string>>;

/**
 * The state of a job, stored as JSON. A stored record may have only the first three fields. Every
 * change keeps unknown fields, so that a later release can add some.
 */
export interface JobRecord {
  /** How many attempts have been started. */
  readonly attempts: number;
  /** The error of the last failed attempt. */
  readonly error?: string | undefined;
  /** The key that holds the value until it has been copied to `.data`. */
  readonly source?: string | undefined;
  /** The producer's ID for deduplication. */
  readonly jobId?: string | undefined;
  /** The key after `name/` under which an adopted job was stored. */
  readonly name?: string | undefined;
  /** Whether the job keeps its arrival order among the items. Retries and delayed jobs go first. */
  readonly inOrder?: true | undefined;
  /** How many attempts ended in a crash that another job may have caused. */
  readonly sharedCrashes?: number | undefined;
  /** Equals `attempts` if the current attempt runs without other jobs beside it. */
  readonly isolatedAttempt?: number | undefined;
  /** The last attempt that ended in a crash. */
  readonly crashedAttempt?: number | undefined;
  /** Whether that attempt ran without other jobs beside it. */
  readonly crashedAlone?: true | undefined;
  /** The last isolated attempt whose start a worker has recorded. */
  readonly startedAttempt?: number | undefined;
  /** In a stored record, equals `attempts` if a worker returned the job when it stopped. */
  readonly releasedAfter?: number | undefined;
  /** Also set by `cancel`. Use {@linkcode isLastAttempt} and {@linkcode asLastAttempt}. */
  readonly isReplaced?: true | undefined;
  /** The ID of the running job that this one has replaced. It starts only after that has ended. */
  readonly after?: string | undefined;
  /** How often a worker has postponed it for that reason. */
  readonly postponed?: number | undefined;
  /**
   * The due time that a worker set when it was too busy to run the job alone, and put it back. A
   * worker that has made room for the job may start it early only if it still has this due time.
   */
  readonly returnedUntilMs?: number | undefined;
  /** The producer's tracing context. */
  readonly trace?: TraceHeaders | undefined;
  /** Of a dead letter: the stack of its last error. */
  readonly stack?: string | undefined;
  /** Of a dead letter: the causes of that error, one per line. */
  readonly cause?: string | undefined;
  /** Of a dead letter: when it failed, in ms since 1970. */
  readonly failedAtMs?: number | undefined;
}

/** A job as a stored record describes it. */
export interface StoredJob {
  readonly id: string;
  readonly record: JobRecord;
  /** The key that holds the record. */
  readonly kv: KeyValue;
}

/** An interval of keys. */
export interface KeyInterval {
  readonly from: string;
  readonly to: string;
}

/** The keys of one queue's jobs. */
export class JobKeys {
  readonly name: string;
  readonly items: QueueItems;
  readonly prefix: string;
  readonly active: string;
  readonly claims: string;
  readonly retry: string;
  readonly dead: string;
  readonly ids: string;
  readonly drain: string;
  readonly taken: TakenItems;
  /** The records below `retry` that are ready to run, by priority. */
  readonly ready: KeyInterval;
  /** The other records below `retry`, by due time. */
  readonly scheduled: KeyInterval;

  constructor(name: string, acceptsEtcdItems = false) {
    this.name = name;
    this.items = new QueueItems(name, acceptsEtcdItems);
    this.prefix = `__${name}/`;
    this.active = `${this.prefix}.active/`;
    this.claims = `${this.prefix}hands/`;
    this.retry = `${this.prefix}.retry/`;
    this.dead = `${this.prefix}.dead/`;
    this.ids = `${this.prefix}.ids/`;
    this.drain = `${this.prefix}.drain`;
    this.taken = new TakenItems(this.prefix);
    this.ready = { from: `${this.retry}0.`, to: `${this.retry}0/` };
    this.scheduled = { from: `${this.retry}00`, to: `${this.retry}:` };
  }

  dataOf(id: string): { readonly prefix: string } {
    return { prefix: `${this.prefix}.data/${id}/` };
  }

  partOf(id: string, part: number): string {
    return this.dataOf(id).prefix + String(part).padStart(5, "0");
  }

  retryOf(id: string, dueMs: number): string {
    return `${this.retry}${dueDigits(dueMs)}/${id}`;
  }

  readyOf(id: string): string {
    return `${this.ready.from}${String(priorityOf(id)).padStart(DUE_DIGITS - 2, "0")}/${id}`;
  }

  /**
   * The key of a waiting job's record.
   * @param dueMs Null if the job may run now.
   */
  waitingKeyOf(id: string, dueMs: number | null): string {
    return dueMs === null ? this.readyOf(id) : this.retryOf(id, dueMs);
  }

  /** The prefix of the hints to a job's due time. It sorts after the parts of the value. */
  dueHintsOf(id: string): string {
    return `${this.dataOf(id).prefix}~`;
  }

  /** Writes the record of a job that waits again, and replaces the hints to it. */
  waitAgainOps(id: string, record: JobRecord, dueMs: number | null): Operation<unknown>[] {
    const hints = this.dueHintsOf(id);
    return [
      op.put(this.waitingKeyOf(id, dueMs), JSON.stringify(record)),
      ...dueMs === null ? [op.delete({ prefix: hints })] : onlyHintOps(hints, dueDigits(dueMs)),
    ];
  }

  /** The prefix of the hints to the dead letters that had a `jobId`. */
  failedOf(jobId: string): string {
    return `${this.prefix}.failed/${encodeURIComponent(jobId)}/`;
  }

  /** The key of the tracing context of an item, given the item's key. */
  traceOf(itemKey: string): string {
    return `${this.prefix}.trace/${itemKey.slice(this.items.prefix.length)}`;
  }

  /** The first key below `retry` that is not yet due. */
  firstDueAfter(nowMs: number): string {
    return this.retryOf("", Math.floor(nowMs) + 1);
  }

  /** The due time of a record below `retry`; 0 if the job is ready. */
  dueMsOf({ name }: KeyValue): number {
    return Math.floor(Number(name.slice(this.retry.length, this.retry.length + DUE_DIGITS)));
  }

  /** The ID in a key below `active`, `retry` or `dead`. */
  idIn(prefix: string, { name }: KeyValue): string {
    return name.slice(prefix.length + (prefix === this.retry ? DUE_DIGITS + 1 : 0));
  }

  /** The jobs among keys that were read below `active`, `retry` or `dead`. */
  jobsIn(prefix: string, kvs: readonly KeyValue[]): StoredJob[] {
    return kvs.map((kv) => ({ id: this.idIn(prefix, kv), kv }))
      .filter(({ id }) => isJobId(id))
      .map(({ id, kv }) => ({ id, kv, record: kv.json<JobRecord>() }));
  }

  /** The item as it was enqueued, from the parts of its value. */
  itemOf(id: string, { name = itemIdOf(id) }: JobRecord, parts: readonly KeyValue[]): KeyValue {
    const wasWrittenDirectly = id.includes(".0");
    const revision = wasWrittenDirectly ? parts[0].modRevision : revisionOf(id);
    return new KeyValue({
      key: toBytes(this.items.prefix + name),
      value: concatBytes(parts.map(({ value }) => value)),
      createRevision: revision,
      modRevision: revision,
      version: 1,
      lease: 0n,
    });
  }

  /** Deletes a claimed job's item, if that has not been copied yet. */
  deleteSourceOps(id: string, { source }: JobRecord): Operation<unknown>[] {
    if (source === undefined) return [];
    return [nested([compare.modRevision(source, "==", revisionOf(id))], [op.delete(source)])];
  }

  /** Deletes a dead letter's record and the hint to it. */
  deleteDeadOps(id: string, { jobId }: JobRecord): Operation<unknown>[] {
    const hint = jobId === undefined ? [] : [op.delete(this.failedOf(jobId) + id)];
    return [op.delete(this.dead + id), ...hint];
  }

  /**
   * Frees a job's `jobId`, unless a newer job has it. That ID then names no older dead letter.
   * @param isDead Whether the job becomes a dead letter, which the ID keeps naming.
   */
  freeJobIdOps(id: string, { jobId }: JobRecord, isDead = false): Operation<unknown>[] {
    if (jobId === undefined) return [];
    const [key, failed] = [this.ids + jobId, this.failedOf(jobId)];
    const hints = isDead ? onlyHintOps(failed, id) : [op.delete({ prefix: failed })];
    return [nested([compare.value(key, "==", id)], [op.delete(key), ...hints])];
  }
}

/** Whether a claimed job was replaced or cancelled, so that it gets no further attempt. */
export function isLastAttempt(record: JobRecord): boolean {
  return record.isReplaced === true;
}

/** The record of a claimed job that has been replaced or cancelled. */
export function asLastAttempt(record: JobRecord): JobRecord {
  return { ...record, isReplaced: true };
}

/** The record of a requeued dead letter, without any trace of its attempts. */
export function withoutHistory(record: JobRecord): JobRecord {
  return {
    ...record,
    attempts: 0,
    error: undefined,
    stack: undefined,
    cause: undefined,
    failedAtMs: undefined,
    sharedCrashes: undefined,
    crashedAttempt: undefined,
    crashedAlone: undefined,
    startedAttempt: undefined,
  };
}

/** Writes a hint, and deletes the others with its prefix. */
function onlyHintOps(prefix: string, suffix: string): Operation<unknown>[] {
  const hint = prefix + suffix;
  // A transaction may not delete a range that includes a key it writes.
  return [
    op.delete({ from: prefix, to: hint }),
    op.delete({ from: `${hint}\0`, to: `${prefix}:` }),
    op.put(hint, ""),
  ];
}

/**
 * The ID of a job that is written directly.
 * @param dueMs Null if it may run now.
 */
export function directIdOf(itemId: string, random: bigint, dueMs: number | null): string {
  return `${itemId}.0${random}${dueMs === null ? "" : dueDigits(dueMs)}`;
}

/** The DUE with which a job was enqueued. It finds no record if the ID does not end in one. */
export function firstDueOf(id: string): string {
  return id.slice(-DUE_DIGITS);
}

function dueDigits(dueMs: number): string {
  const digits = String(Math.ceil(dueMs)).padStart(DUE_DIGITS, "0");
  assert(digits.length === DUE_DIGITS, "Due times sort as text");
  return digits;
}

/** Whether a text can be a `jobId`. A lone surrogate would be stored as U+FFFD, merging two IDs. */
export function isValidJobId(jobId: unknown): jobId is string {
  if (typeof jobId !== "string" || /\p{Surrogate}/u.test(jobId)) return false;
  return jobId.length >= 1 && jobId.length <= JOB_ID_LENGTH_MAX;
}

/** Whether a text has the form of a job's ID. */
export function isJobId(id: string): boolean {
  return /^[^.]+\.\d+$/.test(id) && isItemId(itemIdOf(id));
}

/** The item's key after `name/`. */
export function itemIdOf(id: string): string {
  return id.split(".")[0];
}

/** The revision that wrote the item, for a job that began as one. */
export function revisionOf(id: string): number {
  return Number(id.split(".")[1]);
}
