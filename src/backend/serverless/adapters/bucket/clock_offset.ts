/** An HTTP date is rounded down to whole seconds. */
const RESOLUTION_MS = 1_000;

/** When a response was made, by both clocks. */
export interface DatedResponse {
  /** Its `Date` header (ms since 1970), or NaN. */
  readonly dateMs: number;
  /** This machine's wall clock when the response arrived. */
  readonly arrivedMs: number;
  /** How long the request took. */
  readonly elapsedMs: number;
}

/**
 * The next estimate of the server's clock minus this machine's.
 *
 * A response bounds that offset to an interval of a little over a second. An estimate within it stays,
 * so a correct clock is never changed. One just outside moves to the nearest bound, which is never
 * further from the truth. One far outside starts again from the middle.
 */
export function nextClockOffsetMs(offsetMs: number, response: DatedResponse): number {
  const minMs = response.dateMs - response.arrivedMs;
  if (Number.isNaN(minMs)) return offsetMs;
  const maxMs = minMs + RESOLUTION_MS + response.elapsedMs;
  const nearestMs = Math.min(Math.max(offsetMs, minMs), maxMs);
  return Math.abs(nearestMs - offsetMs) > RESOLUTION_MS / 2 ? (minMs + maxMs) / 2 : nearestMs;
}
