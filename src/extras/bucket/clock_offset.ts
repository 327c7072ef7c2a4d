import type { Clock } from "../../base/clock.ts";
import { type ClockReading, msSince, readClocks } from "../../base/clock_reading.ts";

/** An HTTP date is rounded down to whole seconds. */
const RESOLUTION_MS = 1_000;
/** An estimate outranks slower clocks for this long after a response has agreed with it. */
const CONFIRMED_MS = 300_000;
/**
 * A larger step back is taken for a correction of the clock, unless this machine's clock disputes
 * it.
 */
const SPREAD_MS_MAX = 5_000;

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
 * A response bounds that offset to an interval of a little over a second. An estimate within it
 * stays, so a correct clock is never changed. One just outside moves to the nearest bound, which is
 * never further from the truth. One far outside starts again from the middle.
 */
export function nextClockOffsetMs(offsetMs: number, response: DatedResponse): number {
  const minMs = response.dateMs - response.arrivedMs;
  if (Number.isNaN(minMs)) return offsetMs;
  const maxMs = minMs + RESOLUTION_MS + response.elapsedMs;
  const nearestMs = Math.min(Math.max(offsetMs, minMs), maxMs);
  return Math.abs(nearestMs - offsetMs) > RESOLUTION_MS / 2 ? (minMs + maxMs) / 2 : nearestMs;
}

/**
 * Estimates the time of a bucket. Gateways behind one address may have different clocks. It follows
 * the fastest, as the lease clock does: a lease that is renewed by a slower one would expire early.
 *
 * Safety: other instances may never see a wrong date, so one that is far ahead lasts only until the
 * next.
 */
export class ServerClock {
  /** The server's clock minus this machine's. */
  offsetMs = 0;
  readonly #clock: Clock;
  #confirmed: ClockReading | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Takes the `Date` header of a response that has just arrived, or NaN. */
  observe(dateMs: number, sentAt: ClockReading): void {
    if (Number.isNaN(dateMs)) return;
    const timing = { arrivedMs: this.#clock.wallMs(), elapsedMs: msSince(sentAt, this.#clock) };
    const nextMs = nextClockOffsetMs(this.offsetMs, { dateMs, ...timing });
    const behindMs = this.offsetMs - nextMs;
    const isCorrection = behindMs > SPREAD_MS_MAX && Math.abs(this.offsetMs) > RESOLUTION_MS;
    const isSlower = behindMs > RESOLUTION_MS / 2 && !isCorrection;
    if (isSlower && this.#isConfirmed) return;
    // A slow response confirms nothing, and the middle of its interval may be far ahead.
    if (timing.elapsedMs < RESOLUTION_MS / 2) this.#confirmed = readClocks(this.#clock);
    else if (nextMs !== this.offsetMs) this.distrust();
    this.offsetMs = nextMs;
  }

  /** Lets the next response replace the estimate. */
  distrust(): void {
    this.#confirmed = null;
  }

  /**
   * Whether a recent response has agreed, and this machine's clock has not stepped forward since.
   */
  get #isConfirmed(): boolean {
    if (this.#confirmed === null) return false;
    const [nowMs, wallMs] = this.#confirmed;
    const elapsedMs = this.#clock.nowMs() - nowMs;
    const stepMs = this.#clock.wallMs() - wallMs - elapsedMs;
    return elapsedMs < CONFIRMED_MS && stepMs < RESOLUTION_MS / 2;
  }
}
