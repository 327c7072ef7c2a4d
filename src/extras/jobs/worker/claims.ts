/** The claim of one job, as operations of a transaction. `layout/keys.ts` has the layout. */
import { assert } from "../../../base/assert.ts";
import { backoffMs } from "../../../base/backoff.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { compare, type Comparison, op, type Operation } from "../../../client/kv/txn.ts";
import {
  type Session,
  untilLost,
  withSessionLease,
} from "../../../client/recipes/sessions/session.ts";
import type { JobKeys, JobRecord, StoredJob } from "../layout/keys.ts";
import type { Choice } from "../layout/choices.ts";

/** Outcomes, and claims, in one request. This keeps it well within 128 operations. */
export const BATCH_MAX = 32;
/** Values up to this size are read with the head of the queue and moved by the claim itself. */
export const INLINE_BYTES_MAX = 16_384;
/** The most bytes of such values in one request. */
export const BATCH_BYTES_MAX = 262_144;

/** How long a successor is postponed each time a worker finds its predecessor still running. */
const SUCCESSOR_DELAY = { minMs: 50, maxMs: 2_000 };

/** A job that was free when the worker last read the queue. */
export interface Candidate extends StoredJob {
  readonly state: "queued" | "retry";
  /** Whether `kv`, the key that shows the job in that state, holds the item's value. */
  readonly hasValue: boolean;
}

/** A job that this worker has claimed. */
export interface Claim {
  readonly id: string;
  readonly token: number;
  readonly record: JobRecord;
  /** Null if the value still has to be fetched. */
  readonly item: KeyValue | null;
  /** Whether the claim itself moved the value, which then has a single part. */
  readonly hasOnePart: boolean;
  /** The revision at which the worker has last rewritten the record, if it has. */
  readonly rewrittenAt?: number;
}

/** An attempt to claim a job, and the claim if it succeeds. */
export interface ClaimChoice extends Choice {
  /** Null if the choice postpones the job instead. */
  readonly claim: Omit<Claim, "token"> | null;
  /** Set if the last operation takes the tracing context of this item. */
  readonly tracedItem?: KeyValue;
}

/**
 * Claims a job.
 * @param movesValue Whether this request also moves the value from the queue's item to the job's
 * `.data` keys. Otherwise the item stays in place until the worker has copied it, so that an item
 * of any size can be claimed.
 */
export function claimChoice(
  keys: JobKeys,
  { id, state, kv, record: before }: Candidate,
  lease: bigint,
  movesValue: boolean,
): ClaimChoice {
  // Whether `kv` is the item itself, and not a record.
  const isNew = state === "queued";
  assert(!movesValue || state === "queued", "Only an item's claim carries its value");
  const source = isNew && !movesValue ? kv.name : before.source;
  const attempts = before.attempts + 1;
  const record: JobRecord = {
    ...before,
    attempts,
    source,
    inOrder: undefined,
    releasedAfter: undefined,
    after: undefined,
    postponed: undefined,
    isolatedAttempt: undefined,
  };
  const conditions = [compare.modRevision(kv.key, "==", kv.modRevision)];
  const operations: Operation<unknown>[] = [
    op.put(keys.active + id, JSON.stringify(record)),
    op.put(keys.claims + id, "", { lease }),
  ];
  if (isNew) conditions.push(compare.missing(keys.active + id));
  if (state === "retry" || movesValue) operations.push(op.delete(kv.key));
  if (movesValue) operations.push(op.put(keys.partOf(id, 0), kv.value));
  const claim = { id, record, item: movesValue ? kv : null, hasOnePart: movesValue };
  return { conditions, operations, claim };
}

/** Claims a job with a request of its own. Returns null if the job has changed meanwhile. */
export async function claimOne(
  session: Session,
  keys: JobKeys,
  job: Candidate,
): Promise<Claim | null> {
  const { conditions, operations, claim } = claimChoice(keys, job, session.lease, false);
  const txn = session.client.txn().when(...conditions).do(...operations);
  const { succeeded, revision } = await withSessionLease(txn.commit(untilLost(session)));
  return succeeded ? { ...claim!, token: revision } : null;
}

/**
 * The choices for a successor: its claim if the job that it replaced has ended, and otherwise a
 * later due time, which keeps it from blocking the head of the queue.
 * @param ending The claim of its predecessor, if the same request records that job's outcome.
 */
export function successorChoices(
  keys: JobKeys,
  { id, kv, record }: Candidate,
  choice: ClaimChoice,
  ending: Claim | undefined,
  nowMs: number,
): ClaimChoice[] {
  const { after, postponed = 0 } = record;
  assert(after !== undefined, "A successor names its predecessor");
  // A missing key has the revision zero.
  const hasEnded = compare.createRevision(keys.claims + after, "<", (ending?.token ?? 0) + 1);
  const dueMs = Math.max(nowMs, keys.dueMsOf(kv)) + backoffMs(SUCCESSOR_DELAY, postponed);
  const later = keys.waitAgainOps(id, { ...record, postponed: postponed + 1 }, dueMs);
  return [
    { ...choice, conditions: [...choice.conditions, hasEnded] },
    { conditions: choice.conditions, operations: [op.delete(kv.key), ...later], claim: null },
  ];
}

/** Whether one of these waiting jobs has replaced a job, and has been postponed for it. */
export function hasSuccessor(waiting: readonly StoredJob[], id: string): boolean {
  return waiting.some(({ record }) => record.postponed && record.after === id);
}

/** Holds while the claim has not expired. */
export function isHeld(keys: JobKeys, { id, token }: Claim): Comparison {
  return compare.createRevision(keys.claims + id, "==", token);
}

/**
 * Holds unless the job was cancelled or replaced since its worker last wrote the record.
 *
 * Invariant: apart from its worker, only `replace` and `cancel` rewrite a claimed job's record.
 */
export function isRecordUnchanged(keys: JobKeys, { id, token, rewrittenAt }: Claim): Comparison {
  return compare.modRevision(keys.active + id, "==", rewrittenAt ?? token);
}
