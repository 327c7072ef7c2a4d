/** How a claim ends: its job is deleted, waits again or becomes a dead letter. */
import { op, type Operation } from "../../../client/kv/txn.ts";
import { isLastAttempt, type JobKeys, type JobRecord } from "../layout/keys.ts";
import { nested } from "../../../client/kv/nested_txn.ts";
import { type Claim, isHeld, isRecordUnchanged } from "./claims.ts";
import { withoutAttempt } from "./crashes.ts";

/** The result of an attempt. `released` returns the job without counting the attempt. */
export type Outcome =
  | { readonly type: "done" | "released" | "dead"; readonly claim: Claim }
  | { readonly type: "retry"; readonly claim: Claim; readonly dueMs: number };

/** The first jobs that one request can end: two of one `jobId` would write the same hints. */
export function beforeRepeatedJobId(outcomes: readonly Outcome[]): readonly Outcome[] {
  const jobIds = outcomes.map(({ claim }) => claim.record.jobId);
  const end = jobIds.findIndex((jobId, at) => jobId !== undefined && jobIds.indexOf(jobId) < at);
  return end === -1 ? outcomes : outcomes.slice(0, end);
}

/**
 * Records an outcome, unless the claim has expired. A cancelled or replaced job is deleted instead.
 */
export function outcomeOps(keys: JobKeys, outcome: Outcome): Operation<unknown> {
  const { claim } = outcome;
  const { id, record, hasOnePart } = claim;
  const endClaim = (operations: readonly Operation<unknown>[]) =>
    nested(
      [isHeld(keys, claim)],
      [op.delete(keys.claims + id), op.delete(keys.active + id), ...operations],
    );
  if (isLastAttempt(record)) return endClaim(discardOps(keys, id, record));
  if (outcome.type === "done") {
    // Why: the server finds one key in a hash table, but must search its ordered index for a range.
    const value = hasOnePart ? keys.partOf(id, 0) : keys.dataOf(id);
    return endClaim([...keys.freeJobIdOps(id, record), op.delete(value)]);
  }
  return endClaim([
    nested([isRecordUnchanged(keys, claim)], keepOps(keys, outcome), discardOps(keys, id, record)),
  ]);
}

/** Makes an interrupted job ready again. The caller deletes its record below `active`. */
export function requeueOps(keys: JobKeys, id: string, record: JobRecord): Operation<unknown>[] {
  if (isLastAttempt(record)) return discardOps(keys, id, record);
  // The item is still in its place, and no handler has seen it. Only a partial copy may exist.
  if (record.source !== undefined) return [op.delete(keys.dataOf(id))];
  return keys.waitAgainOps(id, record, null);
}

function keepOps(keys: JobKeys, outcome: Outcome): Operation<unknown>[] {
  const { id, record } = outcome.claim;
  if (outcome.type === "released") return requeueOps(keys, id, withoutAttempt(record));
  if (outcome.type === "retry") return keys.waitAgainOps(id, record, outcome.dueMs);
  return [
    ...keys.freeJobIdOps(id, record, true),
    op.put(keys.dead + id, JSON.stringify(record)),
    op.delete({ prefix: keys.dueHintsOf(id) }),
  ];
}

/** Deletes a cancelled or replaced job, whose item may still be in the queue. */
function discardOps(keys: JobKeys, id: string, record: JobRecord): Operation<unknown>[] {
  const values = [op.delete(keys.dataOf(id)), ...keys.deleteSourceOps(id, record)];
  return [...keys.freeJobIdOps(id, record), ...values];
}
