/** Keeps a listener that reads a view without a true value from ending the process. */
import { warnOnce } from "../../../platform/warnings.ts";
import { KvorumError } from "../../errors.ts";

type Listener = EventListenerOrEventListenerObject;

/** Wraps the listeners of one live view. */
export class ListenerGuards {
  readonly #guards = new WeakMap<Listener, EventListener>();
  readonly #tolerated = new WeakSet<object>();

  /** Lets listeners throw this error, or reject with it. */
  tolerate(error: Error): void {
    this.#tolerated.add(error);
  }

  /** Returns the same wrapper for the same listener, so that a caller can remove it. */
  of(listener: Listener): EventListener {
    const guard = this.#guards.get(listener) ?? ((event) => this.#call(listener, event));
    // A runtime may pass the wrapper itself to `removeEventListener`, when a signal aborts.
    this.#guards.set(listener, guard).set(guard, guard);
    return guard;
  }

  #call(listener: Listener, event: Event): unknown {
    try {
      const result: unknown = typeof listener === "function"
        ? listener.call(event.target, event)
        : listener.handleEvent(event);
      return result instanceof Promise ? result.catch(this.#onError) : result;
    } catch (error) {
      this.#onError(error);
    }
  }

  readonly #onError = (error: unknown): void => {
    if (!this.#tolerated.has(Object(error))) throw error;
    if (error instanceof KvorumError) {
      return warnOnce(`a listener has read a live view, and has failed: ${error.message}`);
    }
    warnOnce(
      "a listener has read a liveList with a value that cannot be decoded, and has failed; catch " +
        "that error to get its key, or pass onInvalid to leave such keys out",
    );
  };
}
