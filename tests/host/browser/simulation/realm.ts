import type { Prng } from "../../../../src/base/prng.ts";
import type { World } from "../../../../src/testing/simulator/world.ts";

/**
 * The event loop of a page, a worker or the browser itself. As in a browser, the tasks of one
 * source run in order, and those of different sources in any order.
 */
export class Realm {
  readonly world: World;
  /** The page that this is, or whose worker this is. */
  readonly page: Realm;
  /** Called when the realm ends, to release its locks and connections. */
  readonly onEnd = new Set<() => void>();
  /** Whether the page is in the back/forward cache, where broadcasts do not reach it. */
  isCached = false;
  isEnded = false;
  readonly #prng: Prng;
  readonly #queues = new Map<unknown, (() => void)[]>();
  /** The turns of the page and its workers that a freeze delays. Null while the page runs. */
  #delayed: (() => void)[] | null = null;

  constructor(world: World, page?: Realm) {
    this.world = world;
    this.page = page ?? this;
    this.#prng = world.prng.fork("realm");
    page?.onEnd.add(() => this.end());
  }

  get isRunning(): boolean {
    return !this.isEnded && this.page.#delayed === null;
  }

  /** Queues a task. */
  post(source: unknown, task: () => void): void {
    const queue = this.#queues.get(source) ?? [];
    this.#queues.set(source, queue);
    queue.push(task);
    this.#schedule(() => queue.shift()!());
  }

  /** Returns a promise that a task of `source` resolves. */
  deliver<T>(source: unknown, value: T): Promise<T> {
    return new Promise((resolve) => this.post(source, () => resolve(value)));
  }

  /** Starts a timer, and returns the function that cancels it. */
  after(delayMs: number, task: () => void): () => void {
    let isCancelled = false;
    const cancel = this.world.after(Math.max(0, delayMs), () => {
      if (this.isRunning) task();
      else this.post("timers", () => isCancelled || task());
    });
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  freeze(): void {
    this.#delayed ??= [];
  }

  resume(): void {
    const delayed = this.#delayed ?? [];
    this.#delayed = null;
    for (const reschedule of delayed) reschedule();
  }

  end(): void {
    this.isEnded = true;
    for (const release of this.onEnd) release();
    this.onEnd.clear();
  }

  #schedule(turn: () => void): void {
    const delayMs = this.#prng.next() * (this.#prng.chance(0.03) ? 60 : 3);
    this.world.after(delayMs, () => {
      if (this.isRunning) turn();
      else if (!this.isEnded) this.page.#delayed!.push(() => this.#schedule(turn));
    });
  }
}

/** An event target that also calls its `on…` properties. */
export class Emitter {
  readonly #listeners = new Map<string, Set<(event: object) => void>>();

  addEventListener(type: string, listener: (event: object) => void): void {
    this.#listeners.set(type, (this.#listeners.get(type) ?? new Set()).add(listener));
  }

  removeEventListener(type: string, listener: (event: object) => void): void {
    this.#listeners.get(type)?.delete(listener);
  }

  emit(type: string, fields: object = {}): void {
    const event = { type, target: this, ...fields };
    const listeners = this.#listeners.get(type) ?? new Set();
    for (const listener of [...listeners]) if (listeners.has(listener)) listener(event);
    Reflect.get(this, `on${type}`)?.(event);
  }
}
