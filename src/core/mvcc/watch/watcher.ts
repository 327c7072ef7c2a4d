import { compareBytes, equalBytes } from "../../../base/bytes.ts";
import { type WatchCreateRequest, WatchFilter } from "../../../proto/watch.ts";
import type { Event } from "../results.ts";
import type { KeyInterval } from "../key_interval.ts";

/** Why the store canceled or rejected a watch; "" if no reason applies. */
export type WatchCancelReason =
  | ""
  | "compacted"
  | "duplicate watch id"
  | "empty range"
  | "revision too large";

/** A response in a stream's queue. */
export interface WatchResponse {
  watchId: number;
  /** The revision for the response's header. With events, it covers none that are still to come. */
  revision: number;
  created: boolean;
  canceled: boolean;
  /** If not 0, the watch was canceled because it was behind this compact revision. */
  compactRevision: number;
  /** A {@linkcode WatchCancelReason}, or the text passed to `WatchStream.refuse` or `endWhere`. */
  cancelReason: string;
  /** Whether the next response has more events of the same revisions. */
  fragment: boolean;
  /** Empty in a progress notification. */
  events: readonly Event[];
}

/** The shared empty `pending` list. Lists of up to one event are shared and never modified. */
export const NONE_PENDING: Event[] = [];

/** The stream that receives a watcher's events. */
export interface WatcherOwner {
  /**
   * Queues a synced watcher's events through `revision`. If the queue is full, the watcher reads
   * them from history later.
   */
  offer(watcher: Watcher, revision: number, events: readonly Event[]): void;
  /** Makes a watcher unsynced, so that it reads history from its `nextRevision`. */
  fallBehind(watcher: Watcher): void;
  /** Takes back a watcher that leaves a `HistoryScan`. */
  resume(watcher: Watcher): void;
}

/** A revision in which a `HistoryScan` has found a watcher's records, and where they are. */
export interface FoundRevision {
  readonly revision: number;
  readonly firstSub: number;
  lastSub: number;
}

/** All revisions with events for a watcher, from its `nextRevision` to `before`. */
export interface FoundHistory {
  readonly revisions: FoundRevision[];
  readonly before: number;
}

/** The records of other keys that a watcher reads alone, before it needs a shared scan. */
export const FIRST_SKIPS = 256;

/** One watch on a stream. */
export class Watcher {
  readonly stream: WatcherOwner;
  readonly id: number;
  readonly key: Uint8Array;
  /** The watched interval, or null for a single key. */
  readonly interval: KeyInterval | null;
  readonly startRevision: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  readonly fragment: boolean;
  /** All matching events before this revision have been queued. */
  nextRevision: number;
  /** The revision after which the client would resume, given the responses queued so far. */
  reportedRevision: number;
  /** The result of a shared scan, until its events have been read. */
  found: FoundHistory | null = null;
  /** The records of other keys that it may still read alone. Each event allows some more. */
  skipsLeft: number = FIRST_SKIPS;
  /** Whether no event was sent since the last progress tick. */
  quiet = true;
  /**
   * Its position in the `WatcherIndex` list for its key or interval, for O(1) removal; -1 if not
   * indexed.
   */
  listIndex = -1;
  /** Events of the revision that is being committed. */
  pending: Event[] = NONE_PENDING;

  constructor(
    stream: WatcherOwner,
    id: number,
    key: Uint8Array,
    interval: KeyInterval | null,
    request: WatchCreateRequest,
    nextRevision: number,
  ) {
    this.stream = stream;
    this.id = id;
    this.key = key;
    this.interval = interval;
    this.startRevision = request.startRevision;
    this.noPut = request.filters.includes(WatchFilter.NOPUT);
    this.noDelete = request.filters.includes(WatchFilter.NODELETE);
    this.prevKv = request.prevKv;
    this.progressNotify = request.progressNotify;
    this.fragment = request.fragment;
    this.nextRevision = nextRevision;
    this.reportedRevision = nextRevision - 1;
  }

  /** The size of its key and range end. */
  get keyBytes(): number {
    return this.key.length + (this.interval?.end?.length ?? 0);
  }

  /** Whether it watches a key. */
  covers(key: Uint8Array): boolean {
    const { interval } = this;
    if (interval === null) return equalBytes(key, this.key);
    return compareBytes(key, interval.start) >= 0 &&
      (interval.end === null || compareBytes(key, interval.end) < 0);
  }

  /** Whether the filters allow a delete (`tombstone`) or a put. */
  wants(tombstone: boolean): boolean {
    return tombstone ? !this.noDelete : !this.noPut;
  }
}
