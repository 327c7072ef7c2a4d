import { PLATFORM_CLOCK } from "../../../../platform/clock.ts";
import { deadline } from "../../../../platform/wait.ts";

/** The error of a wait that has reached its limit. */
export class TimeLimitError extends Error {
  override name = "TimeLimitError";
}

/**
 * Ends the wait for `promise` after `timeoutMs`, or when `signal` aborts.
 *
 * @param what What the caller waits for, for the error message.
 * @throws {TimeLimitError}
 */
export function withTimeLimit<T>(
  promise: Promise<T>,
  timeoutMs: number,
  what: string,
  signal: AbortSignal,
): Promise<T> {
  const toError = () => new TimeLimitError(`no ${what} within ${timeoutMs} ms`);
  return deadline(PLATFORM_CLOCK, timeoutMs, promise, toError, signal);
}
