import type { Clock } from "../../base/clock.ts";
import { type ClockReading, msSince, readClocks } from "../../base/clock_reading.ts";

/**
 * Measures the time since a write was first sent. A server that may have forgotten a write of that
 * age reports an unknown outcome instead of applying the retry.
 */
export class WriteAge {
  readonly #clock: Clock;
  readonly #earlierMs: number;
  #first: ClockReading | null = null;

  /** @param earlierMs The age of a relayed retry when it arrived. */
  constructor(clock: Clock, earlierMs = 0) {
    this.#clock = clock;
    this.#earlierMs = earlierMs;
    if (earlierMs > 0) this.nextAttemptMs();
  }

  /** Call it for each attempt. Returns zero for the first, and a positive integer for a retry. */
  nextAttemptMs(): number {
    if (this.#first !== null) {
      return Math.ceil(this.#earlierMs + Math.max(1, msSince(this.#first, this.#clock)));
    }
    this.#first = readClocks(this.#clock);
    return 0;
  }
}
