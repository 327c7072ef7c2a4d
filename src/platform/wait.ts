/** Helpers that wait for a promise, with a timeout or with retries. */
import type { Clock } from "../base/clock.ts";

/** Waits for a duration. Resolves early, and does not reject, if the signal aborts. */
export function pause(clock: Clock, durationMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted || durationMs <= 0) return resolve();
    const end = () => {
      timer.stop();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = clock.after(durationMs, end);
    signal.addEventListener("abort", end);
  });
}

/** Waits for a promise, and resolves with undefined if that takes longer than `durationMs`. */
export async function waitAtMost<T>(
  clock: Clock,
  durationMs: number,
  promise: Promise<T>,
): Promise<T | undefined> {
  const settled = new AbortController();
  try {
    return await Promise.race([
      promise,
      pause(clock, durationMs, settled.signal) as Promise<undefined>,
    ]);
  } finally {
    settled.abort();
  }
}

/**
 * Waits for a promise. Rejects with `toError()` after `durationMs`, or with the signal's reason.
 */
export async function deadline<T>(
  clock: Clock,
  durationMs: number,
  promise: Promise<T>,
  toError: () => Error,
  signal?: AbortSignal,
): Promise<T> {
  const { promise: ended, reject } = Promise.withResolvers<never>();
  const onAbort = () => reject(signal?.reason);
  const timer = clock.after(durationMs, () => reject(toError()));
  if (signal?.aborted) onAbort();
  signal?.addEventListener("abort", onAbort);
  try {
    return await Promise.race([promise, ended]);
  } finally {
    timer.stop();
    signal?.removeEventListener("abort", onAbort);
  }
}

/**
 * Repeats `attempt` until it succeeds.
 * @param onFailure Throws to give up, or else may delay the next attempt. `retries` counts from 0.
 */
export async function retrying<T>(
  attempt: () => Promise<T>,
  onFailure: (error: unknown, retries: number) => void | Promise<void>,
): Promise<T> {
  for (let retries = 0;; retries++) {
    try {
      return await attempt();
    } catch (error) {
      await onFailure(error, retries);
    }
  }
}
