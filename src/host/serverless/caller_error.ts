import {
  DatabaseUnavailableError,
  explain,
  RequestRejectedError,
} from "../../backend/serverless/errors.ts";
import { messageOf } from "../../base/error_message.ts";
import { KvorumError } from "../../client/errors.ts";

/**
 * Turns a failed call into the client's error type, with the driver's message: the caller owns the
 * database.
 */
export function forCaller(action: string, error: unknown): unknown {
  if (error instanceof RequestRejectedError) {
    const { cause } = error;
    return new KvorumError("FAILED_PRECONDITION", `Cannot ${action}: ${explain(cause)}`, { cause });
  }
  if (!(error instanceof DatabaseUnavailableError)) return error;
  const { kind, cause } = error;
  const message = `Cannot ${action}: the ${kind} database is unavailable: ${messageOf(cause)}`;
  return new KvorumError("UNAVAILABLE", message, { retryable: true, cause });
}
