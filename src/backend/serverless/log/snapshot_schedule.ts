import type { Stoppable } from "../../../base/clock.ts";
import { MemberError } from "../../errors.ts";
import { asRequestError, isDatabaseFailure, mayBeFull } from "../errors.ts";
import { dropReplaced } from "../snapshots/snapshots.ts";
import type { LogContext } from "./context.ts";

/** A starting instance that replays this many snapshot intervals writes the overdue snapshot. */
const OVERDUE_INTERVALS = 3;
/**
 * An early snapshot replaces at least this part of an interval, which keeps its cost per write low.
 */
const EARLY_INTERVALS = 1 / 4;
/** While the database accepts no entry, an instance looks for space to free this often. */
const FREE_INTERVAL_MS = 10_000;
/** Callers wait at most this long for `freeSpace`, so a stalled cleanup cannot delay `close`. */
const FREE_WAIT_MS = 1_000;

/** What the schedule needs of its instance. */
interface ScheduleContext extends LogContext {
  /** The weight of the log between two snapshots. */
  readonly snapshotBytes: number;
  readonly earlySnapshotMs?: number;
  /** Rejects if the database has lost the applied entry at `index`. */
  checkHistory(index: number): Promise<void>;
}

/**
 * Decides which instance writes a snapshot: the author of the entry that takes the log's weight
 * past a multiple of the interval. This needs no coordination and no duplicate work.
 *
 * With `earlySnapshotMs`, an instance does not wait for the end of the interval when writes slow
 * down or stop, so that it replays little after its host has put it to sleep.
 */
export class SnapshotSchedule {
  readonly #context: ScheduleContext;
  #saving: Promise<void> | null = null;
  #freeing: Promise<void> | null = null;
  /** Resolves when the cleanup of `freeSpace` has ended, or has run for `FREE_WAIT_MS`. */
  #freedOrStalled: Promise<void> | null = null;
  /** When the last search for space started, unless this instance has appended since. */
  #freedMs = -Infinity;
  #isDue = false;
  /** The log's weight in the last snapshot that this instance loaded or tried to write. */
  #savedWeight = 0;
  #timer: Stoppable | null = null;
  #hasStarted = false;
  #isStopped = false;
  /** Why the last snapshot failed, if it did. */
  #failure: { readonly error: unknown } | null = null;

  constructor(context: ScheduleContext) {
    this.#context = context;
  }

  /**
   * Called when an entry has been applied.
   * @param isOwn Whether this instance wrote it.
   */
  onApplied(weightBefore: number, isOwn: boolean): void {
    const { database, state, snapshotBytes } = this.#context;
    if (isOwn) this.#freedMs = -Infinity;
    // In an exclusive database, another author is a temporary instance of the host, which saves
    // nothing.
    if (!isOwn && !(database.isExclusive && this.#hasStarted)) return;
    const endsInterval =
      Math.floor(state.weight / snapshotBytes) > Math.floor(weightBefore / snapshotBytes);
    // Each temporary instance replays the log, and a burst of them holds back the timer.
    const slowsNextAuthor = !isOwn && this.#needsEarlySnapshot;
    if (endsInterval || slowsNextAuthor) this.#request();
    else this.scheduleEarly();
  }

  /** Bounds the log on hosts that freeze or kill every instance before its snapshot completes. */
  async onStarted(loadedWeight: number): Promise<void> {
    const { engine, state, snapshotBytes } = this.#context;
    this.#hasStarted = true;
    this.#savedWeight = loadedWeight;
    const isOverdue = state.weight - loadedWeight >= OVERDUE_INTERVALS * snapshotBytes;
    if (!isOverdue && !engine.hasSlowReplay) return this.scheduleEarly();
    this.#request();
    await this.idle();
  }

  /** Starts the timer of an early snapshot, if that would shorten the next start enough. */
  scheduleEarly(): void {
    const { clock, earlySnapshotMs = 0 } = this.#context;
    if (this.#needsEarlySnapshot) {
      this.#timer ??= clock.after(earlySnapshotMs, () => this.#request());
    }
  }

  get #needsEarlySnapshot(): boolean {
    const { engine, state, snapshotBytes, earlySnapshotMs } = this.#context;
    if (earlySnapshotMs === undefined || this.#isStopped) return false;
    const isLong = state.weight - this.#savedWeight >= EARLY_INTERVALS * snapshotBytes;
    return isLong || engine.hasSlowReplay;
  }

  /**
   * Saves the current state, unless the schedule has stopped. Resolves with the failure, if any.
   */
  async saveNow(): Promise<{ readonly error: unknown } | null> {
    if (this.#isStopped) return { error: new MemberError("stopped", "The store is closed") };
    this.#request();
    await this.idle();
    return this.#failure;
  }

  /**
   * Starts to delete the replaced snapshots, after a write has failed.
   *
   * Why: they may have filled the database, and would then block the snapshot that deletes them.
   */
  freeSpace(): void {
    const { database, clock } = this.#context;
    if (!database.keepsReplacedSnapshots || this.#freeing !== null) return;
    if (clock.nowMs() - this.#freedMs < FREE_INTERVAL_MS) return;
    this.#freedMs = clock.nowMs();
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = clock.after(FREE_WAIT_MS, resolve);
    this.#freedOrStalled = promise;
    this.#freeing = this.#dropReplaced().finally(() => {
      this.#freeing = null;
      timer.stop();
      resolve();
    });
  }

  /** Resolves when no snapshot is in progress, and any cleanup has ended or stalled. */
  async idle(): Promise<void> {
    await this.#saving;
    await this.#freedOrStalled;
  }

  /** Starts no further early snapshot. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.stop();
  }

  #request(): void {
    this.#isDue = true;
    this.#saving ??= this.#save();
  }

  async #save(): Promise<void> {
    const { database, engine, state, leases, prng, onEvent, checkHistory } = this.#context;
    while (this.#isDue) {
      this.#isDue = false;
      const { index, weight } = state;
      this.#savedWeight = weight;
      this.#timer?.stop();
      this.#timer = null;
      try {
        // Safety: no instance could open a snapshot of entries that a failover has undone.
        const check = () => checkHistory(index);
        const position = { ...state.position, lockRenewals: leases.locks.renewals() };
        const byteLength = await engine.save(database, position, prng, check);
        this.#failure = null;
        if (byteLength !== null) onEvent({ type: "snapshotSaved", index, byteLength });
      } catch (error) {
        this.#failure = { error: asRequestError(error) };
        onEvent({ type: "snapshotFailed", error });
        if (mayBeFull(error)) this.freeSpace();
        // If another snapshot is due, it needs the space, so it waits for the whole cleanup.
        await (this.#isDue ? this.#freeing : this.#freedOrStalled);
      }
    }
    this.#saving = null;
  }

  async #dropReplaced(): Promise<void> {
    const { database, onEvent } = this.#context;
    try {
      await dropReplaced(database);
    } catch (error) {
      // The database has reported its own failures, and closing the store is none.
      if (isDatabaseFailure(error) || error === database.stopped) return;
      onEvent({ type: "snapshotFailed", error });
    }
  }
}
