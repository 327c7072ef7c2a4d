import { type Prng, SeededPrng } from "../../base/prng.ts";

/** A scheduled event. */
interface SimEvent {
  readonly atMs: number;
  /** Breaks ties, so that the order is the same in every run. */
  readonly order: number;
  fn: (() => void) | null;
}

/**
 * Limits that stop a runaway run before it exhausts memory. A normal run has tens of thousands of
 * events, with hundreds pending.
 */
const EVENTS_MAX = 1_000_000;
const WAITING_MAX = 50_000;
/** The most deferred callbacks that one event may trigger. */
const DEFERRED_MAX = 100_000;

/** Extra settling passes when no event is left. */
const LAST_ROUNDS = 10;
/** The microtask rounds needed to settle a platform stream. */
const STREAM_ROUNDS = 60;

/**
 * Virtual time: an event queue that runs as fast as possible. All randomness comes from one seed
 * and nothing waits for real time, so the seed determines the run.
 */
export class World {
  readonly prng: SeededPrng;
  /** Virtual milliseconds since the start. */
  nowMs = 0;
  /** The number of events run. */
  eventCount = 0;
  /** Called before time advances to the next event. */
  onAdvance: (toMs: number) => void = () => {};
  /**
   * The microtask rounds run after each event, which bounds the depth of promise chains. A deeper
   * chain continues after the next event, which matters if events are sparse.
   */
  eventRounds = 8;
  /**
   * Resolves when no microtask is left. Null if the runtime cannot detect an empty microtask queue.
   * If set, each round of the simulation awaits it, so two rounds settle promise chains of any
   * length.
   */
  drainMicrotasks: (() => Promise<void>) | null = null;
  /** Called once when the run exceeds its limits. No further event runs. */
  onExcess: (what: string) => void = () => {};
  #isExceeded = false;
  #order = 0;
  #heap: SimEvent[] = [];
  #deferred: (() => void)[] = [];
  /** Extra microtask rounds to run before time advances. */
  #lingering = 0;

  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
    this.prng = new SeededPrng(seed);
  }

  /**
   * Returns an independent random stream. New features use one, so that existing streams, and with
   * them recorded seeds, are unchanged.
   */
  prngFor(label: string): Prng {
    return new SeededPrng(this.#seed).fork(`later: ${label}`);
  }

  /** Schedules `fn` after `delayMs`. Returns a function that cancels it. */
  after(delayMs: number, fn: () => void): () => void {
    const event: SimEvent = { atMs: this.nowMs + delayMs, order: this.#order++, fn };
    this.#push(event);
    return () => {
      event.fn = null;
    };
  }

  /** Runs `fn` after the current event. */
  defer(fn: () => void): void {
    this.#deferred.push(fn);
  }

  /**
   * Runs extra microtask rounds before time advances, for platform streams with long promise
   * chains.
   */
  linger(rounds = STREAM_ROUNDS): void {
    this.#lingering = rounds;
  }

  /** Runs events until `untilMs`, or until `isDone` returns true between two events. */
  async runUntil(untilMs: number, isDone: () => boolean = () => false): Promise<void> {
    await this.#settle();
    let lastRounds = 0;
    while (!isDone() && !this.#isExceeded) {
      const event = this.#heap[0];
      // With no further event, pending promise chains need their own rounds to finish.
      if (event === undefined && lastRounds++ < LAST_ROUNDS) {
        await this.#settle();
        continue;
      }
      if (event === undefined || event.atMs > untilMs) break;
      this.#pop();
      if (event.fn === null) continue;
      this.onAdvance(event.atMs);
      this.nowMs = event.atMs;
      if (++this.eventCount > EVENTS_MAX) this.#exceed(`${EVENTS_MAX} events have happened`);
      event.fn();
      await this.#settle();
      if (this.#heap.length > WAITING_MAX) this.#exceed(`${WAITING_MAX} events wait`);
    }
    if (!isDone()) this.nowMs = Math.max(this.nowMs, untilMs);
  }

  /** Runs deferred callbacks and microtasks until none are left. */
  async #settle(): Promise<void> {
    let deferredCount = 0;
    for (let round = 0; round < this.eventRounds || this.#lingering > 0; round++) {
      this.#lingering = Math.max(0, this.#lingering - 1);
      while (this.#deferred.length > 0) {
        round = 0;
        const deferred = this.#deferred;
        this.#deferred = [];
        deferredCount += deferred.length;
        if (deferredCount > DEFERRED_MAX) return this.#exceed("deferred callbacks never end");
        for (const fn of deferred) fn();
      }
      await this.drainMicrotasks?.();
    }
  }

  #exceed(what: string): void {
    if (this.#isExceeded) return;
    this.#isExceeded = true;
    this.onExcess(what);
  }

  #push(event: SimEvent): void {
    const heap = this.#heap;
    let at = heap.push(event) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(event, heap[parent])) break;
      heap[at] = heap[parent];
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as SimEvent;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      const left = 2 * at + 1;
      if (left >= heap.length) break;
      const right = left + 1;
      const least = right < heap.length && isBefore(heap[right], heap[left]) ? right : left;
      if (!isBefore(heap[least], last)) break;
      heap[at] = heap[least];
      at = least;
    }
    heap[at] = last;
  }
}

function isBefore(a: SimEvent, b: SimEvent): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

/**
 * A random, exponentially distributed delay with mean `meanMs`, capped at four times that.
 *
 * It is rounded to whole milliseconds, because engines differ in the last bit of a logarithm and a
 * run must be identical in all.
 */
export function waitMs(prng: Prng, meanMs: number): number {
  return Math.round(Math.min(-Math.log(1 - prng.next()), 4) * meanMs);
}
