/** Intervals on a test framework's fake timers, which fire less often during a long advance. */
// deno-lint-ignore-file kvorum/simulated -- these are a test's timers, which no simulator uses
import type { Stoppable } from "../base/clock.ts";

/**
 * A period stretches to this share of the fake time that has passed since the test last acted. A
 * member ticks every 5 ms, so an hour would otherwise have 720,000 ticks.
 */
const STRETCH_SHARE = 0.002;
/** The longest stretched period. Keys expire at most this late, and sessions still get renewed. */
const STRETCHED_MS_MAX = 800;
/**
 * A synchronous advance counts as one period, and only this many in a row count. Members exchange
 * no messages meanwhile, so more ticks would depose their leader, and leases would not age.
 */
const SYNCHRONOUS_PERIODS_MAX = 8;

const running = /* @__PURE__ */ new Set<FakeInterval>();

/** Whether an advance is under way. Vitest and Jest both use the clock of @sinonjs/fake-timers. */
function isAdvancing(): boolean {
  return Object(setTimeout).clock?.duringTick === true;
}

/**
 * Returns all intervals to their own periods, so that the cluster reacts on time to what the test
 * has just done. It has no effect during an advance, in which only timers act.
 */
export function onTestAction(): void {
  if (!isAdvancing()) running.forEach((interval) => interval.restart());
}

/** Calls a function at intervals of the fake timers that are installed now. */
export class FakeInterval implements Stoppable {
  readonly #set = setInterval.bind(globalThis);
  readonly #clear = clearInterval.bind(globalThis);
  readonly #periodMs: number;
  readonly #fn: () => void;
  #timer: ReturnType<typeof setInterval> | undefined;
  #delayMs = 0;
  #passedMs = 0;
  #synchronousPeriods = 0;

  constructor(periodMs: number, fn: () => void) {
    this.#periodMs = periodMs;
    this.#fn = fn;
    this.#arm();
    running.add(this);
  }

  /** Returns to the interval's own period. */
  restart(): void {
    this.#passedMs = this.#synchronousPeriods = 0;
    if (this.#delayMs > this.#periodMs) this.#arm();
  }

  /** Records that the event loop has run, and so has delivered the members' messages. */
  onRealPeriod(): void {
    this.#synchronousPeriods = 0;
  }

  stop(): void {
    running.delete(this);
    this.#clear(this.#timer);
  }

  #arm(): void {
    this.#clear(this.#timer);
    const stretchedMs = Math.min(STRETCHED_MS_MAX, Math.floor(this.#passedMs * STRETCH_SHARE));
    this.#delayMs = Math.max(this.#periodMs, stretchedMs);
    this.#timer = this.#set(() => {
      this.#clear(this.#timer);
      // This runs at the same fake time in an asynchronous advance, but after a synchronous one.
      Promise.resolve().then(() => this.#onPeriod());
    }, this.#delayMs);
  }

  #onPeriod(): void {
    if (!running.has(this)) return;
    this.#passedMs += this.#delayMs;
    this.#arm();
    if (isAdvancing() || this.#synchronousPeriods++ < SYNCHRONOUS_PERIODS_MAX) this.#fn();
  }
}
