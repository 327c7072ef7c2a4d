/** Intervals on a test framework's fake timers, which fire less often during a long advance. */
// deno-lint-ignore-file kvorum/simulated -- these are a test's timers, which no simulator uses
import type { Clock, Stoppable } from "../base/clock.ts";
import { TIMER_MS_MAX } from "../base/limits.ts";

/**
 * Every period grows by its own length for each such span of fake time since the last call,
 * fault or expiry. A member ticks every 5 ms, so an hour would otherwise have 720,000 ticks.
 */
const STRETCH_SPAN_MS = 2_500;
/** A member then ticks every 0.8 s, which is less than the shortest TTL. */
const STRETCH_MAX = 160;
/**
 * A synchronous advance counts as one period, and only this many in a row count. Members exchange
 * no messages meanwhile, so more ticks would depose their leader, and leases would not age.
 */
const SYNCHRONOUS_PERIODS_MAX = 8;

/** The stretch ends this long before an expiry, so that a stretched tick cannot pass it. */
const EXPIRY_NOTICE_MS = 1_000;
/** A check for an expiry visits every lease, so it runs at most this often. */
const EXPIRY_CHECK_MS = 100;

const running = /* @__PURE__ */ new Set<FakeInterval>();

/**
 * Whether an advance is under way. Vitest and Jest both use the clock of @sinonjs/fake-timers. It
 * misses some advances, such as one that `shouldAdvanceTime` has interrupted, so only speed may
 * depend on it.
 */
function isAdvancing(): boolean {
  return Object(setTimeout).clock?.duringTick === true;
}

/** Returns all intervals to their own periods, so that the cluster reacts to a fault on time. */
export function onFault(): void {
  for (const interval of running) interval.restart();
}

/**
 * The same for a call between advances. A call during an advance may be a session's renewal, which
 * would keep every period from stretching.
 * @returns whether the members have missed ticks
 */
export function onCall(): boolean {
  if (isAdvancing()) return false;
  const isBehind = [...running].some((interval) => interval.isBehind);
  onFault();
  return isBehind;
}

/** Returns a clock whose intervals have their own periods whenever a lease is about to expire. */
export function withTimelyExpiry(clock: Clock, expiresWithin: (ms: number) => boolean): Clock {
  let checkedMs = -Infinity;
  function check(): void {
    if (running.size === 0 || clock.nowMs() < checkedMs + EXPIRY_CHECK_MS) return;
    checkedMs = clock.nowMs();
    if (expiresWithin(EXPIRY_NOTICE_MS)) onFault();
  }
  return { ...clock, every: (periodMs, fn) => clock.every(periodMs, () => (check(), fn())) };
}

/** Calls a function at intervals of the fake timers that are installed now. */
export class FakeInterval implements Stoppable {
  readonly #set = setInterval.bind(globalThis);
  readonly #clear = clearInterval.bind(globalThis);
  readonly #periodMs: number;
  readonly #fn: () => void;
  #timer: ReturnType<typeof setInterval> | undefined;
  #delayMs = 0;
  /** How often the timer has fired since the last period was handled. */
  #firedCount = 0;
  #passedMs = 0;
  #synchronousPeriods = 0;

  constructor(periodMs: number, fn: () => void) {
    this.#periodMs = periodMs;
    this.#fn = fn;
    this.#arm();
    running.add(this);
  }

  /** Whether it has left out calls, in a long advance or in a run of synchronous ones. */
  get isBehind(): boolean {
    return this.#delayMs > this.#periodMs || this.#synchronousPeriods > SYNCHRONOUS_PERIODS_MAX;
  }

  /** Returns to the interval's own period, and makes up for a call that the stretch has delayed. */
  restart(): void {
    if (this.isBehind && this.#firedCount === 0) this.#onTimer();
    this.#passedMs = 0;
    this.#arm();
  }

  /** Records that the event loop has run, and so has delivered the members' messages. */
  onRealPeriod(): void {
    this.#synchronousPeriods = 0;
  }

  stop(): void {
    running.delete(this);
    this.#disarm();
  }

  /** Sets the fake timer, unless it is already running with the right delay. */
  #arm(): void {
    const stretch = Math.min(STRETCH_MAX, 1 + Math.floor(this.#passedMs / STRETCH_SPAN_MS));
    const delayMs = Math.min(TIMER_MS_MAX, stretch * this.#periodMs);
    if (this.#timer !== undefined && this.#delayMs === delayMs) return;
    this.#disarm();
    this.#delayMs = delayMs;
    this.#timer = this.#set(() => this.#onTimer(), delayMs);
  }

  #disarm(): void {
    this.#clear(this.#timer);
    this.#timer = undefined;
  }

  #onTimer(): void {
    // Only a synchronous advance fires the timer again before a microtask has run.
    if (++this.#firedCount > 1) return this.#disarm();
    Promise.resolve().then(() => this.#onPeriod());
  }

  #onPeriod(): void {
    const isSynchronous = this.#firedCount > 1;
    this.#firedCount = 0;
    if (!running.has(this)) return;
    if (isSynchronous) this.#synchronousPeriods++;
    else this.#passedMs += this.#delayMs;
    this.#arm();
    if (!isSynchronous || this.#synchronousPeriods <= SYNCHRONOUS_PERIODS_MAX) this.#fn();
  }
}
