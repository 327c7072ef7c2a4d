/** Decides how long a view shows the error of a write. */
import type { Clock } from "../../../base/clock.ts";

/** Bounds the failed keys that a view remembers. It forgets the oldest first. */
const FAILED_KEYS_MAX = 100;
/** After a pause of this length between two updates, the user has had time to read an error. */
const READING_PAUSE_MS = 10_000;

/** A write has failed. An invalid one was never shown, but the user has seen a lost one. */
export interface WriteFailure {
  readonly type: "invalid" | "lost";
  readonly error: Error;
}

/** A write has begun or failed. */
export type WriteEvent = { readonly type: "update" | "replacement" } | WriteFailure;

/** The errors of one key. */
interface FailedKey {
  invalid?: Error | undefined;
  lost?: Error | undefined;
  /** The time of the last update since the loss. */
  updatedAtMs?: number | undefined;
}

/**
 * The errors of a view's keys. A key's next write clears its error. The error of a lost edit stays
 * until the user pauses between two updates, because an update does not restore that edit.
 */
export class WriteErrors {
  readonly #clock: Clock;
  /** Invariant: ordered by their last failure. */
  readonly #failed = new Map<string, FailedKey>();
  readonly #overdue = new Map<string, Error>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The newest failure, or else the reason why an edit is overdue. */
  get shown(): Error | null {
    const newest = [...this.#failed.values()].at(-1);
    const [overdue = null] = this.#overdue.values();
    return newest?.invalid ?? newest?.lost ?? overdue;
  }

  record(name: string, event: WriteEvent): void {
    const { lost, updatedAtMs } = this.#failed.get(name) ?? {};
    if ("error" in event) {
      const { type, error } = event;
      this.#failed.delete(name);
      this.#failed.set(name, type === "lost" ? { lost: error } : { lost, invalid: error });
      if (this.#failed.size > FAILED_KEYS_MAX) this.#failed.delete([...this.#failed.keys()][0]);
      return;
    }
    const nowMs = this.#clock.nowMs();
    const hasPaused = updatedAtMs !== undefined && nowMs - updatedAtMs >= READING_PAUSE_MS;
    if (lost === undefined || event.type === "replacement" || hasPaused) this.#failed.delete(name);
    else this.#failed.set(name, { lost, updatedAtMs: nowMs });
  }

  /** Sets or clears the error of a key whose edits are past their deadline, but still pending. */
  setOverdue(name: string, error: Error | null): void {
    if (error === null) this.#overdue.delete(name);
    else this.#overdue.set(name, error);
  }

  clear(): void {
    this.#failed.clear();
    this.#overdue.clear();
  }
}
