/** The limits of the handlers that run from the alarm. */
import type { Clock } from "../../../base/clock.ts";
import { KvorumError } from "../../../client/errors.ts";
import { deadline } from "../../../platform/wait.ts";

/** A handler's signal aborts after this long. */
export const HANDLER_MS_MAX = 9 * 60_000;
/**
 * A handler that ignores its signal counts as failed after this long, the platform's limit for an
 * alarm.
 */
const ABANDON_MS = 15 * 60_000;
/**
 * Handlers that one task starts per invocation. CPU time and subrequests are limited per
 * invocation.
 */
const HANDLERS_MAX = 25;

/** What a task may still do in this invocation of the alarm. */
export class Budget {
  readonly #onAwaited: () => void;
  #handlerCount = 0;
  #renewed: PromiseWithResolvers<void> | null = null;
  /** Whether the task must start no further handler in this invocation. */
  isSpent = false;

  /** @param onAwaited Called when the task begins to wait for the next invocation. */
  constructor(onAwaited: () => void) {
    this.#onAwaited = onAwaited;
  }

  /** Whether the task waits for the next invocation. */
  get isAwaited(): boolean {
    return this.#renewed !== null;
  }

  /**
   * Counts a handler that starts.
   * @param countMin Raises the limit, for handlers that run together.
   */
  spend(countMin = 0): void {
    this.isSpent = ++this.#handlerCount >= Math.max(HANDLERS_MAX, countMin);
  }

  /** Ends this invocation, and resolves in the next one. */
  nextInvocation(): Promise<void> {
    const { promise } = this.#renewed ??= Promise.withResolvers();
    this.#onAwaited();
    return promise;
  }

  /** Called when an invocation begins. */
  renew(): void {
    this.#handlerCount = 0;
    this.isSpent = false;
    this.#renewed?.resolve();
    this.#renewed = null;
  }
}

/** Runs a handler, and rejects if it hangs, so that its task can be retried. */
export async function unlessHung(clock: Clock, run: () => void | Promise<void>): Promise<void> {
  const message = `the handler did not return within ${ABANDON_MS} ms`;
  const toError = () => new KvorumError("DEADLINE_EXCEEDED", message);
  await deadline(clock, ABANDON_MS, Promise.resolve(run()), toError);
}
