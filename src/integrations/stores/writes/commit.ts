/** The one transaction that stores a key's edits. */
import type { KvorumClient } from "../../../client/client.ts";
import { failedWith, KvorumError } from "../../../client/errors.ts";
import { compare, op } from "../../../client/kv/txn.ts";
import { SessionLostError } from "../../../client/recipes/sessions/session.ts";
import { type Basis, basisOf, type Value, type WriteLock } from "./edit.ts";

/** A value to store. */
export interface Attempt {
  readonly key: Uint8Array;
  readonly value: Value;
  /** The state from which the value was computed, or null if it replaces any state. */
  readonly basis: Basis | null;
  /** Whether no edit applies to the basis. The server then only confirms that it is current. */
  readonly isEmpty: boolean;
  readonly lock: WriteLock | null;
}

/** The state of the key after an attempt. */
export interface Receipt extends Basis {
  readonly key: Uint8Array;
  /** Whether a watch reports the attempt. It does not for the delete of a missing key. */
  readonly hasEvent: boolean;
  /** Whether nothing was written, because the key had changed since the basis. */
  readonly isConflict: boolean;
}

/**
 * Sends an attempt.
 * @throws {SessionLostError} if its lock is not held
 */
export async function commit(
  client: KvorumClient,
  { key, value, basis, isEmpty, lock }: Attempt,
  signal: AbortSignal,
): Promise<Receipt> {
  const conditions = lock ? [compare.createRevision(lock.key, "==", lock.token)] : [];
  if (basis !== null) conditions.push(compare.modRevision(key, "==", basis.modRevision));
  const keepLease = basis !== null && basis.value !== null;
  const write = value === null ? op.delete(key) : op.put(key, value, { keepLease });
  const outcome = await client.txn().when(...conditions)
    .do(isEmpty ? op.range(key, { countOnly: true }) : write)
    .otherwise(...basis === null ? [] : [op.get(key)])
    .commit({ signal });
  const { revision } = outcome;
  if (outcome.succeeded) {
    const modRevision = value === null ? 0 : basis && isEmpty ? basis.modRevision : revision;
    const [result] = outcome.results;
    const hasEvent = "deleted" in result ? result.deleted > 0 : !isEmpty;
    return { key, value, modRevision, revision, hasEvent, isConflict: false };
  }
  const found = basisOf(outcome.results[0] ?? undefined, revision);
  if (basis === null || found.modRevision === basis.modRevision) throw lockLostError();
  return { ...found, key, hasEvent: false, isConflict: true };
}

/**
 * Refuses a write from a form that could not load its key, if the key has a value that the user may
 * read by now. A user who may only write passes.
 * @throws {KvorumError} if the key has a value that the user may read by now
 */
export async function checkBlindWrite(
  client: KvorumClient,
  key: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  try {
    if ((await client.range(key, { countOnly: true, signal })).count === 0) return;
  } catch (error) {
    if (failedWith(error, "permission denied")) return;
    throw error;
  }
  throw new KvorumError("FAILED_PRECONDITION", "cannot replace a value that has failed to load");
}

/** The error of a write whose lock is not held. */
export function lockLostError(): SessionLostError {
  return new SessionLostError("the write's lock is not held");
}
