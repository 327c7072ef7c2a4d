/**
 * Paces the starts, or the stops, of a worker's functions. Each usually reads or writes a
 * checkpoint. A whole share of those at once would delay the lease's renewal until it expires.
 */
import type { Clock } from "../../../base/clock.ts";
import { waitAtMost } from "../../../platform/wait.ts";

/** 16 checkpoints of 80 kB take 2 s at 5 Mbit/s. With the default TTL, a renewal can wait 6.7 s. */
const WAVE_SIZE = 16;

/**
 * Runs steps in waves. The next wave begins when all steps of the last have ended, or else after a
 * timeout and one round trip. That round trip waits behind the requests that the steps have sent.
 */
export class Waves {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #roundTrip: () => Promise<unknown>;
  /** Each function begins a step that has not had its turn. */
  readonly #waiting = new Set<() => void>();
  #wave: Promise<void>[] = [];
  #isAdvancing = false;

  /** @param roundTrip Must not reject. */
  constructor(clock: Clock, timeoutMs: number, roundTrip: () => Promise<unknown>) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#roundTrip = roundTrip;
  }

  /**
   * Runs a step in its turn, or skips it if the signal aborts first.
   * @param step Must not reject.
   */
  run(signal: AbortSignal, step: () => Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve();
      const skip = () => {
        this.#waiting.delete(begin);
        resolve();
      };
      const begin = () => {
        this.#waiting.delete(begin);
        signal.removeEventListener("abort", skip);
        this.#wave.push(step().then(resolve));
      };
      signal.addEventListener("abort", skip);
      this.#waiting.add(begin);
      if (!this.#isAdvancing) this.#advance();
    });
  }

  async #advance(): Promise<void> {
    this.#isAdvancing = true;
    while (this.#waiting.size > 0) {
      if (this.#wave.length === WAVE_SIZE) {
        const ended = await waitAtMost(this.#clock, this.#timeoutMs, Promise.all(this.#wave));
        if (ended === undefined) await this.#roundTrip();
        this.#wave = [];
      }
      const [begin] = this.#waiting;
      begin?.();
    }
    this.#isAdvancing = false;
  }
}
