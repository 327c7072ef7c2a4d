import type { Clock } from "../../base/clock.ts";
import { NO_REASON } from "../../client/calls/signals.ts";

/** A value with its loading and error state. */
export interface LiveState<T> {
  /** The value. Until it has loaded, it is empty or null. */
  readonly value: T;
  /** Whether there is neither a result nor an error yet. */
  readonly isLoading: boolean;
  /** The current failure, or null. */
  readonly error: Error | null;
}

/** A state that a user interface can subscribe to. Its methods also work unbound. */
export interface LiveStore<T> {
  /**
   * Calls `listener` after each change, and returns a function that unsubscribes. The first
   * subscriber starts the store's watch or session, which stops when the last subscriber leaves.
   */
  readonly subscribe: (listener: () => void) => () => void;
  /** Returns the state, which is the same object until it changes. It sends no request. */
  readonly getSnapshot: () => LiveState<T>;
}

/** Replaces a store's state. `isSilent` postpones notifying subscribers until the next call. */
export type SetState<T> = (state: LiveState<T>, options?: { readonly isSilent: boolean }) => void;

/** Keeps a store's state current until the signal aborts. */
type Task<T> = (set: SetState<T>, signal: AbortSignal) => Promise<void>;

/** The state before the first result. */
export function loading<T>(value: T): LiveState<T> {
  return { value, isLoading: true, error: null };
}

/** The state with a result or an error. */
export function settled<T>(value: T, error: Error | null = null): LiveState<T> {
  return { value, isLoading: false, error };
}

/** Whether replacing one state with the other would change nothing. */
function isSameState<T>(a: LiveState<T>, b: LiveState<T>): boolean {
  return a.value === b.value && a.isLoading === b.isLoading && a.error === b.error;
}

/**
 * A store that runs a task while it has subscribers. If the task throws, the store sets `error`.
 */
export class TaskStore<T> implements LiveStore<T> {
  readonly #clock: Clock;
  readonly #initial: LiveState<T>;
  readonly #task: Task<T>;
  readonly #onIdle: (() => void) | undefined;
  readonly #listeners = new Set<() => void>();
  #state: LiveState<T>;
  #running: AbortController | null = null;

  /** @param onIdle Called when the last subscriber has left. */
  constructor(clock: Clock, empty: T, task: Task<T>, onIdle?: () => void) {
    this.#clock = clock;
    this.#initial = this.#state = loading(empty);
    this.#task = task;
    this.#onIdle = onIdle;
  }

  readonly getSnapshot = (): LiveState<T> => this.#state;

  /**
   * React's StrictMode unsubscribes and subscribes again at once, and Svelte's server-side
   * rendering subscribes and unsubscribes at once. Starting and stopping are deferred, so that
   * neither causes a request.
   */
  readonly subscribe = (listener: () => void): () => void => {
    // The wrapper lets the same listener subscribe twice, and unsubscribe separately.
    const subscription = () => listener();
    this.#listeners.add(subscription);
    this.#clock.defer(() => this.#startOrStop());
    return () => {
      if (this.#listeners.delete(subscription)) this.#clock.defer(() => this.#startOrStop());
    };
  };

  #startOrStop(): void {
    if (this.#listeners.size > 0) {
      this.#running ??= this.#start();
      return;
    }
    this.#onIdle?.();
    this.#running?.abort(NO_REASON);
    this.#running = null;
    this.#state = this.#initial;
  }

  #start(): AbortController {
    const running = new AbortController();
    let notified = this.#state;
    const set: SetState<T> = (state, options) => {
      if (running.signal.aborted) return;
      if (!isSameState(state, this.#state)) this.#state = state;
      if (options?.isSilent || notified === this.#state) return;
      notified = this.#state;
      this.#notify();
    };
    this.#task(set, running.signal).catch((error) => set(settled(this.#initial.value, error)));
    return running;
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) {
      try {
        if (this.#listeners.has(listener)) listener();
      } catch (error) {
        // Throwing later lets the runtime report the error, while the other listeners still run.
        this.#clock.defer(() => {
          throw error;
        });
      }
    }
  }
}
