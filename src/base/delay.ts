/** How well a server can serve. Clients compare these reports; they never decide safety. */

/** How long a server waits for its leader, disk, database or upstream server. */
export interface Delay {
  /** The longest wait that is in progress. It tells a client to look for another server. */
  readonly currentMs: number;
  /** The longest wait of the last seconds. It tells a client whether to come. */
  readonly recentMs: number;
}

/** The report of a healthy server. */
export const NO_DELAY: Delay = { currentMs: 0, recentMs: 0 };
/** A shorter delay is reported as none. */
const DELAY_MS_MIN = 500;
/** A longer delay is reported as this. */
export const DELAY_MS_MAX = 32_000;
/** The delay of a server that cannot serve, but does not know since when. */
export const OUTAGE_DELAY_MS = 4_000;
/** From this delay on, a client may leave its server. */
export const LEAVING_DELAY_MS_MIN = 1_000;
/** How often a server checks whether its report has changed. */
export const DELAY_CHECK_MS = 100;

/** A wait stays recent for one or two of these periods. */
const RECENT_PERIOD_MS = 4_000;

/** Builds a report. Its values only double or halve, so that a server rarely has to send one. */
export function delayOf(currentMs: number, recentMs: number): Delay {
  return { currentMs: roundDown(currentMs), recentMs: roundDown(Math.max(currentMs, recentMs)) };
}

function roundDown(delayMs: number): number {
  let stepMs = DELAY_MS_MAX;
  while (stepMs > delayMs && stepMs >= DELAY_MS_MIN) stepMs /= 2;
  return stepMs < DELAY_MS_MIN ? 0 : stepMs;
}

/** The longest of the recent waits. */
export class RecentWaits {
  #period = 0;
  #longestMs = 0;
  #previousMs = 0;

  add(waitMs: number, nowMs: number): void {
    this.#advance(nowMs);
    this.#longestMs = Math.max(this.#longestMs, waitMs);
  }

  longestMs(nowMs: number): number {
    this.#advance(nowMs);
    return Math.max(this.#longestMs, this.#previousMs);
  }

  #advance(nowMs: number): void {
    const period = Math.floor(nowMs / RECENT_PERIOD_MS);
    if (period === this.#period) return;
    this.#previousMs = period === this.#period + 1 ? this.#longestMs : 0;
    this.#longestMs = 0;
    this.#period = period;
  }
}
