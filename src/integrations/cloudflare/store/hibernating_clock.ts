import { assert } from "../../../base/assert.ts";
import type { Clock, Stoppable } from "../../../base/clock.ts";

interface LazyTimer {
  dueMs: number;
  /** Null if the timer fires once. */
  readonly periodMs: number | null;
  readonly fn: () => void;
}

/**
 * A clock that lets a Durable Object hibernate, which any pending platform timer prevents.
 *
 * Periodic timers and those of a second or more, such as timeouts, are lazy: they fire when the
 * object handles its next event, before that event, and on time only while the clock is held.
 */
export class HibernatingClock implements Clock {
  /** Shorter one-off timers belong to work in progress, and always run. */
  readonly lazyFromMs = 1_000;
  readonly #inner: Clock;
  readonly #timers = new Set<LazyTimer>();
  /** Invariant: no lazy timer is due before this. */
  #soonestMs = Infinity;
  #holdCount = 0;
  #wakeUp: Stoppable | null = null;

  constructor(inner: Clock) {
    this.#inner = inner;
  }

  nowMs(): number {
    return this.#inner.nowMs();
  }

  wallMs(): number {
    return this.#inner.wallMs();
  }

  defer(fn: () => void): void {
    this.#inner.defer(fn);
  }

  after(delayMs: number, fn: () => void): Stoppable {
    if (delayMs < this.lazyFromMs) return this.#inner.after(delayMs, fn);
    return this.#add(delayMs, null, fn);
  }

  every(periodMs: number, fn: () => void): Stoppable {
    return this.#add(periodMs, periodMs, fn);
  }

  /** Fires the lazy timers that are due. Call it at the start of every event. */
  runDue(): void {
    const nowMs = this.nowMs();
    if (nowMs < this.#soonestMs) return;
    const soonestMs = this.#soonestMs;
    for (const timer of this.#timers) {
      assert(timer.dueMs >= soonestMs, "No lazy timer is due before the soonest");
      if (timer.dueMs > nowMs) continue;
      if (timer.periodMs === null) this.#timers.delete(timer);
      else timer.dueMs = nowMs + timer.periodMs;
      timer.fn();
    }
    this.#soonestMs = Infinity;
    for (const { dueMs } of this.#timers) this.#soonestMs = Math.min(this.#soonestMs, dueMs);
    this.#schedule();
  }

  /** Makes lazy timers fire on time until the result is stopped. */
  hold(): Stoppable {
    if (++this.#holdCount === 1) this.#schedule();
    let isHeld = true;
    return {
      stop: () => {
        if (isHeld && --this.#holdCount === 0) this.#schedule();
        isHeld = false;
        assert(this.#holdCount >= 0, "A hold ends once");
      },
    };
  }

  #add(delayMs: number, periodMs: number | null, fn: () => void): Stoppable {
    const timer = { dueMs: this.nowMs() + delayMs, periodMs, fn };
    this.#timers.add(timer);
    if (timer.dueMs < this.#soonestMs) {
      this.#soonestMs = timer.dueMs;
      this.#schedule();
    }
    return { stop: () => void this.#timers.delete(timer) };
  }

  #schedule(): void {
    this.#wakeUp?.stop();
    this.#wakeUp = null;
    if (this.#holdCount === 0 || this.#soonestMs === Infinity) return;
    this.#wakeUp = this.#inner.after(Math.max(1, this.#soonestMs - this.nowMs()), () => {
      this.runDue();
      // A platform timer may fire slightly early, in which case nothing was due.
      this.#schedule();
    });
  }
}
