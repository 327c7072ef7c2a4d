import { backoffMs } from "../../base/backoff.ts";
import type { Prng } from "../../base/prng.ts";
import { SEARCH_MEMORY_MS, SEARCH_PAUSE } from "./better_server.ts";

/** Chooses the endpoints that a search for a better server tries, and pauses after each round. */
export class SearchPace {
  readonly #prng: Prng;
  #triedCount = 0;
  /** A random start spreads the clients of a failed server over the others. */
  #start = 0;
  #nextAtMs = -Infinity;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** Returns how many places after the current endpoint the next one is, or null in a pause. */
  next(endpointCount: number, nowMs: number): number | null {
    if (nowMs < this.#nextAtMs) return null;
    if (nowMs - this.#nextAtMs > SEARCH_MEMORY_MS) {
      this.#triedCount = 0;
      this.#start = this.#prng.between(0, endpointCount - 1);
    }
    this.#nextAtMs = Infinity;
    return 1 + (this.#start + this.#triedCount) % (endpointCount - 1);
  }

  /** Whether the current attempt leaves endpoints that the search has never tried. */
  hasUntried(endpointCount: number): boolean {
    return this.#triedCount < endpointCount - 2;
  }

  /** Records the end of the attempt that `next` has allowed. */
  ended(endpointCount: number, nowMs: number): void {
    const rounds = ++this.#triedCount / (endpointCount - 1);
    const pauseMs = Number.isInteger(rounds) ? backoffMs(SEARCH_PAUSE, rounds - 1, this.#prng) : 0;
    this.#nextAtMs = nowMs + pauseMs;
  }

  /** Records that the client has moved, so that the next search starts at once. */
  succeeded(): void {
    this.#nextAtMs = -Infinity;
  }
}
