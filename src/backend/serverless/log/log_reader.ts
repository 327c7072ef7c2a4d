import { assert } from "../../../base/assert.ts";
import { backoffMs } from "../../../base/backoff.ts";
import type { Stoppable } from "../../../base/clock.ts";
import { BYTES_PER_READ_MAX, type LogTail, type Mail } from "../database.ts";
import {
  deposedError,
  fallsBehind,
  isDatabaseFailure,
  isHandleClosed,
  StoreDataError,
} from "../errors.ts";
import type { LogContext } from "./context.ts";
import type { Instant } from "./freshness.ts";
import { HistoryChangedError } from "./log_state.ts";
import { loadSnapshot, measureSnapshot, type Position } from "../snapshots/snapshots.ts";

/** A second read may overlap the first, so that a request does not wait behind a poll. */
const READS_IN_FLIGHT_MAX = 2;
/**
 * A read fails after this many snapshots, each outdated once loaded, so that its caller's timeout
 * applies.
 */
const GAPS_PER_READ_MAX = 8;
/**
 * The log is read in _pages_, one per database read. A reader that is still behind after this many
 * checks whether loading the snapshot is cheaper.
 */
const PAGES_BEFORE_COMPARING = 2;
/** After a commit has failed, a read that takes this long shows that reads are affected too. */
const LATE_MS = 500;
/** Requests wait for the retry, so its delay stays well below their timeout. */
const RETRY = { minMs: 20, maxMs: 500 };

/** What the reader needs of its instance. */
interface ReaderContext extends LogContext {
  /** A read has returned, and its entries are about to be applied. */
  onRead?(tail: LogTail): void;
  /** The read that began at `started` has ended at the state's current index. */
  onTail(tail: LogTail, started: Instant): void;
  /** Returns a function that tells whether the database's timeline is still the same. */
  pinTimeline(): () => Promise<boolean>;
  /** A snapshot has replaced the state. */
  onRestored(position: Position): void;
  /** Whether to apply every entry that the database still has, even if a snapshot costs less. */
  mustReplay(): boolean;
}

/** Applies what other instances have appended. */
export class LogReader {
  readonly #context: ReaderContext;
  /** Shared by the callers that wait for a read to start. */
  #next: PromiseWithResolvers<LogTail> | null = null;
  #inFlight = 0;
  #failures = 0;
  /** After a failure, no read starts before this time. */
  #retryAtMs = 0;
  #pause: Stoppable | null = null;
  #restoring: Promise<void> | null = null;
  /**
   * The segments for the next snapshot to load. They outlast a failed download, which then resumes.
   */
  readonly #segments = new Map<string, Uint8Array>();
  #isStopped = false;
  /** When the last read started, by the monotonic clock. */
  startedMs = 0;
  /**
   * The mailbox at the last read, even if an append overtook that. The writer removes what it
   * takes.
   */
  mail: readonly Mail[] = [];

  constructor(context: ReaderContext) {
    this.#context = context;
  }

  /** Whether a read is in flight or about to start. */
  get isReading(): boolean {
    return this.#inFlight > 0 || this.#next !== null;
  }

  /** Whether the last read has failed, or seems to hang. */
  get isFailing(): boolean {
    const isLate = this.#inFlight > 0 && this.#context.clock.nowMs() - this.startedMs > LATE_MS;
    return this.#failures > 0 || isLate;
  }

  /**
   * Resolves with the last read, once the state includes every entry that the database had before
   * the call. Concurrent callers share a read, but never one that has already started.
   *
   * @throws {DatabaseUnavailableError} if that read fails
   */
  catchUp(): Promise<LogTail> {
    if (this.#next === null) {
      this.#next = Promise.withResolvers();
      this.#context.clock.defer(() => this.#start());
    }
    return this.#next.promise;
  }

  /**
   * Catches up in the background. The database reports an outage itself, and the next poll retries.
   */
  refresh(): void {
    if (this.#next !== null) return;
    this.catchUp().catch((error) => {
      if (!isDatabaseFailure(error)) this.#context.fail(error);
    });
  }

  /** Cancels the backoff. The stopped database rejects the remaining reads. */
  stop(): void {
    this.#isStopped = true;
    this.#resume();
  }

  #resume(): void {
    this.#pause?.stop();
    this.#pause = null;
    this.#retryAtMs = 0;
    this.#start();
  }

  async #start(): Promise<void> {
    const waiting = this.#next;
    if (waiting === null || this.#pause !== null || this.#inFlight >= READS_IN_FLIGHT_MAX) return;
    const { clock, prng, freshness, fail } = this.#context;
    const pauseMs = this.#retryAtMs - clock.nowMs();
    if (pauseMs > 0 && !this.#isStopped) {
      this.#pause = clock.after(pauseMs, () => this.#resume());
      return;
    }
    this.#next = null;
    this.#inFlight++;
    this.startedMs = clock.nowMs();
    try {
      const tail = await this.#readToTip();
      this.#failures = 0;
      waiting.resolve(tail);
    } catch (error) {
      if (!isDatabaseFailure(error) || isHandleClosed(error)) fail(error);
      freshness.fail();
      this.#retryAtMs = clock.nowMs() + backoffMs(RETRY, this.#failures++, prng);
      waiting.reject(error);
    }
    this.#inFlight--;
    assert(this.#inFlight >= 0, "A read has ended twice");
    this.#start();
  }

  /**
   * Applies the result of a call that began at `started`. Returns whether the state has reached its
   * tip.
   */
  applyTail(tail: LogTail, started: Instant): boolean {
    const { state, freshness, onTail } = this.#context;
    const { entries, tip } = tail;
    for (const entry of entries) state.apply(entry);
    if (tip === null || state.index < tip.index) return false;
    state.noteTip(tip);
    freshness.confirm(started);
    this.mail = tail.mail;
    if (tip.index === state.index) onTail(tail, started);
    return true;
  }

  async #readToTip(): Promise<LogTail> {
    const { database, state, freshness } = this.#context;
    for (let gapCount = 0, pageCount = 0;;) {
      const knownIndex = state.index;
      const started = freshness.now();
      const tail = await database.read(knownIndex + 1);
      this.#context.onRead?.(tail);
      const { entries, tip } = tail;
      try {
        if (tip !== null && tip.index < knownIndex) throw new HistoryChangedError(knownIndex);
        if (this.applyTail(tail, started)) return tail;
      } catch (error) {
        // After a switchover, one connection may still lead to the old primary.
        const isOutdated = tail.mayBeDeposed && error instanceof HistoryChangedError;
        throw isOutdated ? deposedError(database.kind) : error;
      }
      // Entries that the state could not apply, or a tip without them, follow a trimmed part of the
      // log.
      const readIndex = tip?.index ?? entries.at(-1)?.index ?? Infinity;
      if (state.index < readIndex) {
        if (++gapCount > GAPS_PER_READ_MAX) throw fallsBehind(database.kind);
        await this.#skipToSnapshot();
      } else if (++pageCount === PAGES_BEFORE_COMPARING && gapCount === 0) {
        await this.#skipIfCheaper();
      }
    }
  }

  /**
   * Loads the snapshot if that is cheaper than replaying the entries that it covers. A round trip
   * is assumed to cost as much as one page of the log.
   */
  async #skipIfCheaper(): Promise<void> {
    const { database, engine, state, mustReplay } = this.#context;
    if (!database.keepsReplacedSnapshots || mustReplay()) return;
    const snapshot = await measureSnapshot(database, engine.heldSegments());
    if (snapshot === null || mustReplay()) return;
    const logPages = (snapshot.weight - state.weight) / BYTES_PER_READ_MAX;
    const snapshotCost = snapshot.byteLength / BYTES_PER_READ_MAX + snapshot.roundTrips;
    // Costs are counted in round trips. A log page costs two: its own, and one for its bytes.
    if (snapshotCost < 2 * logPages) await this.#skipToSnapshot();
  }

  /** Loads the current snapshot, which must be ahead of the state. */
  async #skipToSnapshot(): Promise<void> {
    // A download that is under way may be older than this gap. The caller reads again either way.
    if (this.#restoring !== null) return await this.#restoring;
    try {
      await (this.#restoring = this.#restore());
    } finally {
      this.#restoring = null;
    }
  }

  async #restore(): Promise<void> {
    const { database, engine, state, onRestored } = this.#context;
    const knownIndex = state.index;
    for (const { id, bytes } of engine.heldSegments()) this.#segments.set(id, bytes);
    const isSameTimeline = this.#context.pinTimeline();
    const snapshot = await loadSnapshot(database, this.#segments);
    const mayRestore = await isSameTimeline();
    this.#segments.clear();
    if (!mayRestore) return;
    if (snapshot?.clusterId !== state.clusterId) throw new HistoryChangedError(knownIndex);
    if (snapshot.index <= knownIndex) {
      throw new StoreDataError(
        `Log entry ${knownIndex + 1} is missing from the database, and no snapshot covers it. ` +
          "Restore a backup under a new store name",
      );
    }
    if (snapshot.index <= state.index) return;
    state.restore(snapshot);
    onRestored(snapshot);
  }
}
