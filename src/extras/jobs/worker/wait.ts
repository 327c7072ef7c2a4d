import { JOBS, type WaitRequest } from "../../../proto/jobs.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { KvorumError } from "../../../client/errors.ts";
import { pause } from "../../../platform/wait.ts";
import type { IdleWatch } from "./claimer.ts";

/**
 * One call of `Wait`. It returns at once if the queue has a job, so it misses nothing and has
 * nothing to track. If the worker does not use its wake-up, the server wakes another.
 */
export class JobWait implements IdleWatch {
  readonly isExclusive = true;
  readonly dueMs = Infinity;
  readonly mustScan = false;
  sinceMs = Infinity;
  hasEnded = false;
  failure: { readonly error: unknown } | null = null;
  wake: () => void = () => {};
  /** Makes the same call again. */
  readonly repeat: () => JobWait;
  readonly #closed = new AbortController();
  readonly #ended: Promise<void>;

  /** @param onRejected Called if the server does not let the worker wait. */
  constructor(
    client: KvorumClient,
    request: Omit<WaitRequest, "nowMs">,
    delayMs: number,
    onRejected: () => void,
  ) {
    this.repeat = () => new JobWait(client, request, 0, onRejected);
    const { signal } = this.#closed;
    this.#ended = (async () => {
      try {
        await pause(client.clock, delayMs, signal);
        const timed = { ...request, nowMs: Math.floor(client.clock.wallMs()) };
        await client.call(JOBS.Wait, () => timed, () => {}, { signal, deadlineMs: Infinity });
        this.sinceMs = client.clock.nowMs();
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof KvorumError) onRejected();
        else this.failure = { error };
      }
      this.hasEnded = true;
      this.wake();
    })();
  }

  read(): void {}

  close(): Promise<void> {
    // An abort creates an exception with a stack, which is costly for every job.
    if (!this.hasEnded) this.#closed.abort();
    return this.#ended;
  }
}
