import type { Clock } from "../../base/clock.ts";

/**
 * The library's own listeners of one event target. Each type of event has one real listener.
 *
 * Why: an event target scans its listeners whenever one is added or removed, and a page can have
 * thousands of views.
 */
export class SharedListeners {
  readonly #target: EventTarget;
  readonly #clock: Clock;
  readonly #byType = new Map<string, Set<() => void>>();

  constructor(target: EventTarget, clock: Clock) {
    this.#target = target;
    this.#clock = clock;
  }

  /** Listeners run in the order in which they were added. */
  add(type: string, listener: () => void): void {
    if (!this.#byType.has(type)) {
      this.#byType.set(type, new Set());
      this.#target.addEventListener(type, this.#dispatch);
    }
    this.#byType.get(type)!.add(listener);
  }

  remove(type: string, listener: () => void): void {
    const listeners = this.#byType.get(type);
    if (!listeners?.delete(listener) || listeners.size > 0) return;
    this.#byType.delete(type);
    this.#target.removeEventListener(type, this.#dispatch);
  }

  readonly #dispatch = ({ type }: Event): void => {
    for (const listener of [...this.#byType.get(type) ?? []]) {
      try {
        if (this.#byType.get(type)?.has(listener)) listener();
      } catch (error) {
        // Safety: the other views must still drop the data of a user who has left.
        this.#clock.defer(() => {
          throw error;
        });
      }
    }
  };
}
