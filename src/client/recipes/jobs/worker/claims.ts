/** The transitions of one job, as operations of a transaction. `layout/keys.ts` has the layout. */
import { assert } from "../../../../base/assert.ts";
import { backoffMs } from "../../../../base/backoff.ts";
import type { KeyValue } from "../../../key_value.ts";
import { compare, type Comparison, op, type Operation } from "../../../txn.ts";
import type { JobKeys, JobRecord, StoredJob } from "../layout/keys.ts";
import { type Choice, nested } from "../layout/nested_txn.ts";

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
  readonly state: "queued" | "abandoned" | "retry";
  /** Whether `kv`, the key that shows the job in that state, holds the item's value. */
  readonly hasValue: boolean;
}

/**
 * What happens to a job whose worker crashed or lost its session.
 *
 * - `rerun`: it runs again beside other jobs. Most crashes are not caused by a job.
 * - `isolate`: it runs alone, so that another crash can be attributed to it.
 * - `exhausted`: it crashed while running alone, on its last attempt, and becomes a dead letter.
 */
export type Recovery = "rerun" | "isolate" | "exhausted";

/** What a worker's options and load mean for a claim. */
export interface ClaimPlan {
  readonly recovery: Recovery | null;
  /** Whether no other job will run beside it. */
  readonly isIsolated: boolean;
}

/** A job that this worker has claimed. */
export interface Claim {
  readonly id: string;
  readonly token: number;
  readonly record: JobRecord;
  /** How to proceed if its previous attempt ended in a crash; otherwise null. */
  readonly recovery: Recovery | null;
  /** Null if the value still has to be fetched. */
  readonly item: KeyValue | null;
  /** Whether the claim itself moved the value, which then has a single part. */
  readonly hasOnePart: boolean;
  /** The revision at which the worker copied a large value, and so rewrote the record. */
  readonly copiedAt?: number;
}

/** How a claim ends. `released` returns the job without counting the attempt. */
export type Outcome =
  | { readonly type: "done" | "released" | "dead"; readonly claim: Claim }
  | { readonly type: "retry"; readonly claim: Claim; readonly dueMs: number };

/** An attempt to claim a job, and the claim if it succeeds. */
export interface ClaimChoice extends Choice {
  /** Null if the choice postpones the job instead. */
  readonly claim: Omit<Claim, "token"> | null;
  /** Set if the last operation takes the tracing context of this item. */
  readonly tracedItem?: KeyValue;
}

/**
 * Claims a job.
 * @param movesValue Whether this request also carries the value out of the queue. Otherwise the item
 * stays in place until the worker has copied it, so that an item of any size can be claimed.
 */
export function claimChoice(
  keys: JobKeys,
  { id, state, kv, record: before }: Candidate,
  lease: bigint,
  movesValue: boolean,
  { recovery, isIsolated }: ClaimPlan,
): ClaimChoice {
  // Whether `kv` is the item itself, and not a record.
  const isNew = state === "queued" || before.source === kv.name;
  assert(!movesValue || state === "queued", "Only an item's claim carries its value");
  const source = isNew && !movesValue ? kv.name : before.source;
  const attempts = before.attempts + 1;
  const wasShared = recovery !== null && before.isolatedAttempt !== before.attempts;
  const record: JobRecord = {
    ...before,
    attempts,
    source,
    inOrder: undefined,
    releasedAfter: undefined,
    after: undefined,
    postponed: undefined,
    sharedCrashes: wasShared ? (before.sharedCrashes ?? 0) + 1 : before.sharedCrashes,
    isolatedAttempt: isIsolated || recovery === "exhausted" ? attempts : undefined,
  };
  const conditions = [compare.modRevision(kv.key, "==", kv.modRevision)];
  const operations: Operation<unknown>[] = [
    op.put(keys.active + id, JSON.stringify(record)),
    op.put(keys.hands + id, "", { lease }),
  ];
  if (isNew) conditions.push(compare.missing(keys.active + id));
  if (state === "abandoned") conditions.push(compare.missing(keys.hands + id));
  if (state === "retry" || movesValue) operations.push(op.delete(kv.key));
  if (movesValue) operations.push(op.put(keys.partOf(id, 0), kv.value));
  const claim = { id, record, recovery, item: movesValue ? kv : null, hasOnePart: movesValue };
  return { conditions, operations, claim };
}

/**
 * The choices for a successor: its claim if the job that it replaced has ended, and otherwise a later
 * due time, which keeps it from blocking the head of the queue.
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
  const hasEnded = compare.createRevision(keys.hands + after, "<", (ending?.token ?? 0) + 1);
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

/** The first outcomes that one request can record: two of one `jobId` would write the same hints. */
export function beforeRepeatedJobId(outcomes: readonly Outcome[]): readonly Outcome[] {
  const jobIds = outcomes.map(({ claim }) => claim.record.jobId);
  const end = jobIds.findIndex((jobId, at) => jobId !== undefined && jobIds.indexOf(jobId) < at);
  return end === -1 ? outcomes : outcomes.slice(0, end);
}

/** Holds while the claim has not expired. */
export function isHeld(keys: JobKeys, { id, token }: Claim): Comparison {
  return compare.createRevision(keys.hands + id, "==", token);
}

/** Records an outcome, unless the claim has expired. */
export function outcomeOps(keys: JobKeys, outcome: Outcome): Operation<unknown> {
  const { claim, type } = outcome;
  const release = op.delete(keys.hands + claim.id);
  const operations = recordOps(keys, outcome);
  const mayRunAgain = type === "retry" || type === "released";
  // A job that was cancelled before its value was copied has lost that value, so it cannot run again.
  if (!mayRunAgain || claim.record.source !== undefined) {
    return nested([isHeld(keys, claim)], [release, ...operations]);
  }
  // Invariant: apart from its worker, only `replace` and `cancel` rewrite a claimed job's record.
  const isCurrent = compare.modRevision(
    keys.active + claim.id,
    "==",
    claim.copiedAt ?? claim.token,
  );
  const dropOps = recordOps(keys, { type: "done", claim });
  return nested([isHeld(keys, claim)], [release, nested([isCurrent], operations, dropOps)]);
}

function recordOps(keys: JobKeys, outcome: Outcome): Operation<unknown>[] {
  const { id, record, hasOnePart } = outcome.claim;
  if (outcome.type === "released") {
    const attempts = record.attempts - 1;
    const released = { ...record, attempts, releasedAfter: attempts, isolatedAttempt: undefined };
    return [op.put(keys.active + id, JSON.stringify(released))];
  }
  const ending = op.delete(keys.active + id);
  if (outcome.type === "retry") return [ending, ...keys.waitAgainOps(id, record, outcome.dueMs)];
  const operations = [ending, ...keys.freeJobIdOps(id, record, outcome.type === "dead")];
  if (outcome.type === "done") {
    // Why: the server finds one key in a hash table, but has to search its ordered index for a range.
    operations.push(op.delete(hasOnePart ? keys.partOf(id, 0) : keys.dataOf(id)));
  } else {
    operations.push(
      op.put(keys.dead + id, JSON.stringify(record)),
      op.delete({ prefix: keys.dueHintsOf(id) }),
    );
  }
  return operations;
}
