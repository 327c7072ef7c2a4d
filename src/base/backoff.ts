import type { Prng } from "./prng.ts";

/** The bounds of an exponential backoff. */
export interface Backoff {
  /** The delay before the first retry. */
  readonly minMs: number;
  /** The longest delay. */
  readonly maxMs: number;
}

/**
 * The delay before the next retry: `minMs`, doubled for each earlier retry, up to `maxMs`.
 * @param prng Adds jitter: the delay is then drawn between half and all of that value.
 */
export function backoffMs({ minMs, maxMs }: Backoff, retries: number, prng?: Prng): number {
  const fullMs = Math.min(maxMs, minMs * 2 ** Math.min(retries, 64));
  return prng === undefined ? fullMs : fullMs * (0.5 + 0.5 * prng.next());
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
