/**
 * The open store applies a guest's entries, and saves a checkpoint if one is due, in the turn in
 * which the section ends. It must not wait for `storage.sync()` there: the platform delivers that
 * result behind all queued requests, so each transaction of a burst would replay the entries of all
 * earlier ones.
 *
 * Safety: the platform's output gate still holds back every response until those writes are
 * durable.
 */
import type { ObjectState, ObjectStorage } from "../platform.ts";

/**
 * Lets the open store work without waiting during that turn, and keeps other requests' code out of
 * it.
 */
export class CatchUpTurn {
  readonly #storage: ObjectStorage;
  readonly #platformBlock: ObjectState["blockConcurrencyWhile"];
  /** Ends each wait of `sync`. */
  readonly #waiting = new Set<() => void>();
  #isRunning = false;

  /** Call it before the methods of `state` are replaced. */
  constructor(state: ObjectState) {
    this.#storage = state.storage;
    this.#platformBlock = state.blockConcurrencyWhile.bind(state);
  }

  /** Makes the current turn a catch-up turn. */
  begin(): void {
    this.#isRunning = true;
    for (const resume of this.#waiting) resume();
    this.#waiting.clear();
    // This runs after the turn's last microtask, and before the next event.
    this.#platformBlock(() => void (this.#isRunning = false));
  }

  /** For the open store: like `storage.sync()`, but a catch-up turn ends the wait. */
  sync(): Promise<void> {
    if (this.#isRunning) return Promise.resolve();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.add(resolve);
    this.#storage.sync().then(resolve, reject).then(() => this.#waiting.delete(resolve));
    return promise;
  }

  /**
   * For the subclass: delays a result of a catch-up turn to an event of its own.
   * Safety: the turn belongs to the section's caller, which relies on no other request running in
   * it.
   */
  async deliver<T>(result: Promise<T>): Promise<T> {
    try {
      return await result;
    } finally {
      if (this.#isRunning) await this.#storage.sync();
    }
  }
}
