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
