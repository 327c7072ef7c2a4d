/**
 * etcd's watches. {@linkcode WatchHub} matches each commit against the `WatcherIndex` and queues
 * events on each client's `WatchStream`. A watcher that falls behind catches up from the revision
 * log (`watch_history.ts`), in the time slices of the `Backlog`.
 *
 * @module
 */
import { WATCHED_KEYS_BYTES_MAX, WATCHERS_AT_ONCE_MAX, WATCHES_MAX } from "../../../base/limits.ts";
import type { StepBudget } from "../../../base/step_budget.ts";
import type { Event } from "../results.ts";
import { RECORD_HEADER_BYTES } from "../record.ts";
import type { RecordReader } from "../record_log.ts";
import type { Segment } from "../segment.ts";
import type { MvccStore, StoreListener } from "../store.ts";
import { Backlog } from "./backlog.ts";
import { CompactedRecords } from "./compacted_records.ts";
import { dataBytes, makeEvent, RESPONSE_BYTES } from "./watch_history.ts";
import { type StreamHub, WatchStream } from "./watch_stream.ts";
import { NONE_PENDING, type Watcher } from "./watcher.ts";
import { WatcherIndex } from "./watcher_index.ts";

/** Budget units for delivering an event to one watcher. */
const WATCHER_UNITS = 5;
/**
 * The most events gathered for one commit across all watchers, about 32 MB of references. Beyond
 * that, as when thousands of clients watch thousands of keys that are deleted together, watchers
 * read the commit from history instead.
 */
const GATHERED_EVENTS_MAX = 4_000_000;
/** The records and events matched during a commit, some tens of milliseconds of work. */
const MATCH_AT_ONCE_UNITS = 65_536;
/** The most commits that the hub delivers together when it has fallen behind. */
const LATE_COMMITS_MAX = 16;
/** The budget for catching up late watchers just before a compaction. */
const COMPACTION_UNITS = 20_000 * WATCHER_UNITS;

/** The fewest revisions between two reminders before the first compaction. */
const REMINDER_REVISIONS_MIN = 256;

/**
 * Delivers a store's changes to its watch streams. Each store has one hub.
 *
 * A commit is delivered synchronously to at most {@linkcode WATCHERS_AT_ONCE_MAX} watchers, which
 * bounds the delay of a write. If more match, or the commit is very large, the hub is _late_:
 * `deliver` serves the rest in slices, and then replays later commits from the log, in order. It
 * gathers several commits into one response per watcher, so that it catches up.
 */
export class WatchHub implements StoreListener, StreamHub {
  readonly store: MvccStore;
  /** The watchers that receive commits directly, as opposed to reading history. */
  readonly synced: WatcherIndex;
  /** The work for watchers that are behind. The hub's owner runs it in time slices. */
  readonly backlog: Backlog;
  readonly #streams = new Set<WatchStream>();
  /** The streams whose progress responses wait for late commits. */
  #awaitingDelivery = new Set<WatchStream>();
  /** A scratch list of the watchers that match the current record. */
  readonly #found: Watcher[] = [];
  /** Watchers with pending events of the current commit, and how many of them have been served. */
  #touched: Watcher[] = [];
  #givenCount = 0;
  /** The first revision being delivered while the hub is late, otherwise 0. */
  #lateRevision = 0;
  /** The last revision being delivered while the hub is late. */
  #throughRevision = 0;
  readonly #watchersAtOnceMax: number;
  readonly #gatheredEventsMax: number;
  readonly #matchAtOnceUnits: number;
  /** The rest of the current commit, until all its events are gathered. */
  #unmatched: RecordReader | null = null;
  /** The number of events gathered for the current commit. */
  #gatheredCount = 0;
  /** The size of their keys and values. */
  #gatheredBytes = 0;
  /** The revision at which watchers get a progress notification before the next compaction. */
  #reminderRevision: number;
  #hasSeenCompaction = false;
  /**
   * Called when the hub becomes late. The owner must then call {@linkcode WatchHub.deliver} until
   * it returns true.
   */
  onLate: () => void = () => {};
  watcherCount = 0;
  /** The size of all streams' unread batches of history. */
  heldBytes = 0;
  keyBytes = 0;
  takenEventCount = 0;

  constructor(
    store: MvccStore,
    watchersAtOnceMax = WATCHERS_AT_ONCE_MAX,
    gatheredEventsMax = GATHERED_EVENTS_MAX,
    matchAtOnceUnits = MATCH_AT_ONCE_UNITS,
  ) {
    this.#matchAtOnceUnits = matchAtOnceUnits;
    this.#gatheredEventsMax = gatheredEventsMax;
    this.store = store;
    this.#watchersAtOnceMax = watchersAtOnceMax;
    this.synced = new WatcherIndex(store.hashSeed);
    this.backlog = new Backlog(store, store.hashSeed);
    this.#reminderRevision = store.revision + this.#reminderDistance();
    store.listeners = [...store.listeners, this];
  }

  /**
   * Opens a stream. `onReady` is called when responses become available after `take` returned null.
   * It may run during a commit, so it should only schedule work.
   */
  openStream(onReady: () => void): WatchStream {
    const stream = new WatchStream(this, onReady);
    this.#streams.add(stream);
    return stream;
  }

  /** Whether the limit on watches, or on the size of their keys, has been reached. */
  get isFull(): boolean {
    return this.watcherCount >= WATCHES_MAX || this.keyBytes >= WATCHED_KEYS_BYTES_MAX;
  }

  /** The number of open streams. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /** Whether committed changes are still waiting to be delivered to synced watchers. */
  get isLate(): boolean {
    return this.#lateRevision > 0;
  }

  /** Every synced watcher has been offered its events through this revision. */
  get deliveredRevision(): number {
    return this.isLate ? this.#lateRevision - 1 : this.store.revision;
  }

  /** Calls the stream's `reportProgress` when `deliveredRevision` has grown. */
  awaitDelivery(stream: WatchStream): void {
    this.#awaitingDelivery.add(stream);
  }

  #reportProgress(): void {
    if (this.#awaitingDelivery.size === 0) return;
    const streams = this.#awaitingDelivery;
    this.#awaitingDelivery = new Set();
    for (const stream of streams) stream.reportProgress();
  }

  /** The number of watchers that are catching up from history. */
  get unsyncedCount(): number {
    let count = 0;
    for (const stream of this.#streams) count += stream.unsyncedCount;
    return count;
  }

  /** The number of events queued in all streams. */
  get pendingEventCount(): number {
    let count = 0;
    for (const stream of this.#streams) count += stream.pendingEventCount;
    return count;
  }

  /**
   * Delivers a commit to the synced watchers. Each gets all its events of the revision in one
   * response.
   */
  onCommit(revision: number, changes: number): void {
    if (revision >= this.#reminderRevision) this.#remind(revision);
    if (this.synced.size === 0 || this.isLate) return;
    this.#gatheredCount = 0;
    if (changes === 1) {
      const { tail } = this.store.log;
      this.#match(tail, tail.offsetAt(tail.count - 1));
    } else {
      this.#beginMatch(revision);
      this.#matchMore(revision, { units: this.#matchAtOnceUnits });
    }
    if (this.#unmatched === null) {
      this.#give(revision, { units: this.#watchersAtOnceMax * WATCHER_UNITS });
      if (this.#touched.length === 0) return;
    }
    this.#lateRevision = this.#throughRevision = revision;
    this.onLate();
  }

  #beginMatch(revision: number): void {
    this.#gatheredCount = this.#gatheredBytes = 0;
    this.#unmatched = this.store.log.readFrom(revision);
  }

  /**
   * Gathers more events of the current commit, within the budget. Returns whether none are left.
   */
  #matchMore(revision: number, budget: StepBudget): boolean {
    const reader = this.#unmatched;
    if (reader === null) return true;
    while (budget.units > 0) {
      if (!reader.next() || reader.segment.main(reader.offset) !== revision) {
        this.#unmatched = null;
        return true;
      }
      const countBefore = this.#gatheredCount;
      this.#match(reader.segment, reader.offset);
      budget.units -= 1 + this.#gatheredCount - countBefore;
      const isTooLarge = this.#gatheredBytes > this.store.parts.bounds.revisionBytesMax;
      if (isTooLarge || this.#gatheredCount > this.#gatheredEventsMax) {
        this.#readHistoryAfter(revision - 1);
        return true;
      }
    }
    return false;
  }

  /** Queues the pending events of the current commit, within the budget. */
  #give(revision: number, budget: StepBudget): void {
    const touched = this.#touched;
    while (this.#givenCount < touched.length) {
      if (budget.units <= 0) return;
      budget.units -= WATCHER_UNITS;
      const watcher = touched[this.#givenCount++];
      const events = watcher.pending;
      watcher.pending = NONE_PENDING;
      // Skip a watcher that was canceled in the meantime.
      if (watcher.listIndex >= 0) watcher.stream.offer(watcher, revision, events);
    }
    this.#touched = [];
    this.#givenCount = 0;
  }

  /** Continues late delivery, within the budget. Returns whether the hub has caught up. */
  deliver(budget: StepBudget): boolean {
    try {
      return this.#deliver(budget);
    } catch (error) {
      if (!this.store.parts.isReadFailure(error)) throw error;
      // Safety: the commit is partly matched, so resuming would skip an event. Each watcher reads
      // it from history instead, and one that needs the unreadable page gets this error from
      // `take`.
      this.#readHistoryAfter(this.store.revision);
      return true;
    }
  }

  #deliver(budget: StepBudget): boolean {
    while (this.isLate) {
      if (!this.#matchMore(this.#throughRevision, budget)) return false;
      // Too many events make the watchers read history instead.
      if (!this.isLate) break;
      if (this.#mayGatherNext()) {
        this.#unmatched = this.store.log.readFrom(++this.#throughRevision);
        continue;
      }
      this.#give(this.#throughRevision, budget);
      if (this.#touched.length > 0) return false;
      if (this.#throughRevision === this.store.revision) this.#lateRevision = 0;
      else {
        this.#lateRevision = ++this.#throughRevision;
        this.#beginMatch(this.#lateRevision);
      }
      this.#reportProgress();
    }
    return true;
  }

  /**
   * Whether the next commit may join the current batch. A batch closes once its delivery starts.
   */
  #mayGatherNext(): boolean {
    const commitCount = this.#throughRevision - this.#lateRevision + 1;
    return this.#touched.length > 0 && this.#givenCount === 0 &&
      this.#throughRevision < this.store.revision &&
      commitCount < LATE_COMMITS_MAX && this.#gatheredBytes < RESPONSE_BYTES;
  }

  /**
   * Delivers, within a fixed budget, the late events that a compaction is about to remove. If that
   * is not enough, watchers fall back to history, and those behind the compact revision are
   * canceled.
   */
  onCompact(revision: number): void {
    const compacted = new CompactedRecords(revision);
    for (const stream of this.#streams) stream.release(compacted);
    this.#prepareForCompaction(revision);
    this.#hasSeenCompaction = true;
    // Why: a periodic compactor may next compact to just after the current revision. A watcher that
    // has heard of no later one could not resume if it reconnected at that moment.
    const quarter = Math.floor((this.store.revision - revision) / 4);
    this.#reminderRevision = quarter > 0 ? this.store.revision + quarter : Infinity;
    if (!this.isLate || this.#lateRevision > revision) return;
    this.deliver({ units: COMPACTION_UNITS });
    if (this.isLate && this.#lateRevision <= revision) this.#readHistoryAfter(revision);
  }

  /**
   * Nothing announces the first compaction. Until then, quiet watchers are told the revision each
   * time the history has grown by a quarter, so that they can resume if it keeps a third.
   */
  #remind(revision: number): void {
    if (this.#hasSeenCompaction) {
      this.#reminderRevision = Infinity;
      return this.#prepareForCompaction(revision);
    }
    const distance = this.#reminderDistance();
    this.#reminderRevision = revision + distance;
    this.#prepareForCompaction(revision - distance);
  }

  #reminderDistance(): number {
    const { revision, compactRevision } = this.store;
    return Math.max(REMINDER_REVISIONS_MIN, (revision - compactRevision) / 4);
  }

  #prepareForCompaction(revision: number): void {
    for (const stream of this.#streams) {
      if (stream.noteCompaction(revision)) this.backlog.schedule(stream);
    }
  }

  #match(segment: Segment, offset: number): void {
    const start = offset + RECORD_HEADER_BYTES;
    const end = start + segment.keyBytes(offset);
    const found = this.#found;
    this.synced.match(segment.bytes, start, end, found);
    if (found.length === 0) return;
    this.#gatheredCount += found.length;
    // Watchers share events and single-event lists, so these must never be modified.
    let plain: Event[] | null = null;
    let withPrevious: Event[] | null = null;
    const revision = segment.main(offset);
    const tombstone = segment.isTombstone(offset);
    for (const watcher of found) {
      if (watcher.nextRevision > revision || !watcher.wants(tombstone)) continue;
      const events: Event[] = watcher.prevKv
        ? withPrevious ??= [makeEvent(this.store, segment, offset, true)]
        : plain ??= [makeEvent(this.store, segment, offset, false)];
      if (watcher.pending.length === 0) {
        this.#touched.push(watcher);
        watcher.pending = events;
      } else if (watcher.pending.length === 1) watcher.pending = [watcher.pending[0], events[0]];
      else watcher.pending.push(events[0]);
    }
    found.length = 0;
    const largest = withPrevious ?? plain;
    if (largest !== null) this.#gatheredBytes += dataBytes(largest[0]);
  }

  /** Makes the watchers read the changes that a snapshot brought from history. */
  onRestore(revisionBefore: number): void {
    this.#readHistoryAfter(revisionBefore);
  }

  #readHistoryAfter(revisionBefore: number): void {
    if (this.isLate) revisionBefore = this.#lateRevision - 1;
    for (const watcher of this.#touched) watcher.pending = NONE_PENDING;
    this.#touched = [];
    this.#unmatched = null;
    this.#givenCount = this.#lateRevision = 0;
    for (const watcher of this.synced.all()) {
      if (watcher.nextRevision <= revisionBefore) watcher.nextRevision = revisionBefore + 1;
      if (watcher.nextRevision <= this.store.revision) watcher.stream.fallBehind(watcher);
    }
    this.#reportProgress();
  }

  /** Removes a closed stream. */
  forget(stream: WatchStream): void {
    this.#streams.delete(stream);
    this.#awaitingDelivery.delete(stream);
    this.backlog.forgetStream(stream);
  }
}
