import type { Clock } from "../../base/clock.ts";

/** An instance races again if its mail has not been taken within this time. */
const HANDOFF_TIMEOUT_MS = 1_000;
/** A busy instance appends at least once in this many times the duration of a write. */
const QUIET_WRITES = 2.5;
const WRITE_MS_MIN = 40;
/**
 * After this many lost races the log is contended, and one entry should hold all waiting batches.
 */
const CONTENDED_LOSSES = 3;
/** The same after losing for this long, which on a distant bucket takes only one race. */
const CONTENDED_MS = 500;

/**
 * Decides when an instance races for the log. Every attempt is billed, and the last winner is a
 * read ahead of the others. A loser therefore leaves its batches to that winner while it stays
 * busy.
 */
export class AppendBackoff {
  readonly #clock: Clock;
  /** The races that this instance has lost in a row. */
  #losses = 0;
  /** When the first of them began. */
  #losingSinceMs = Infinity;
  #writeMs = WRITE_MS_MIN;
  #wonMs = -Infinity;
  #postedMs = -Infinity;
  #movedMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The time after which a log without a new entry has no busy writer. */
  get quietMs(): number {
    return QUIET_WRITES * this.#writeMs;
  }

  /** Whether another instance is about to append this one's mail. */
  get mustWait(): boolean {
    const nowMs = this.#clock.nowMs();
    return this.#losses > 0 && nowMs - this.#postedMs < HANDOFF_TIMEOUT_MS &&
      nowMs - this.#movedMs < this.quietMs;
  }

  /**
   * Whether this instance appends so often that others may be waiting for it, or the log is
   * contended.
   */
  get mayHaveMail(): boolean {
    const nowMs = this.#clock.nowMs();
    return this.#losses >= CONTENDED_LOSSES || nowMs - this.#losingSinceMs >= CONTENDED_MS ||
      nowMs - this.#wonMs < this.quietMs;
  }

  /** Records an attempt to append, which began at `startedMs`. */
  onRaced(hasWon: boolean, startedMs: number): void {
    const nowMs = this.#clock.nowMs();
    this.#losses = hasWon ? 0 : this.#losses + 1;
    this.#losingSinceMs = hasWon ? Infinity : Math.min(this.#losingSinceMs, startedMs);
    this.#writeMs = Math.max(WRITE_MS_MIN, nowMs - startedMs);
    if (hasWon) this.#wonMs = nowMs;
  }

  onPosted(): void {
    this.#postedMs = this.#clock.nowMs();
  }

  /** Records that a read has found new entries. */
  onLogMoved(): void {
    this.#movedMs = this.#clock.nowMs();
  }
}
