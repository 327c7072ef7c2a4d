import { backoffMs } from "../../../base/backoff.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Prng } from "../../../base/prng.ts";
import { retrying } from "../../../platform/wait.ts";
import { Waits } from "../../waits.ts";
import { DatabaseUnavailableError } from "../errors.ts";
import type { GuardedDatabase } from "./guarded_database.ts";

/** Long enough for a paused database: Aurora takes 30 s or more to resume after a day's pause. */
const OPEN_TIMEOUT_MS = 60_000;
/** A database that has woken is noticed within a second. */
const RETRY = { minMs: 50, maxMs: 1_000 };

/** How long opening a store waits for its database. */
export interface OpenOptions {
  readonly clock: Clock;
  readonly prng: Prng;
  /** No attempt starts after this time (ms). */
  readonly openTimeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Repeats `attempt` while the database is unavailable. Aborting the signal stops the database.
 *
 * @throws the last error once the timeout has passed, or the signal's reason
 */
export async function retryWhileUnavailable<T>(
  database: GuardedDatabase,
  { clock, prng, signal, openTimeoutMs }: OpenOptions,
  attempt: () => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted();
  const deadlineAtMs = clock.nowMs() + (openTimeoutMs ?? database.openTimeoutMs ?? OPEN_TIMEOUT_MS);
  const waits = new Waits();
  const onAbort = () => {
    database.stop(new Error("Opening the store was aborted"));
    waits.rejectAll(signal?.reason);
  };
  signal?.addEventListener("abort", onAbort);
  try {
    const result = await retrying(attempt, async (error, retries) => {
      signal?.throwIfAborted();
      const pauseMs = backoffMs(RETRY, retries, prng);
      const isLate = clock.nowMs() + pauseMs >= deadlineAtMs;
      if (!(error instanceof DatabaseUnavailableError) || isLate) throw error;
      await waits.wait(clock, pauseMs);
    });
    signal?.throwIfAborted();
    return result;
  } finally {
    signal?.removeEventListener("abort", onAbort);
  }
}
