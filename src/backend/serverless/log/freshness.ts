import type { Clock } from "../../../base/clock.ts";

/** A reading of both clocks. The monotonic one may stop while a host freezes the instance. */
export interface Instant {
  readonly nowMs: number;
  readonly wallMs: number;
}

/** The longest gap between two failed calls in one outage: a call's timeout plus the backoff. */
const RETRY_GAP_MS = 5_000;
const NEVER: Instant = { nowMs: -Infinity, wallMs: -Infinity };

/** Tracks how far an instance's copy of the store may be behind the database. */
export class Freshness {
  /** A copy this old must be refreshed before it serves a serializable read. */
  readonly ageMsMax: number;
  readonly #clock: Clock;
  #confirmed = NEVER;
  /** The end of the unbroken series of attempts that started at `#confirmed`. */
  #attempted = NEVER;

  constructor(clock: Clock, ageMsMax: number) {
    this.#clock = clock;
    this.ageMsMax = ageMsMax;
  }

  /** This instance has applied every entry that was committed before this instant. */
  get confirmed(): Instant {
    return this.#confirmed;
  }

  /** The copy holds every entry that was committed more than this long ago. */
  get ageMs(): number {
    return this.#since(this.#confirmed);
  }

  /**
   * Whether the copy is only behind because of an outage, not because the instance slept. Such a
   * copy still serves serializable reads, like a Raft member without a leader.
   */
  get isBestEffort(): boolean {
    return this.#since(this.#attempted) <= this.ageMsMax + RETRY_GAP_MS;
  }

  /** The current instant. Take it before a database call, and pass it to `confirm` afterwards. */
  now(): Instant {
    return { nowMs: this.#clock.nowMs(), wallMs: this.#clock.wallMs() };
  }

  /** Records that a call which started at `started` has reached the tip. */
  confirm(started: Instant): void {
    if (started.nowMs >= this.#confirmed.nowMs) this.#confirmed = this.#attempted = started;
  }

  /** Records a failed read. */
  fail(): void {
    if (this.isBestEffort) this.#attempted = this.now();
  }

  #since({ nowMs, wallMs }: Instant): number {
    return Math.max(this.#clock.nowMs() - nowMs, this.#clock.wallMs() - wallMs);
  }
}
