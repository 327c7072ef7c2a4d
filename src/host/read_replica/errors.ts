import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { OUTAGE_DELAY_MS } from "../../base/delay.ts";
import type { CallContext } from "../../api/call_context.ts";
import { rpcError } from "../../api/errors.ts";
import {
  errorFromStatus,
  isIdentityExpired,
  KvorumError,
  OutcomeUnknownError,
} from "../../client/errors.ts";
import { isRefusal } from "../../client/transport/write_outcome.ts";

/** The codes that a client does not retry, although they leave a write in doubt. */
const FINAL_CODES = /^(UNKNOWN|INTERNAL)$/;

/** Converts an error from the cluster into the error for the read replica's client. */
export function toForwardedError(error: unknown): unknown {
  if (error instanceof OutcomeUnknownError) {
    // etcd's clients match on such messages, as on that of a failed lock or election call.
    const { cause } = error;
    if (cause instanceof KvorumError && FINAL_CODES.test(cause.code) && !isRefusal(cause)) {
      return new RpcError(GrpcCode[cause.code], cause.message, { cause: error });
    }
    // A write with a request identity can be retried, unless the cluster has expired that identity.
    const isExpired = cause instanceof KvorumError && isIdentityExpired(cause);
    return rpcError(isExpired ? "identity expired" : "timed out", { cause: error });
  }
  if (!(error instanceof KvorumError)) return error;
  // The read replica is closing, not its client, which can retry on another server.
  if (error.code === "CANCELLED") return rpcError("stopped", { cause: error });
  return new RpcError(GrpcCode[error.code], error.message, { cause: error });
}

/**
 * The error of a write that has no known outcome at its deadline. A short deadline gets
 * `DEADLINE_EXCEEDED`, because a healthy cluster can miss it too. A longer one gets `UNAVAILABLE`,
 * which makes the client fail over.
 */
export function writeTimeoutError(cause: Error, { remoteDeadlineMs }: CallContext): RpcError {
  const isShort = (remoteDeadlineMs || Infinity) < OUTAGE_DELAY_MS;
  if (!isShort) return rpcError("timed out", { cause });
  const message = "kvorum: the read replica could not confirm the write before its deadline";
  return new RpcError(GrpcCode.DEADLINE_EXCEEDED, message, { cause });
}

/** Converts a server-side error into the error for an in-process client. */
export function toKvorumError(error: unknown): unknown {
  if (!(error instanceof RpcError)) return error;
  return error.cause instanceof KvorumError
    ? error.cause
    : errorFromStatus(error.code, error.message);
}
