/**
 * Converts failures to the errors that clients see. `error_table.ts` has their gRPC codes and
 * texts; HTTP statuses follow from the codes.
 */
import { GrpcCode, RpcError } from "../base/rpc_error.ts";
import { SlicesTimeoutError } from "../base/slice_scheduler.ts";
import { MemberError } from "../backend/errors.ts";
import { CorruptedPageError } from "../core/mvcc/paged/page_format.ts";
import { type ApiReason, ERROR_TABLE } from "./error_table.ts";

/** The error for a reason in the table. */
export function rpcError(reason: ApiReason, options?: ErrorOptions): RpcError {
  const [code, text] = ERROR_TABLE[reason] ?? [GrpcCode.UNKNOWN, reason];
  return new RpcError(code, text, options);
}

/**
 * The error for a request that arrives while a capacity limit is reached. Clients recognize the
 * ending "too many requests" and retry.
 *
 * @param limit The limit with its value and unit, such as "50000 watches per stream".
 */
export function limitError(limit: string): RpcError {
  return new RpcError(
    GrpcCode.UNKNOWN,
    `kvorum: the limit of ${limit} is reached: too many requests`,
  );
}

/**
 * Converts any thrown value to an `RpcError`. An unexpected one becomes "internal error"; its cause
 * is for the log and never reaches the client.
 */
export function toRpcError(thrown: unknown): RpcError {
  if (thrown instanceof RpcError) return thrown;
  if (thrown instanceof MemberError) return rpcError(thrown.reason, { cause: thrown });
  // The work of one request is bounded, so a timeout means that the server is overloaded.
  if (thrown instanceof SlicesTimeoutError) return rpcError("too many requests", { cause: thrown });
  if (thrown instanceof CorruptedPageError) {
    // By this suffix a client knows that an earlier attempt of a write may have been applied.
    const message = `kvorum: ${thrown.message}: request rejected`;
    return new RpcError(GrpcCode.DATA_LOSS, message, { cause: thrown });
  }
  if (thrown instanceof DOMException) {
    if (thrown.name === "AbortError") return rpcError("canceled", { cause: thrown });
    if (thrown.name === "TimeoutError") return rpcError("deadline exceeded", { cause: thrown });
  }
  return new RpcError(GrpcCode.INTERNAL, INTERNAL_ERROR, { cause: thrown });
}

const INTERNAL_ERROR = "kvorum: internal error";

/** Receives unexpected errors. The client sees only "internal error"; `cause` has the original. */
export type OnInternalError = (error: Error, operation: string) => void;

/** Like {@linkcode toRpcError}, but also reports an unexpected error. */
export function reported(thrown: unknown, operation: string, report: OnInternalError): RpcError {
  const error = toRpcError(thrown);
  if (error.message === INTERNAL_ERROR || thrown instanceof CorruptedPageError) {
    report(error, operation);
  }
  return error;
}

/** The error for a request that breaks a rule of Kvorum's own. */
export function invalidRequest(problem: string): RpcError {
  return new RpcError(GrpcCode.INVALID_ARGUMENT, `kvorum: ${problem}`);
}
