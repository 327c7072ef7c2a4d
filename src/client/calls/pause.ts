import type { Clock } from "../../base/clock.ts";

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

/** Waits for a promise, but no longer than `durationMs`. */
export async function waitAtMost(
  clock: Clock,
  durationMs: number,
  promise: Promise<unknown>,
): Promise<void> {
  const settled = new AbortController();
  try {
    await Promise.race([promise, pause(clock, durationMs, settled.signal)]);
  } finally {
    settled.abort();
  }
}
