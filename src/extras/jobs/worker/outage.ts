import { warnOnce } from "../../../platform/warnings.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { KvorumError } from "../../../client/errors.ts";

/** How often a worker with `untilEmpty` checks whether its store is unreachable. */
const CHECK_MS = 5_000;

/**
 * Runs a worker that has the option `untilEmpty`, and logs its first outage. The caller could
 * otherwise mistake an unreachable store for an empty queue.
 * @throws {KvorumError} if the caller's signal has ended the worker during an outage
 */
export async function reportingOutage(
  { clock, status }: KvorumClient,
  signal: AbortSignal | null | undefined,
  run: (onResponse: () => void) => Promise<void>,
): Promise<void> {
  let hasResponded = false;
  const timer = clock.every(CHECK_MS, () => {
    if (hasResponded && status.state !== "lost") return;
    warnOnce(`work is waiting for the store: ${status.reason}`);
    timer.stop();
  });
  await run(() => hasResponded = true).finally(() => timer.stop());
  if (!signal?.aborted) return;
  const isTimeout = Object(signal.reason).name === "TimeoutError";
  if (status.state !== "lost" && (hasResponded || !isTimeout)) return;
  const message = `work was stopped before it could tell whether jobs are due: ${status.reason}`;
  const code = isTimeout ? "DEADLINE_EXCEEDED" : "UNAVAILABLE";
  throw new KvorumError(code, message, { cause: signal.reason });
}
