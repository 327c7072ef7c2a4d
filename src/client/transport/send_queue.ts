import type { PendingCall } from "./pending_call.ts";
import { WriteWindow } from "./write_window.ts";

/**
 * The calls that wait to be sent over a connection, and the window that numbers the writes.
 *
 * New writes wait apart while the window is full. Why: only the writes inside the window can open
 * it, so their retries must not wait behind the new ones. Neither must a lease's renewal.
 */
export class SendQueue {
  readonly writes: WriteWindow = new WriteWindow();
  /** The calls that wait for room on the connection, in order. */
  #queued = new Set<PendingCall>();
  /** The new writes that wait for the window, in order. They are older than those in `#queued`. */
  readonly #unnumbered = new Set<PendingCall>();

  /** Adds a call. Returns false if it is behind others that cannot be sent yet. */
  add(call: PendingCall): boolean {
    return this.#queued.add(call).size === 1;
  }

  delete(call: PendingCall): void {
    this.#queued.delete(call);
    this.#unnumbered.delete(call);
  }

  /** Replaces the contents with these calls, in their order. */
  reset(calls: Iterable<PendingCall>): void {
    this.#queued = new Set(calls);
    this.#unnumbered.clear();
  }

  /** Removes calls and passes them to `send`, for as long as the connection has room. */
  flush(hasRoom: () => boolean, send: (call: PendingCall) => void): void {
    for (const call of this.#unnumbered) {
      if (!hasRoom() || !this.#number(call)) break;
      this.#unnumbered.delete(call);
      send(call);
    }
    for (const call of this.#queued) {
      if (!hasRoom()) return;
      this.#queued.delete(call);
      const isNewWrite = call.method.retry === "identified" && call.sequence === 0;
      if (!isNewWrite || this.#unnumbered.size === 0 && this.#number(call)) send(call);
      else this.#unnumbered.add(call);
    }
  }

  /** Gives a write its sequence number. Returns false if the window is full. */
  #number(call: PendingCall): boolean {
    call.sequence = this.writes.begin();
    return call.sequence !== 0;
  }
}
