import type { DeferredRange, MvccReason, RangeResult } from "../mvcc/results.ts";

/**
 * Why the state machine rejected a command. `api/errors.ts` maps each reason to etcd's code and
 * message.
 */
export type Reason =
  | MvccReason
  | "lease not found"
  | "invalid ttl"
  | "lease ttl too large"
  | "no space"
  | "corrupt"
  | "malformed command"
  | "identity expired"
  | "member not found"
  | "member exists"
  | "peer url exists"
  | "too many learners"
  | "not a learner"
  | "user name empty"
  | "user exists"
  | "user not found"
  | "role name empty"
  | "role exists"
  | "role not found"
  | "role not granted"
  | "permission not given"
  | "permission not granted"
  | "invalid auth management"
  | "no root user"
  | "root lacks role"
  | "authentication off"
  | "old auth revision"
  | "invalid numbering"
  | "invalid journal"
  | "journals overlap"
  | "journals too large"
  | "permission denied";

/** The result of one command: a response, or the reason why nothing changed. */
export interface CommandResult {
  readonly reason: Reason | null;
  /**
   * The response message without its header, or null if `reason` is set. Its type depends on the
   * command kind.
   */
  readonly response: unknown;
  /** Deferred ranges that are still missing from the response. */
  readonly pending?: readonly PendingRange[];
  /** The store's revision after the command, for the response header. */
  readonly revision: number;
}

/**
 * An expensive range of a transaction, deferred until after the command. It reads the store as the
 * transaction saw it and changes nothing, so only the member that serves the client runs it.
 */
export interface PendingRange {
  readonly pass: DeferredRange;
  /** Inserts the range's result into the transaction's response. */
  readonly settle: (result: RangeResult) => void;
}

/** A transaction response with deferred ranges. */
export class PartialResponse {
  readonly response: object;
  readonly pending: readonly PendingRange[];

  constructor(response: object, pending: readonly PendingRange[]) {
    this.response = response;
    this.pending = pending;
  }
}
