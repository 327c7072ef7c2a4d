import type { Clock } from "../../base/clock.ts";
import type { Delay } from "../../base/delay.ts";
import type { Prng } from "../../base/prng.ts";
import { isBetter, USUAL_TOLERANCE } from "./better_server.ts";
import { SearchPace } from "./search_pace.ts";
import type { ServerChoice } from "./server_choice.ts";

/** How long the report of another server is used. */
const REPORT_MS_MAX = 3 * USUAL_TOLERANCE.proofMs;

/** Requests an endpoint's report. Resolves with null if there is none, and never rejects. */
export type ProbeDelay = (base: string) => Promise<Delay | null>;

/**
 * Looks for a better server for the watches of a `FetchTransport`. Its calls need no search,
 * because each attempt has a timeout.
 */
export class WatchSearch {
  readonly #choice: ServerChoice<string>;
  readonly #clock: Clock;
  readonly #pace: SearchPace;
  readonly #probe: ProbeDelay;
  #other: { readonly base: string; readonly delay: Delay; readonly atMs: number } | null = null;

  constructor(choice: ServerChoice<string>, clock: Clock, prng: Prng, probe: ProbeDelay) {
    this.#choice = choice;
    this.#clock = clock;
    this.#pace = new SearchPace(prng);
    this.#probe = probe;
  }

  /** Handles a report on a watch's stream. Returns the endpoint to move that watch to, or null. */
  onDelay(base: string, { currentMs }: Delay): string | null {
    if (currentMs < USUAL_TOLERANCE.delayMs) return null;
    const nowMs = this.#clock.nowMs();
    const other = this.#other;
    if (other !== null && nowMs - other.atMs <= REPORT_MS_MAX && isBetter(other.delay, currentMs)) {
      return nowMs - other.atMs >= USUAL_TOLERANCE.proofMs ? other.base : null;
    }
    const offset = this.#pace.next(this.#choice.servers.length, nowMs);
    if (offset !== null) this.#request(this.#choice.after(offset, base));
    return null;
  }

  async #request(base: string): Promise<void> {
    const delay = await this.#probe(base);
    const atMs = this.#clock.nowMs();
    this.#other = delay && { base, delay, atMs };
    this.#pace.ended(this.#choice.servers.length, atMs);
  }
}
