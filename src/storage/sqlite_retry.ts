import { sleep } from "../base/sleep.ts";
import { backoffMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { PLATFORM_CLOCK } from "../platform/clock.ts";
import { PLATFORM_PRNG } from "../platform/prng.ts";
import { retrying } from "../platform/wait.ts";

/** Shorter than the timeout of a serverless store's calls, so that its error names the lock. */
export const LOCK_WAIT_MS_MAX = 3_000;
/** Another writer holds the lock for about one fsync. */
const RETRY = { minMs: 1, maxMs: 16 };

/** Options for {@linkcode retryWhileLocked}. */
interface RetryOptions {
  /** Ends the retries early. */
  readonly signal?: AbortSignal;
  readonly clock?: Clock;
}

/**
 * Retries a commit to a Deno KV file, or its opening, while another connection holds SQLite's write
 * lock. Deno retries reads itself. Rejects with Deno's error if the lock is held for
 * `LOCK_WAIT_MS_MAX`.
 *
 * Safety: SQLite refuses the lock before the commit's first change, and a retry repeats its checks.
 * Ref: denoland/denokv, `atomic_write_once` in sqlite/backend.rs
 */
export async function retryWhileLocked<T>(
  attempt: () => Promise<T>,
  { signal, clock = PLATFORM_CLOCK }: RetryOptions = {},
): Promise<T> {
  const deadlineAtMs = clock.nowMs() + LOCK_WAIT_MS_MAX;
  return await retrying(attempt, async (error, retries) => {
    // Deno's error for SQLITE_BUSY has no code, only this text.
    const isLocked = error instanceof Error && error.message.includes("database is locked");
    if (!isLocked || clock.nowMs() >= deadlineAtMs) throw error;
    const delayMs = backoffMs(RETRY, retries, PLATFORM_PRNG);
    await sleep(clock, delayMs);
    if (signal?.aborted) throw error;
  });
}
