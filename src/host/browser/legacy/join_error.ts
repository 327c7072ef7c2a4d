/** The error class that programs for release 0.1.0 catch when a replica does not open. */
import { type ErrorCode, KvorumError } from "../../../client/errors.ts";

/**
 * Why a browser replica did not open. `removed` no longer occurs.
 * @deprecated Use {@linkcode KvorumError.code}.
 */
export type JoinReason = "unreachable" | "refused" | "removed";

/**
 * The error of {@linkcode openBrowserReplica} when the cluster is unreachable or rejects the
 * replica.
 *
 * @deprecated Catch {@linkcode KvorumError}, which this extends, and use its `code`.
 *
 * @example Tell an unreachable cluster from rejected credentials
 * ```ts
 * import { JoinError } from "@kvorum/kvorum/browser";
 *
 * const error = new JoinError("unreachable", "no server responds");
 * if (error.code !== "UNAVAILABLE") throw error;
 * ```
 */
export class JoinError extends KvorumError {
  /** The name of the error class. */
  override name = "JoinError";
  /** Whether the cluster was unreachable or rejected the replica. */
  readonly reason: JoinReason;

  /** Creates the error. The default `code` follows from `reason`. */
  constructor(reason: JoinReason, message: string, code?: ErrorCode) {
    super(code ?? (reason === "unreachable" ? "UNAVAILABLE" : "PERMISSION_DENIED"), message);
    this.reason = reason;
  }
}

/** Returns an error with the class that 0.1.0 threw, and the name and code of later releases. */
export function toJoinError({ code, message }: KvorumError): JoinError {
  const isUnreachable = code === "UNAVAILABLE" || code === "DEADLINE_EXCEEDED";
  const error = new JoinError(isUnreachable ? "unreachable" : "refused", message, code);
  error.name = "KvorumError";
  return error;
}
