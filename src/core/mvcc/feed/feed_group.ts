import type { StepBudget } from "../../../base/step_budget.ts";
import { UNIT_BYTES } from "../../../base/step_budget.ts";
import type { Event } from "../../../proto/kv.ts";
import { FeedMessage } from "./feed_message.ts";
import { FeedPosition, type FeedStep, type StepCache, WHOLE } from "./feed_steps.ts";
import type { KeySet } from "../key_set.ts";
import type { Segment } from "../segment.ts";
import type { StoreView } from "../store_view.ts";
import { makeEvent } from "../watch/watch_history.ts";

/** A single revision is split into fragments once it exceeds this multiple of the message size. */
const FRAGMENT_MESSAGES = 4;
/** The estimated size of an event without its key and value. */
const EVENT_BYTES = 48;
/** Budget units for starting a read, examining a record, and encoding an event. */
const BEGIN_UNITS = 8;
const RECORD_UNITS = 1 / 8;
const EVENT_UNITS = 2;

/**
 * The cursors that follow the same key set. They have no queues: each holds a position in the
 * history. The first cursor to advance from a position reads and encodes that step, and the others
 * reuse it.
 */
export class FeedGroup<Cursor> {
  readonly keys: KeySet;
  /** Cursors that are up to date and waiting for changes. */
  readonly idle = new Set<Cursor>();
  /** The number of cursors in the group. */
  cursorCount = 0;
  /** The furthest position read so far. */
  #head: FeedPosition;
  /** Whether there are unread changes after the head. */
  #hasUnread = false;
  readonly #known = new Map<number, FeedPosition>();
  readonly #store: StoreView;
  readonly #steps: StepCache;
  readonly #messageBytes: number;
  readonly #knownAfter: number;

  /**
   * @param messageBytes A message ends at the first revision boundary after about this many bytes.
   * @param knownAfter The store's history is complete only after this revision.
   */
  constructor(
    keys: KeySet,
    store: StoreView,
    steps: StepCache,
    messageBytes: number,
    knownAfter: number,
  ) {
    this.keys = keys;
    this.#knownAfter = knownAfter;
    this.#messageBytes = messageBytes;
    this.#store = store;
    this.#steps = steps;
    this.#head = new FeedPosition(this.#known, store.revision);
  }

  /**
   * Records that a revision changed one of the group's keys. Returns false if there already were
   * unread changes.
   */
  noteChange(revision: number): boolean {
    if (this.#hasUnread) return false;
    this.#hasUnread = true;
    this.#head.main = revision - 1;
    return true;
  }

  /** The position just after `revision`. */
  positionAfter(revision: number): FeedPosition {
    if (!this.#hasUnread && revision >= this.#head.main) return this.#head;
    return this.#known.get(revision) ?? new FeedPosition(this.#known, revision);
  }

  /** Whether the changes after a position are no longer available. */
  isCompacted(position: FeedPosition): boolean {
    if (this.isCurrent(position) || position.step !== null) return false;
    const next = nextRevision(position);
    return next < this.#store.compactRevision || next <= this.#knownAfter;
  }

  /** Whether a cursor at this position is up to date. */
  isCurrent(position: FeedPosition): boolean {
    return position === this.#head && !this.#hasUnread;
  }

  /** Reads and caches unread changes before any cursor requests them. */
  readAhead(budget: StepBudget): void {
    while (this.#hasUnread && budget.units > 0 && !this.isCompacted(this.#head)) {
      this.#head = this.stepFrom(this.#head, budget).end;
    }
  }

  /**
   * Returns the step from a position, reading it unless it is cached. The position must be neither
   * current nor compacted.
   */
  stepFrom(position: FeedPosition, budget: StepBudget): FeedStep {
    if (position.step !== null) return position.step;
    const batch = new Batch(this.#store, budget, this.#messageBytes);
    let { main, sub } = position;
    const reader = this.#store.log.readFrom(nextRevision(position), sub === WHOLE ? 0 : sub + 1);
    let isEnd = true;
    while (reader.next()) {
      const { segment, offset } = reader;
      const nextMain = segment.main(offset);
      const nextSub = segment.sub(offset);
      const isBoundary = nextMain !== main;
      // Stop at a cached position, so that its steps can be reused.
      if (batch.isFull(isBoundary) || isBoundary && !batch.isNew && this.#known.has(main)) {
        if (isBoundary) sub = WHOLE;
        isEnd = false;
        break;
      }
      batch.examine(this.keys, segment, offset);
      main = nextMain;
      sub = nextSub;
    }
    const end = isEnd ? this.#endOfHistory() : this.#positionAt(
      main,
      sub,
      sub !== WHOLE && (batch.events.length > 0 || position.isMidFragment),
    );
    const step = { message: this.#messageOf(batch.events, position, end), end };
    this.#steps.keep(position, step);
    return step;
  }

  /** The position of an up-to-date cursor. */
  #endOfHistory(): FeedPosition {
    if (this.#hasUnread) {
      this.#hasUnread = false;
      this.#head = new FeedPosition(this.#known, this.#store.revision);
    }
    return this.#head;
  }

  #positionAt(main: number, sub: number, isMidFragment: boolean): FeedPosition {
    const known = sub === WHOLE ? this.#known.get(main) : undefined;
    return known ?? new FeedPosition(this.#known, main, sub, isMidFragment);
  }

  #messageOf(events: Event[], begin: FeedPosition, end: FeedPosition): FeedMessage | null {
    if (events.length === 0 && (!begin.isMidFragment || end.isMidFragment)) return null;
    const revision = this.isCurrent(end) ? this.#store.revision : end.main;
    return new FeedMessage(end.isMidFragment ? 0 : revision, events);
  }
}

/** The first revision that can have unread records after a position. */
function nextRevision({ main, sub }: FeedPosition): number {
  return sub === WHOLE ? main + 1 : main;
}

/** Collects the events of one message. */
class Batch {
  readonly events: Event[] = [];
  /** Whether no record has been examined yet. */
  isNew = true;
  readonly #store: StoreView;
  readonly #budget: StepBudget;
  readonly #messageBytes: number;
  #byteCount = 0;

  constructor(store: StoreView, budget: StepBudget, messageBytes: number) {
    this.#messageBytes = messageBytes;
    this.#store = store;
    this.#budget = budget;
    budget.units -= BEGIN_UNITS;
  }

  /**
   * Whether the message ends before the next record. `isBoundary` is true if that record starts a
   * revision.
   */
  isFull(isBoundary: boolean): boolean {
    if (this.isNew) return false;
    if (this.#budget.units <= 0) return true;
    return this.#byteCount >= this.#messageBytes * (isBoundary ? 1 : FRAGMENT_MESSAGES);
  }

  /** Adds a record as an event if its key is in `keys`. */
  examine(keys: KeySet, segment: Segment, offset: number): void {
    this.isNew = false;
    const { unitBytes } = this.#store.parts.bounds;
    this.#budget.units -= RECORD_UNITS + segment.recordBytes(offset) / unitBytes;
    if (!keys.has(segment.key(offset))) return;
    const byteCount = segment.keyBytes(offset) + segment.valueBytes(offset) + EVENT_BYTES;
    this.#budget.units -= EVENT_UNITS + byteCount / UNIT_BYTES;
    this.#byteCount += byteCount;
    this.events.push(makeEvent(this.#store, segment, offset, false));
  }
}
