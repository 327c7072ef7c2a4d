import { compareBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { WATCH_QUEUE_RESPONSES_MAX, WATCHES_PER_STREAM_MAX } from "../../../base/limits.ts";
import { isFromKey, isSingleKey, keyInterval } from "../key_interval.ts";
import type { Event } from "../results.ts";
import { eventBytes, readHistory, RESPONSE_BYTES } from "./watch_history.ts";
import type { StoreView } from "../store_view.ts";
import {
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
  /** Whether committed changes are still waiting to be delivered to synced watchers. */
  readonly isLate: boolean;
  /** The number of watchers on all streams. The streams maintain it. */
  watcherCount: number;
  /** The total size of those watchers' keys. */
  keyBytes: number;
  /** The total number of events taken from streams. */
  takenEventCount: number;
  /** Removes a closed stream. */
  forget(stream: WatchStream): void;
}

/** The watch ID of a response that belongs to no single watcher. */
const NO_WATCH_ID: -1 = -1;
/** The most history steps that one `take` runs without finding an event. */
const EMPTY_STEPS_MAX = 4;
const NO_EVENTS: readonly Event[] = [];
const ZERO_KEY = new Uint8Array(1);

/**
 * One client's watchers and their bounded queue of responses. The consumer calls `take` until it
 * returns null, and again after `onReady`.
 *
 * - A _synced_ watcher receives each commit directly, while the queue is not full.
 * - An _unsynced_ watcher reads history in bounded steps during `take`, and becomes synced when it
 *   catches up.
 *
 * A commit that finds the queue full makes the watcher unsynced from that revision. A slow consumer
 * therefore uses bounded memory, delays no other client, and misses no event unless compaction
 * overtakes it.
 */
export class WatchStream implements WatcherOwner {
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
  /** The unsynced watchers still to be served in the current round. */
  #round: Iterator<Watcher> = [][Symbol.iterator]();
  #queue: WatchResponse[] = [];
  /** The size of the queued events. */
  #queuedBytes = 0;
  #nextId = 0;
  /** Whether `onReady` has been called since `take` last returned null. */
  #notified = false;

  constructor(hub: StreamHub, onReady: () => void) {
    this.#hub = hub;
    this.#onReady = onReady;
  }

  /**
   * Whether `take` may have a response. If it returned null while this is true, call it again soon.
   */
  get ready(): boolean {
    return this.#queue.length > 0 || this.#unsynced.size > 0;
  }

  /** Whether the queue is full. The caller should then stop reading this client's requests. */
  get full(): boolean {
    return this.#queue.length >= WATCH_QUEUE_RESPONSES_MAX ||
      this.#queuedBytes >= this.#hub.store.parts.bounds.watchStepBytes;
  }

  /** The number of watchers. */
  get watcherCount(): number {
    return this.#watchers.size;
  }

  /** The number of queued events. */
  get pendingEventCount(): number {
    return this.#queue.reduce((sum, { events }) => sum + events.length, 0);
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
    this.#push({ ...response(watcher, revision), created: true });
    if (behind) this.#unsynced.add(watcher);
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
    // Safety: the caller drops the events that it has taken for a compacted watch, because it can
    // no longer authorize them. The queued events are dropped too, or the client would receive them
    // with earlier events missing.
    this.#queue = this.#queue.filter(({ watchId, created, canceled }) =>
      this.has(watchId) || watchId === NO_WATCH_ID || created || canceled
    );
    this.#cancelAll(ids, cancelReason);
  }

  /** Whether a watch with this ID exists. */
  has(watchId: number): boolean {
    return this.#watchers.has(watchId);
  }

  /** Cancels a watch and drops its queued events. An unknown ID is ignored. */
  cancel(watchId: number): void {
    if (this.#isTaken(watchId)) this.#cancelAll(new Set([watchId]), "");
  }

  #cancelAll(ids: ReadonlySet<number>, cancelReason: string): void {
    // Keep "created" and "canceled" responses, which may belong to an earlier watch with the same
    // ID.
    this.#queue = this.#queue.filter((queued) =>
      !ids.has(queued.watchId) || queued.created || queued.canceled
    );
    this.#queuedBytes = this.#queue.reduce((sum, queued) => sum + this.#bytesOf(queued), 0);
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
    this.#unsynced.delete(watcher);
    this.#hub.synced.delete(watcher);
  }

  /**
   * Handles a progress request. The response guarantees that all events through its revision
   * precede it. No response is sent if the stream has no watchers, is full, or has a watcher that
   * is behind or starts at a future revision; the client must then retry.
   */
  requestProgress(): void {
    if (this.#watchers.size === 0 || this.full || this.#hub.isLate) return;
    for (const watcher of this.#watchers.values()) if (!this.#hasProgress(watcher)) return;
    this.#push(this.#plainResponse(NO_WATCH_ID));
  }

  /** A response at the current revision that has no events and is never fragmented. */
  #plainResponse(id: number): WatchResponse {
    return response({ id, fragment: false }, this.#hub.store.revision);
  }

  /**
   * Sends a progress notification to each `progressNotify` watcher that has had no events since the
   * last call.
   */
  progressTick(includesBusy = false): void {
    if (this.#hub.isLate) return;
    for (const watcher of this.#watchers.values()) {
      if (!watcher.progressNotify) continue;
      if ((watcher.quiet || includesBusy) && this.#hasProgress(watcher) && !this.full) {
        this.#push(response(watcher, this.#hub.store.revision));
      }
      watcher.quiet = true;
    }
  }

  #hasProgress(watcher: Watcher): boolean {
    return !this.#unsynced.has(watcher) && watcher.startRevision <= this.#hub.store.revision;
  }

  /** Returns the next response, or null if there is none yet. */
  take(): WatchResponse | null {
    for (let step = 0; step < EMPTY_STEPS_MAX && this.#unsynced.size > 0 && !this.full; step++) {
      this.#catchUp(this.#nextUnsynced());
      if (this.#queue.length > 0) break;
    }
    if (this.#queue.length > 0) return this.#shift();
    this.#notified = false;
    return null;
  }

  /**
   * Like `take`, but merges the same watcher's consecutive responses, as after a burst of commits.
   * A client handles one response with many events faster than many responses.
   */
  takeMerged(): WatchResponse | null {
    const first = this.take();
    if (first === null || !continues(first, this.#queue[0])) return first;
    const merged = { ...first, events: [...first.events] };
    let byteLength = this.#bytesOf(first);
    while (continues(first, this.#queue[0])) {
      byteLength += this.#bytesOf(this.#queue[0]);
      if (byteLength > RESPONSE_BYTES) break;
      const { revision, events } = this.#shift();
      merged.revision = revision;
      merged.events.push(...events);
    }
    return merged;
  }

  #shift(): WatchResponse {
    const taken = this.#queue.shift()!;
    this.#hub.takenEventCount += taken.events.length;
    this.#queuedBytes -= this.#bytesOf(taken);
    return taken;
  }

  #bytesOf({ events }: WatchResponse): number {
    return events.reduce((sum, event) => sum + eventBytes(event), 0);
  }

  /**
   * Picks unsynced watchers round-robin. It iterates over a copy, because repeatedly taking a
   * `Set`'s first element rescans its deleted slots.
   */
  #nextUnsynced(): Watcher {
    for (;;) {
      const { value, done } = this.#round.next();
      if (done === true) this.#round = [...this.#unsynced].values();
      else if (this.#unsynced.has(value)) return value;
    }
  }

  /**
   * Runs one history step for an unsynced watcher, or cancels it if its next revision is compacted.
   */
  #catchUp(watcher: Watcher): void {
    const { store } = this.#hub;
    if (watcher.nextRevision < store.compactRevision) {
      return this.#cancelAsCompacted(watcher, store.compactRevision, "");
    }
    const events = readHistory(store, watcher);
    if (events === "too large") {
      // Why: every client recovers from a compaction by reading the keys again, which it can do in
      // pages.
      return this.#cancelAsCompacted(watcher, watcher.nextRevision + 1, "revision too large");
    }
    this.#unsynced.delete(watcher);
    if (watcher.nextRevision > store.revision) this.#hub.synced.add(watcher);
    else this.#unsynced.add(watcher);
    if (events.length > 0) this.#send(watcher, store.revision, events);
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
    this.#push({ ...response(watcher, 0), canceled: true, compactRevision, cancelReason });
  }

  #send(watcher: Watcher, revision: number, events: readonly Event[]): void {
    watcher.quiet = false;
    this.#push(response(watcher, revision, events));
  }

  #push(response: WatchResponse): void {
    this.#queue.push(response);
    this.#queuedBytes += this.#bytesOf(response);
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
    if (events[0].kv.modRevision === revision) return this.#send(watcher, revision, events);
    // A hub that has fallen behind offers several commits at once. They are queued as one response
    // per revision, because only `takeMerged` may combine revisions.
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
    this.#wake();
  }

  /** Removes all watches and discards the queue. */
  close(): void {
    for (const watcher of this.#watchers.values()) this.#forget(watcher);
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#hub.forget(this);
  }
}

/** Whether both responses carry events of the same watcher. */
function continues(first: WatchResponse, next: WatchResponse | undefined): boolean {
  return next?.watchId === first.watchId && first.events.length > 0 && next.events.length > 0;
}

function response(
  watcher: Pick<Watcher, "id" | "fragment">,
  revision: number,
  events = NO_EVENTS,
): WatchResponse {
  return {
    watchId: watcher.id,
    revision,
    created: false,
    canceled: false,
    compactRevision: 0,
    cancelReason: "",
    fragment: watcher.fragment,
    events,
  };
}
