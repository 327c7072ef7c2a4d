import { assert } from "../../../base/assert.ts";
import { compareBytes, EMPTY_BYTES, isFromKey } from "../../../base/bytes.ts";
import {
  WATCH_QUEUE_BYTES_MAX,
  WATCH_QUEUE_RESPONSES_MAX,
  WATCHES_PER_STREAM_MAX,
} from "../../../base/limits.ts";
import { type StepBudget, unlimited } from "../../../base/step_budget.ts";
import { isSingleKey, keyInterval } from "../key_interval.ts";
import type { Event } from "../results.ts";
import type { Backlog, WaitingStream } from "./backlog.ts";
import type { CompactedRecords } from "./compacted_records.ts";
import { AS_QUEUED, ResponseQueue, type ResponseSizes } from "./response_queue.ts";
import { readHistory, RESPONSE_BYTES } from "./watch_history.ts";
import { revisionAfterSkip } from "../skipped_revisions.ts";
import type { StoreView } from "../store_view.ts";
import {
  FIRST_SKIPS,
  type WatchCancelReason,
  Watcher,
  type WatcherOwner,
  type WatchResponse,
} from "./watcher.ts";
import type { WatcherIndex } from "./watcher_index.ts";
import type { WatchCreateRequest } from "../../../proto/watch.ts";

/** The part of `WatchHub` that a stream uses. */
export interface StreamHub {
  readonly store: StoreView;
  /** The watchers that receive commits directly, as opposed to reading history. */
  readonly synced: WatcherIndex;
  readonly backlog: Backlog;
  /** Every synced watcher has been offered its events through this revision. */
  readonly deliveredRevision: number;
  /** Calls the stream's `reportProgress` when `deliveredRevision` has grown. */
  awaitDelivery(stream: WatchStream): void;
  /** The number of watchers on all streams. The streams maintain it. */
  watcherCount: number;
  /** The total size of those watchers' keys. */
  keyBytes: number;
  /** The size of all streams' unread batches of history. */
  heldBytes: number;
  /** The total number of events taken from streams. */
  takenEventCount: number;
  /** Removes a closed stream. */
  forget(stream: WatchStream): void;
}

/** The watch ID of a response that belongs to no single watcher. */
const NO_WATCH_ID: -1 = -1;
/** Budget units for waking a consumer, and for sending it a small response. */
const RESPONSE_UNITS = 20;
/** Budget units for copying an event out of its segment. */
const DETACH_UNITS = 4;
const NO_EVENTS: readonly Event[] = [];
const ZERO_KEY = new Uint8Array(1);

/**
 * One client's watchers and their bounded queue of responses. The consumer calls `take` until it
 * returns null, and again after `onReady`.
 *
 * - A _synced_ watcher receives each commit directly, while the queue is not full.
 * - An _unsynced_ watcher reads history in bounded steps as its responses are taken, and becomes
 *   synced when it catches up. If few records concern it, a scan of the hub's `Backlog` finds them.
 *
 * A commit that finds the queue full makes the watcher unsynced from that revision. A slow consumer
 * therefore uses bounded memory, delays no other client, and misses no event unless compaction
 * overtakes it.
 */
export class WatchStream implements WatcherOwner, WaitingStream {
  readonly #hub: StreamHub;
  readonly #onReady: () => void;
  readonly #watchers = new Map<number, Watcher>();
  /**
   * IDs of watchers canceled by compaction. As in etcd, they stay in use until the client cancels
   * them. The set is cleared when it grows too large.
   */
  readonly #compactedIds = new Set<number>();
  /** Watchers that are catching up from history. */
  readonly #unsynced = new Set<Watcher>();
  /** Those of them that are not in a shared scan. */
  readonly #reading = new Set<Watcher>();
  /** The reading watchers still to be served in the current round. */
  #round: Iterator<Watcher> = [][Symbol.iterator]();
  readonly #queue = new ResponseQueue();
  /** The last batch of history. The next is read once this one has been taken. */
  #batch: WatchResponse | null = null;
  /** That batch's share of the hub's `heldBytes`. */
  #heldBytes = 0;
  /** The error of a read in a time slice, which the next `take` throws. */
  #failure: { readonly error: unknown } | null = null;
  /** The watchers that are due a progress notification. */
  readonly #dueProgress = new Set<Watcher>();
  /** For each progress request that has no response yet, the store's revision when it arrived. */
  #progressRequests: number[] = [];
  /** No progress is reported below this revision, because a client would resume too early. */
  #progressFloor = 0;
  /** The compaction that may remove the segments of the queue's events, until the next `step`. */
  #compacted: CompactedRecords | null = null;
  #nextId = 0;
  /** Whether `onReady` has been called since `take` last returned null. */
  #notified = false;

  constructor(hub: StreamHub, onReady: () => void) {
    this.#hub = hub;
    this.#onReady = onReady;
  }

  /** Whether a response is queued, or a watcher has not caught up. */
  get ready(): boolean {
    return this.#queue.length > 0 || this.#unsynced.size > 0;
  }

  /** Whether `take` must return null before `onReady` is called again. */
  get isNotified(): boolean {
    return this.#notified;
  }

  /** Whether the queue is full. The caller should then stop reading this client's requests. */
  get full(): boolean {
    const { watchStepBytes } = this.#hub.store.parts.bounds;
    return this.#queue.length >= WATCH_QUEUE_RESPONSES_MAX ||
      this.#queue.byteLength >= Math.min(WATCH_QUEUE_BYTES_MAX, watchStepBytes);
  }

  /** The number of watchers. */
  get watcherCount(): number {
    return this.#watchers.size;
  }

  /** The number of queued events. */
  get pendingEventCount(): number {
    return this.#queue.eventCount;
  }

  /** The number of watchers that are catching up from history. */
  get unsyncedCount(): number {
    return this.#unsynced.size;
  }

  /**
   * Creates a watch, and queues its "created" response ahead of any events. Returns the watch ID,
   * or {@linkcode NO_WATCH_ID} if the request was rejected.
   */
  create(request: WatchCreateRequest): number {
    const { revision } = this.#hub.store;
    if (request.startRevision < 0) return this.refuse("compacted" satisfies WatchCancelReason);
    const key = request.key.length === 0 ? ZERO_KEY : request.key.slice();
    const { rangeEnd } = request;
    const single = isSingleKey(rangeEnd);
    if (!single && !isFromKey(rangeEnd) && compareBytes(key, rangeEnd) >= 0) {
      return this.refuse("empty range" satisfies WatchCancelReason);
    }
    let id = request.watchId;
    if (id === 0) {
      while (this.#isTaken(this.#nextId)) this.#nextId++;
      id = this.#nextId++;
    } else if (this.#isTaken(id)) {
      return this.refuse("duplicate watch id" satisfies WatchCancelReason);
    }
    const behind = request.startRevision !== 0 && request.startRevision <= revision;
    const next = behind ? request.startRevision : Math.max(revision + 1, request.startRevision);
    const interval = single ? null : keyInterval(key, rangeEnd.slice());
    const watcher = new Watcher(this, id, key, interval, request, next);
    this.#watchers.set(id, watcher);
    this.#hub.watcherCount++;
    this.#hub.keyBytes += watcher.keyBytes;
    this.#hub.store.onObserversChanged?.();
    this.#push({ ...response(id, revision), created: true });
    if (behind) this.fallBehind(watcher);
    else this.#hub.synced.add(watcher);
    return id;
  }

  #isTaken(id: number): boolean {
    return this.#watchers.has(id) || this.#compactedIds.has(id);
  }

  /** Rejects a create request by queueing a response that is both "created" and "canceled". */
  refuse(cancelReason: string): typeof NO_WATCH_ID {
    this.#push({
      ...this.#plainResponse(NO_WATCH_ID),
      created: true,
      canceled: true,
      cancelReason,
    });
    return NO_WATCH_ID;
  }

  /**
   * Cancels the watches for which `shouldEnd` returns true, for example after a permission is
   * revoked. Afterwards, only watches that still exist have queued events.
   */
  endWhere(
    shouldEnd: (key: Uint8Array, rangeEnd: Uint8Array) => boolean,
    cancelReason: string,
  ): void {
    const ids = new Set<number>();
    for (const { id, key, interval } of this.#watchers.values()) {
      const rangeEnd = interval === null ? EMPTY_BYTES : interval.end ?? ZERO_KEY;
      if (shouldEnd(key, rangeEnd)) ids.add(id);
    }
    // Safety: the events of a compacted watch can no longer be authorized.
    this.#queue.dropWhere((id) => id !== NO_WATCH_ID && !this.#watchers.has(id));
    this.#cancelAll(ids, cancelReason);
  }

  /** Cancels a watch and drops its queued events. An unknown ID is ignored. */
  cancel(watchId: number): void {
    if (this.#isTaken(watchId)) this.#cancelAll(new Set([watchId]), "");
  }

  #cancelAll(ids: ReadonlySet<number>, cancelReason: string): void {
    this.#queue.dropWhere((id) => ids.has(id));
    for (const id of ids) {
      const watcher = this.#watchers.get(id);
      if (watcher !== undefined) this.#forget(watcher);
      else this.#compactedIds.delete(id);
      this.#push({ ...this.#plainResponse(id), canceled: true, cancelReason });
    }
  }

  #forget(watcher: Watcher): void {
    if (this.#watchers.delete(watcher.id)) {
      this.#hub.watcherCount--;
      this.#hub.keyBytes -= watcher.keyBytes;
      this.#hub.store.onObserversChanged?.();
    }
    this.#reading.delete(watcher);
    this.#dueProgress.delete(watcher);
    if (this.#unsynced.delete(watcher)) this.#hub.backlog.forgetWatcher(watcher);
    else this.#hub.synced.delete(watcher);
  }

  /**
   * Handles a progress request. The response guarantees that all events through its revision
   * precede it, so it waits until all watchers have caught up. No response is sent if the stream
   * has no watchers, is full, or has a watcher that starts at a future revision; the client must
   * then retry.
   */
  requestProgress(): void {
    if (this.full || this.#progressRequests.length >= WATCH_QUEUE_RESPONSES_MAX) return;
    this.#progressRequests.push(this.#hub.store.revision);
    this.reportProgress();
  }

  /** A response at the current revision that has no events. */
  #plainResponse(id: number): WatchResponse {
    return response(id, this.#hub.store.revision);
  }

  /**
   * Sends a progress notification to each `progressNotify` watcher that has had no events since the
   * last call.
   */
  progressTick(includesBusy = false): void {
    for (const watcher of this.#watchers.values()) {
      if (!watcher.progressNotify) continue;
      if ((watcher.quiet || includesBusy) && !this.full) this.#dueProgress.add(watcher);
      watcher.quiet = true;
    }
    this.reportProgress();
  }

  /** Lets go of the segments that a compaction may free, in a later time slice. */
  release(compacted: CompactedRecords): void {
    if (!this.#queue.holdsEvents) return;
    this.#compacted = compacted;
    this.#hub.backlog.schedule(this);
  }

  /**
   * Prepares for a compaction. Returns whether the stream then has work for `step`.
   *
   * A client resumes after the last revision that it has heard of, so a quiet watcher is told the
   * current one once its own is in the older half of the remaining history.
   */
  noteCompaction(compactRevision: number): boolean {
    const middle = (compactRevision + this.#hub.store.revision) / 2;
    for (const watcher of this.#watchers.values()) {
      if (watcher.progressNotify && watcher.reportedRevision < middle) {
        this.#dueProgress.add(watcher);
      }
    }
    return this.#dueProgress.size > 0;
  }

  /** Queues the progress responses that are due, as far as the hub and the queue allow. */
  reportProgress(): void {
    if (this.#dueProgress.size === 0 && this.#progressRequests.length === 0) return;
    const revision = this.#hub.deliveredRevision;
    if (revision < this.#progressFloor) return this.#hub.awaitDelivery(this);
    for (const watcher of this.#dueProgress) {
      if (this.full) return;
      this.#dueProgress.delete(watcher);
      if (this.#unsynced.has(watcher) || watcher.startRevision > revision) continue;
      watcher.reportedRevision = revision;
      this.#push(response(watcher.id, revision));
    }
    if (this.#progressRequests.length === 0 || this.#unsynced.size > 0) return;
    if (!this.#hasStarted(revision)) this.#progressRequests = [];
    while (this.#progressRequests.length > 0 && !this.full) {
      if (this.#progressRequests[0] > revision) return this.#hub.awaitDelivery(this);
      this.#progressRequests.shift();
      this.#push(response(NO_WATCH_ID, revision));
    }
  }

  /** Whether the stream has watchers, and none of them starts after a revision. */
  #hasStarted(revision: number): boolean {
    for (const { startRevision } of this.#watchers.values()) {
      if (startRevision > revision) return false;
    }
    return this.#watchers.size > 0;
  }

  /**
   * Returns the next response, or null if there is none yet.
   * @param budget For reading history. Once it is spent, the stream reads on in a time slice.
   */
  take(sizes: ResponseSizes = AS_QUEUED, budget: StepBudget = unlimited()): WatchResponse | null {
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) throw failure.error;
    this.#readHistory(budget);
    this.reportProgress();
    const taken = this.#queue.take(sizes);
    if (taken === null) this.#notified = false;
    else this.#hub.takenEventCount += taken.events.length;
    if (this.#batch !== null && !this.#queue.includes(this.#batch)) this.#setBatch(null, 0);
    return taken;
  }

  /** Does the work for which the stream has waited in the hub's backlog. */
  step(budget: StepBudget): void {
    const queuedBefore = this.#queue.length;
    const wasBehind = this.#unsynced.size > 0;
    if (this.#compacted !== null) {
      budget.units -= DETACH_UNITS * this.#queue.detachEvents(this.#compacted);
      this.#compacted = null;
    }
    try {
      this.#readHistory(budget);
    } catch (error) {
      if (!this.#hub.store.parts.isReadFailure(error)) throw error;
      this.#failure = { error };
      this.#wake();
    }
    this.reportProgress();
    // The consumer may be waiting for the stream to catch up, even without a response.
    if (wasBehind && this.#unsynced.size === 0) this.#wake();
    budget.units -= RESPONSE_UNITS * (1 + this.#queue.length - queuedBefore);
  }

  /** Reads history until it has queued a batch, or no watcher can read on. */
  #readHistory(budget: StepBudget): void {
    while (this.#reading.size > 0 && this.#batch === null && !this.full) {
      const watcher = this.#nextReading();
      const compactRevision = this.#compactedAt(watcher);
      if (compactRevision !== null) this.#cancelAsCompacted(watcher, compactRevision, "");
      else if (budget.units > 0) this.#catchUp(watcher, budget);
      else return this.#hub.backlog.schedule(this);
    }
  }

  /** If the history that a watcher needs is gone, the revision at which it may start again. */
  #compactedAt({ nextRevision, startRevision }: Watcher): number | null {
    const { store } = this.#hub;
    if (nextRevision < store.compactRevision) return store.compactRevision;
    // A watcher that starts in a restored backup's history passes over the skipped revisions.
    return nextRevision === startRevision ? revisionAfterSkip(store, startRevision) : null;
  }

  /**
   * Picks reading watchers round-robin. It iterates over a copy, because repeatedly taking a
   * `Set`'s first element rescans its deleted slots.
   */
  #nextReading(): Watcher {
    for (;;) {
      const { value, done } = this.#round.next();
      if (done === true) this.#round = [...this.#reading].values();
      else if (this.#reading.has(value)) return value;
    }
  }

  /** Runs one history step for an unsynced watcher. */
  #catchUp(watcher: Watcher, budget: StepBudget): void {
    const { store, backlog } = this.#hub;
    budget.units -= RESPONSE_UNITS;
    // Each stream may read one response, so that stalled streams stop no other.
    const freeBytes = store.parts.bounds.watchHeldBytes - this.#hub.heldBytes;
    const events = readHistory(store, watcher, budget, Math.max(RESPONSE_BYTES, freeBytes));
    if (events === "too large") {
      // Why: every client recovers from a compaction by reading the keys again, which it can do in
      // pages.
      return this.#cancelAsCompacted(watcher, watcher.nextRevision + 1, "revision too large");
    }
    // Safety: some clients resume after the header's revision, so it covers only what was read.
    if (events.length > 0) {
      const queuedBytes = this.#queue.byteLength;
      const batch = this.#send(watcher, watcher.nextRevision - 1, events);
      this.#setBatch(batch, this.#queue.byteLength - queuedBytes);
    }
    if (watcher.nextRevision > store.revision) this.#sync(watcher);
    else if (watcher.skipsLeft <= 0) {
      watcher.skipsLeft = FIRST_SKIPS;
      this.#reading.delete(watcher);
      backlog.scanFor(watcher);
    }
  }

  #setBatch(batch: WatchResponse | null, heldBytes: number): void {
    this.#batch = batch;
    this.#hub.heldBytes += heldBytes - this.#heldBytes;
    this.#heldBytes = heldBytes;
  }

  #sync(watcher: Watcher): void {
    watcher.skipsLeft = FIRST_SKIPS;
    this.#reading.delete(watcher);
    this.#unsynced.delete(watcher);
    this.#hub.synced.add(watcher);
    // The client's next reconnection would otherwise repeat a long scan, or come too late for it.
    const { revision, compactRevision } = this.#hub.store;
    const isStale =
      watcher.reportedRevision + 1 < Math.max(compactRevision, revision - FIRST_SKIPS);
    if (watcher.progressNotify && isStale) this.#dueProgress.add(watcher);
  }

  /** Takes back a watcher that leaves a shared scan. */
  resume(watcher: Watcher): void {
    if (watcher.nextRevision > this.#hub.store.revision) this.#sync(watcher);
    else this.#reading.add(watcher);
    this.reportProgress();
    this.#wake();
  }

  #cancelAsCompacted(
    watcher: Watcher,
    compactRevision: number,
    cancelReason: WatchCancelReason,
  ): void {
    this.#forget(watcher);
    if (this.#compactedIds.size >= WATCHES_PER_STREAM_MAX) this.#compactedIds.clear();
    this.#compactedIds.add(watcher.id);
    // etcd leaves the header's revision at 0 here.
    this.#push({ ...response(watcher.id, 0), canceled: true, compactRevision, cancelReason });
  }

  #send(watcher: Watcher, revision: number, events: readonly Event[]): WatchResponse {
    assert(
      events[0].kv.modRevision > watcher.reportedRevision,
      "A watcher must not receive an event at or before a revision that it was told of",
    );
    watcher.quiet = false;
    watcher.reportedRevision = events[events.length - 1].kv.modRevision;
    const sent = response(watcher.id, revision, events);
    this.#push(sent, watcher.fragment);
    return sent;
  }

  #push(response: WatchResponse, mayFragment = false): void {
    this.#progressFloor = Math.max(this.#progressFloor, response.revision);
    this.#queue.push(response, mayFragment);
    this.#wake();
  }

  #wake(): void {
    if (this.#notified) return;
    this.#notified = true;
    this.#onReady();
  }

  /**
   * Queues a synced watcher's events through `revision`. If the queue is full, the watcher reads
   * them from history later.
   */
  offer(watcher: Watcher, revision: number, events: readonly Event[]): void {
    if (this.full) {
      watcher.nextRevision = events[0].kv!.modRevision;
      this.fallBehind(watcher);
      return;
    }
    watcher.nextRevision = revision + 1;
    if (events[0].kv.modRevision === revision) return void this.#send(watcher, revision, events);
    // A hub that has fallen behind offers several commits at once. They are queued as one response
    // per revision, because not every consumer accepts several revisions in one response.
    for (let start = 0, end = 1; start < events.length; end++) {
      const { modRevision } = events[start].kv;
      if (events[end]?.kv.modRevision === modRevision) continue;
      this.#send(watcher, modRevision, events.slice(start, end));
      start = end;
    }
  }

  /** Makes a watcher unsynced, so that it reads history from its `nextRevision`. */
  fallBehind(watcher: Watcher): void {
    this.#hub.synced.delete(watcher);
    this.#unsynced.add(watcher);
    this.#reading.add(watcher);
    this.#wake();
  }

  /** Removes all watches and discards the queue. */
  close(): void {
    for (const watcher of this.#watchers.values()) this.#forget(watcher);
    this.#queue.clear();
    this.#setBatch(null, 0);
    this.#compacted = null;
    this.#hub.forget(this);
  }
}

function response(watchId: number, revision: number, events = NO_EVENTS): WatchResponse {
  return {
    watchId,
    revision,
    created: false,
    canceled: false,
    compactRevision: 0,
    cancelReason: "",
    fragment: false,
    events,
  };
}
