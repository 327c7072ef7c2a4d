import { backoffMs } from "../../base/backoff.ts";
import type { Prng } from "../../base/prng.ts";
import {
  SEARCH_MEMORY_MS,
  SEARCH_PAUSE,
  SOLE_SERVER_PAUSE,
  WAITING_PAUSE_MS_MAX,
} from "./better_server.ts";

/** Chooses the endpoints that a search for a better server tries, and pauses after each round. */
export class SearchPace {
  readonly #prng: Prng;
  #triedCount = 0;
  /** A random start spreads the clients of a failed server over the others. */
  #start = 0;
  /** `Infinity` during an attempt that `next` has allowed. */
  #nextAtMs = -Infinity;
  #endedMs = -Infinity;
  #hasReachedOther = false;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /**
   * Returns how many places after the current endpoint the next one is, or null in a pause. A sole
   * endpoint follows itself.
   */
  next(endpointCount: number, nowMs: number): number | null {
    if (nowMs < this.#nextAtMs) return null;
    if (nowMs - this.#nextAtMs > SEARCH_MEMORY_MS) {
      this.#triedCount = 0;
      this.#hasReachedOther = false;
      this.#start = this.#prng.between(0, roundOf(endpointCount));
    }
    this.#nextAtMs = Infinity;
    return 1 + (this.#start + this.#triedCount) % roundOf(endpointCount);
  }

  /**
   * Whether a pause has lasted too long for a waiting caller. A further attempt then leaves the
   * pauses as they are, so it delays no attempt after that caller has given up.
   */
  allowsExtra(nowMs: number): boolean {
    return nowMs - this.#endedMs >= WAITING_PAUSE_MS_MAX;
  }

  /** Whether the current attempt leaves endpoints that the search has never tried. */
  hasUntried(endpointCount: number): boolean {
    return this.#triedCount < endpointCount - 2;
  }

  /** Records that an attempt has reached another server than the client's own. */
  reachedOther(): void {
    this.#hasReachedOther = true;
  }

  /** Records the end of the attempt that `next` or `allowsExtra` has allowed. */
  ended(endpointCount: number, nowMs: number): void {
    this.#endedMs = nowMs;
    if (this.#nextAtMs !== Infinity) return;
    const rounds = ++this.#triedCount / roundOf(endpointCount);
    const pause = endpointCount > 1 || this.#hasReachedOther ? SEARCH_PAUSE : SOLE_SERVER_PAUSE;
    const pauseMs = Number.isInteger(rounds) ? backoffMs(pause, rounds - 1, this.#prng) : 0;
    this.#nextAtMs = nowMs + pauseMs;
  }

  /** Records that the client has moved, so that the next search starts at once. */
  succeeded(): void {
    this.#nextAtMs = -Infinity;
  }
}

/** The number of attempts in a round. */
function roundOf(endpointCount: number): number {
  return Math.max(1, endpointCount - 1);
}
