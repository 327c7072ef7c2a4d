/** The errors that a client throws. */
import { GrpcCode } from "../base/rpc_error.ts";
import { type Condition, reportsCondition } from "../proto/conditions.ts";
import { brand } from "./realms.ts";

/** Error codes, named as in gRPC. They are stable across versions. */
export type ErrorCode =
  | "CANCELLED"
  | "UNKNOWN"
  | "INVALID_ARGUMENT"
  | "DEADLINE_EXCEEDED"
  | "NOT_FOUND"
  | "ALREADY_EXISTS"
  | "PERMISSION_DENIED"
  | "RESOURCE_EXHAUSTED"
  | "FAILED_PRECONDITION"
  | "ABORTED"
  | "OUT_OF_RANGE"
  | "UNIMPLEMENTED"
  | "INTERNAL"
  | "UNAVAILABLE"
  | "DATA_LOSS"
  | "UNAUTHENTICATED";

/** The codes by their gRPC number. A failure with status 0 (OK) is `UNKNOWN`. */
const CODES = /* @__PURE__ */ Object.keys(GrpcCode).with(0, "UNKNOWN") as readonly ErrorCode[];

/** Options of a {@linkcode KvorumError}. */
export interface KvorumErrorOptions extends ErrorOptions {
  /** Whether the same call may succeed later; see {@linkcode KvorumError.retryable}. */
  readonly retryable?: boolean;
}

/**
 * A failed call. Branch on {@linkcode KvorumError.code}; the message may change between versions.
 *
 * @example Handle one error code
 * ```ts
 * import { KvorumError } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 *
 * try {
 *   await cluster.client.leases.revoke(7n);
 * } catch (error) {
 *   if (!(error instanceof KvorumError) || error.code !== "NOT_FOUND") throw error;
 *   console.log(error.message, error.retryable); // no such lease, now or later: false
 * }
 * ```
 */
export class KvorumError extends Error {
  static {
    brand(this, "KvorumError");
  }

  /** The name of the error class. */
  override name = "KvorumError";
  /** The stable error code. */
  readonly code: ErrorCode;
  /**
   * Whether the call had no effect and may succeed later. The client has already retried it until
   * its deadline.
   */
  readonly retryable: boolean;

  /** Creates an error with the given code. */
  constructor(code: ErrorCode, message: string, options: KvorumErrorOptions = {}) {
    super(message, options);
    this.code = code;
    this.retryable = options.retryable ?? false;
  }
}

/**
 * A write was sent but got no response. It is applied once or not at all, and may still be on its
 * way, so a read cannot show that it has failed. If the client sends one write at a time, its next
 * successful write settles the outcome: the failed write has taken effect by then, or never will.
 *
 * @example Find out whether the write was applied
 * ```ts
 * import { OutcomeUnknownError } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * try {
 *   await cluster.client.put("orders/7", "paid");
 * } catch (error) {
 *   if (!(error instanceof OutcomeUnknownError)) throw error;
 *   await cluster.client.put("orders/7/checked", ""); // The failed put cannot follow this one.
 *   console.log("the order is", (await cluster.client.get("orders/7"))?.text());
 * }
 * ```
 */
export class OutcomeUnknownError extends KvorumError {
  static {
    brand(this, "OutcomeUnknownError");
  }

  /** The name of the error class. */
  override name = "OutcomeUnknownError";
}

/**
 * A watch or read requested a revision that has been compacted.
 *
 * @example Find the oldest revision that a watch can start from
 * ```ts
 * import { CompactedError } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * const { revision } = await client.put("a", "1");
 * await client.put("a", "2");
 * await client.compact(revision + 1);
 *
 * try {
 *   for await (const batch of client.watch("a", { startRevision: revision })) console.log(batch);
 * } catch (error) {
 *   if (!(error instanceof CompactedError)) throw error;
 *   console.log("history starts at", error.compactRevision);
 * }
 * ```
 */
export class CompactedError extends KvorumError {
  static {
    brand(this, "CompactedError");
  }

  /** The name of the error class. */
  override name = "CompactedError";
  /** The oldest available revision, or 0 if the server did not report it. */
  readonly compactRevision: number;

  /** Creates the error for a store compacted at `compactRevision`. */
  constructor(compactRevision: number) {
    super("OUT_OF_RANGE", COMPACTED);
    this.compactRevision = compactRevision;
  }
}

const COMPACTED = "etcdserver: mvcc: required revision has been compacted";

/**
 * Converts a server's gRPC status and message to an error.
 * @param mayLogIn Whether the client can log in again, which makes an expired login retryable.
 */
export function errorFromStatus(status: number, message: string, mayLogIn = false): KvorumError {
  if (reportsCondition(message, "compacted")) return new CompactedError(0);
  const code = CODES[status] ?? "UNKNOWN";
  // A learner rejects requests that another member would serve, so the client fails over.
  const retryable = code === "UNAVAILABLE" || reportsCondition(message, "learner") ||
    reportsCondition(message, "busy") || mayLogIn && reportsCondition(message, "login required");
  // etcd's clients match this text, so the server cannot add to it.
  const advice = message.endsWith("operations in txn request")
    ? ": split it, or raise the limit, which is 128 by default: maxTxnOps in a program, or " +
      "max-txn-ops in a server's configuration"
    : "";
  return new KvorumError(code, message + advice, { retryable });
}

/** Whether a call failed because the server reported `condition`. */
export function failedWith(error: unknown, condition: Condition): boolean {
  return error instanceof KvorumError && reportsCondition(error.message, condition);
}

/** Whether a call failed because the cluster was unreachable or did not respond. */
export function isOutage(error: unknown): boolean {
  return error instanceof KvorumError &&
    (error.retryable || error.code === "DEADLINE_EXCEEDED" || error.code === "UNAVAILABLE");
}

/** Whether the server is overloaded. It is healthy, and did not execute the call. */
export function isBusy({ message }: KvorumError): boolean {
  return reportsCondition(message, "busy");
}

/** Whether a read exceeded the byte limit of a paged store, so that a smaller page may succeed. */
export function isTooMuchData(error: unknown): boolean {
  return failedWith(error, "page too large");
}

/** Whether the client must log in again. The server did not execute the call. */
export function isLoginExpired({ retryable, message }: KvorumError): boolean {
  return retryable && reportsCondition(message, "login required");
}

/** Whether a login failed because authentication is disabled. */
export function isAuthDisabled(error: unknown): boolean {
  return failedWith(error, "authentication off");
}

/**
 * Whether the cluster no longer has the result of a retried write: it is too old, or was too large
 * to keep.
 */
export function isIdentityExpired({ message }: KvorumError): boolean {
  return reportsCondition(message, "identity expired");
}

/** Wraps the error of a write that may have been applied. */
export function outcomeUnknown(error: KvorumError): OutcomeUnknownError {
  const message = `the write may have been applied: ${error.message}`;
  return new OutcomeUnknownError(error.code, message, { cause: error });
}

/** Ends the message of a failed write that was not resent, because the server is etcd. */
export const NOT_RESENT = "the server cannot deduplicate a retry";

const OFFLINE = "offline: the write was not sent";

/** The error for a write that a browser replica did not send, because it has no connection. */
export function offlineError(reason: string): KvorumError {
  return new KvorumError("UNAVAILABLE", `${OFFLINE}: ${reason}`, { retryable: true });
}

/** Whether a browser replica rejected a write because it has no connection. */
export function isOffline({ message }: KvorumError): boolean {
  return message.startsWith(OFFLINE);
}

/** The error of a call whose request of a Worker has ended, for those that share its result. */
export function requestEndedError(): KvorumError {
  return new KvorumError("CANCELLED", "the Worker's request that made the call has ended");
}

/** The error of a call that its client's `close` has ended. */
export function closedError(): KvorumError {
  return new KvorumError("CANCELLED", "the client is closed");
}
