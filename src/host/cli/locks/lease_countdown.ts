import type { Stoppable } from "../../../base/clock.ts";
import { CommandError } from "../../../base/command_error.ts";
import type { Session } from "../../../client/mod.ts";

/** The last renewal is sent with a third of the TTL left, and gets half of that to succeed. */
const COUNTDOWN_SHARE_OF_TTL = 1 / 6;
const COUNTDOWN_MS_MAX = 10_000;
/** Timers do not count the time in which the machine is suspended, so none is longer than this. */
const CHECK_MS = 1_000;

/**
 * Times the steps that end a lock's program before its lease can expire. A late renewal postpones
 * the remaining steps. A revoked lease starts the countdown at once.
 */
export class LeaseCountdown implements Disposable {
  readonly #session: Session;
  readonly #lengthMs: number;
  readonly #steps: { readonly shareLeft: number; readonly due: AbortController }[] = [];
  #endAfterLossMs: number | undefined;
  #timer: Stoppable | undefined;

  /** Aborts when the program must begin to stop. */
  readonly stop: AbortSignal = this.#step(1);
  /** Aborts when its helper processes must stop too, because a script may not forward a signal. */
  readonly stopAll: AbortSignal = this.#step(0.6);
  /** Aborts when all of its processes must be killed. */
  readonly kill: AbortSignal = this.#step(0.2);

  constructor(session: Session, ttlSeconds: number) {
    this.#session = session;
    // The server raises a TTL below its minimum.
    const ttlMs = Math.max(ttlSeconds * 1_000, session.remainingMs);
    this.#lengthMs = Math.min(COUNTDOWN_MS_MAX, ttlMs * COUNTDOWN_SHARE_OF_TTL);
    session.lost.addEventListener("abort", this.#check);
    this.#check();
  }

  [Symbol.dispose](): void {
    this.#session.lost.removeEventListener("abort", this.#check);
    this.#timer?.stop();
  }

  #step(shareLeft: number): AbortSignal {
    const due = new AbortController();
    this.#steps.push({ shareLeft, due });
    return due.signal;
  }

  readonly #check = (): void => {
    const { client: { clock }, lost, remainingMs } = this.#session;
    if (lost.aborted) this.#endAfterLossMs ??= clock.nowMs() + this.#lengthMs;
    const leftMs = Math.min(remainingMs, (this.#endAfterLossMs ?? Infinity) - clock.nowMs());
    this.#timer?.stop();
    for (const { shareLeft, due } of this.#steps) {
      const waitMs = Math.floor(leftMs - shareLeft * this.#lengthMs);
      if (waitMs > 0) {
        this.#timer = clock.after(Math.min(waitMs, CHECK_MS), this.#check);
        return;
      }
      due.abort(new CommandError("The lock's lease could not be renewed"));
    }
  };
}
