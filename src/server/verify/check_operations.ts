/**
 * The checker of the recorded operations. Every response names its revision, so the order of all
 * operations is known and linearizability needs no search.
 */
import type { Tally } from "./guarantees.ts";
import { type Batch, type Change, describeChanges, describeKey, type History } from "./history.ts";
import { isQueueKey } from "./locks.ts";
import { describeOperation, type Operation, type Response } from "./operations.ts";
import { REGISTERS } from "./registers.ts";

/**
 * Checks that revisions agree with real time, and that each write has its own. Needs no history.
 */
export function checkOrder(operations: readonly Operation[], tally: Tally): void {
  const writers = new Map<number, Operation>();
  for (const operation of operations) {
    const { response, follows } = operation;
    if (response === null) continue;
    const { revision, hasWritten } = response;
    const rival = hasWritten ? writers.get(revision) : undefined;
    if (rival !== undefined) {
      const evidence = [rival, operation].map(describeOperation);
      tally.violate("durability", `Two writes both got revision ${revision}`, ...evidence);
    }
    if (hasWritten) writers.set(revision, operation);
    if (!follows?.response || revisionFound(response) >= follows.response.revision) continue;
    tally.violate(
      hasWritten ? "durability" : "reads",
      "A request did not see a revision that an earlier response had reported",
      ...[follows, operation].map(describeOperation),
    );
  }
}

/** Checks each response against the state at its revision. */
export function checkResponses(
  operations: readonly Operation[],
  histories: readonly History[],
  tally: Tally,
): void {
  for (const operation of operations) {
    const { response } = operation;
    if (response === null) continue;
    const history = histories.find((it) =>
      it.hasStateAt(revisionFound(response)) && it.hasStateAt(response.revision)
    );
    if (history === undefined) continue;
    if (response.hasWritten) checkWritten(operation, history.batchAt(response.revision), tally);
    else checkRefusal(operation, response, history, tally);
    checkFound(operation, response, history, tally);
  }
}

/** Checks that one request accounts for each change, and for no other. */
export function checkChanges(
  operations: readonly Operation[],
  histories: readonly History[],
  tally: Tally,
): void {
  const causes = new Causes(operations);
  const applied = new Map<Operation, Batch>();
  for (const history of histories) {
    for (const batch of history.batches) {
      if (!batch.changes.some(needsRequest)) continue;
      tally.count("once");
      const cause = causes.take(batch);
      if (cause === undefined) {
        tally.violate("once", "No request accounts for a change", describeBatch(batch));
        continue;
      }
      const earlier = applied.get(cause);
      applied.set(cause, batch);
      if (earlier !== undefined) {
        const evidence = [describeOperation(cause), ...[earlier, batch].map(describeBatch)];
        tally.violate("once", "One write changed two revisions", ...evidence);
      } else if (!cause.isOutcomeUnknown && !cause.response?.hasWritten) {
        const evidence = [describeOperation(cause), describeBatch(batch)];
        tally.violate("once", "A write was applied although it had failed", ...evidence);
      } else checkAtomic(cause, batch, history, tally);
    }
  }
}

/** Whether a recorded request must have made a change, and not an expiry or a lock's recipe. */
function needsRequest({ key, value }: Change): boolean {
  return value === null ? REGISTERS.includes(key) : !isQueueKey(key);
}

/** Finds the request behind a batch: a put by its value, and any other by its revision or key. */
class Causes {
  readonly #putsByValue = new Map<string, Operation>();
  /** Deletes and increments: those that were acknowledged, and those of unknown outcome. */
  readonly #othersByRevision = new Map<number, Operation>();
  readonly #unknownOthers: Operation[] = [];

  constructor(operations: readonly Operation[]) {
    for (const operation of operations) {
      const { request, response, isOutcomeUnknown } = operation;
      if ("value" in request) {
        for (const key of request.keys) this.#putsByValue.set(`${key}=${request.value}`, operation);
      } else if (response?.hasWritten) this.#othersByRevision.set(response.revision, operation);
      else if (isOutcomeUnknown && request.kind !== "read") this.#unknownOthers.push(operation);
    }
  }

  /** A delete or increment of unknown outcome is returned only once. */
  take({ revision, changes: [{ key, value }] }: Batch): Operation | undefined {
    const kind = value === null ? "delete" : "increment";
    const fits = ({ request }: Operation) => request.kind === kind && request.keys[0] === key;
    const put = value === null ? undefined : this.#putsByValue.get(`${key}=${value}`);
    if (put !== undefined) return put;
    const acknowledged = this.#othersByRevision.get(revision);
    if (acknowledged !== undefined && fits(acknowledged)) return acknowledged;
    const index = this.#unknownOthers.findIndex(fits);
    return index < 0 ? undefined : this.#unknownOthers.splice(index, 1)[0];
  }
}

/** The revision whose state a request found. */
function revisionFound({ revision, hasWritten }: Response): number {
  return hasWritten ? revision - 1 : revision;
}

/** Whether a change is one that an operation requested. */
function isEffectOf({ request, response }: Operation, { key, value }: Change): boolean {
  if (!request.keys.includes(key)) return false;
  if (request.kind === "increment") return response === null || value === `${response.count}`;
  return value === ("value" in request ? request.value : null);
}

function checkWritten(operation: Operation, batch: Batch | undefined, tally: Tally): void {
  tally.count("durability");
  if (batch?.changes.some((change) => isEffectOf(operation, change))) return;
  tally.violate(
    "durability",
    "An acknowledged write is not in the history",
    describeOperation(operation),
    `the history has at that revision: ${describeChanges(batch)}`,
  );
}

/** Checks that a swap which did not write had a false condition. */
function checkRefusal(
  operation: Operation,
  { revision }: Response,
  history: History,
  tally: Tally,
): void {
  const { request } = operation;
  if (request.kind !== "swap") return;
  tally.count("transactions");
  const state = history.keyAt(request.keys[0], revision);
  if ((state?.modRevision ?? 0) !== request.ifRevision) return;
  tally.violate(
    "transactions",
    "A transaction failed although its condition held",
    describeOperation(operation),
    `the history has at revision ${revision}: ${describeKey(request.keys[0], state)}`,
  );
}

function checkFound(
  operation: Operation,
  response: Response,
  history: History,
  tally: Tally,
): void {
  if (response.found.length > 0) tally.count("reads");
  const revision = revisionFound(response);
  for (const [key, state] of response.found) {
    const expected = describeKey(key, history.keyAt(key, revision));
    if (describeKey(key, state) === expected) continue;
    tally.violate(
      "reads",
      "A response differs from the state at its revision",
      describeOperation(operation),
      `the history has at revision ${revision}: ${expected}`,
    );
  }
}

/** Checks that a request changed all of its keys at once, and only if its condition held. */
function checkAtomic(cause: Operation, batch: Batch, history: History, tally: Tally): void {
  const { request } = cause;
  const isWhole = batch.changes.length === request.keys.length &&
    batch.changes.every((change) => isEffectOf(cause, change));
  if (!isWhole) {
    const evidence = [describeOperation(cause), describeBatch(batch)];
    tally.violate("transactions", "A revision does not hold exactly one write", ...evidence);
  }
  if (request.kind !== "swap") return;
  tally.count("transactions");
  const before = history.keyAt(request.keys[0], batch.revision - 1);
  if ((before?.modRevision ?? 0) === request.ifRevision) return;
  tally.violate(
    "transactions",
    "A transaction wrote although its condition was false",
    describeOperation(cause),
    `the history has before revision ${batch.revision}: ${describeKey(request.keys[0], before)}`,
  );
}

function describeBatch(batch: Batch): string {
  return `the history has at revision ${batch.revision}: ${describeChanges(batch)}`;
}
