import { type StepBudget, UNIT_BYTES } from "../../../base/step_budget.ts";
import type { Event } from "../results.ts";
import { AT_PREV_MAIN, AT_PREV_SUB } from "../record.ts";
import { RecordKeyValue } from "../record_key_value.ts";
import type { RecordAddress, Segment } from "../segment.ts";
import type { StoreView } from "../store_view.ts";
import type { FoundHistory, Watcher } from "./watcher.ts";
import { EventType, type KeyValue } from "../../../proto/kv.ts";

/**
 * The target size of a watch response: smaller ones are merged, and larger ones split. Small
 * responses cost more per event, and a response of twice this size would not fit the protocols'
 * reused buffers.
 */
export const RESPONSE_BYTES = 32_768;
/** One response holds the events of at most this many revisions, as in etcd. */
export const BATCH_REVISIONS_MAX = 1000;
/** A response ends at the first revision boundary after this many bytes of events. */
const BATCH_BYTES = 1_048_576;
/** A step ends at the first revision boundary after this many records, a few milliseconds. */
const STEP_RECORDS = 50_000;
/**
 * Each event lets its watcher read this many more records of other keys alone. The work of a
 * watcher thus follows its events, and not the length of the history.
 */
const SKIPS_PER_EVENT = 64;
const SKIPS_MAX = 4_096;
/** Budget units for passing over a record. */
const SKIP_UNITS = 0.25;
/**
 * The most records followed along a single key's chain. Beyond that, the step scans the log
 * instead.
 */
const CHAIN_RECORDS = 4_000;

/**
 * Returns the next bounded batch of events that a watcher has missed, and advances its
 * `nextRevision`. The watcher has caught up once that exceeds the store's revision. `nextRevision`
 * must not be compacted. If `skipsLeft` runs out, a shared scan must find the next events.
 *
 * @param budget Is charged for reading the batch and for encoding it, but does not shorten it.
 * @param bytesMax Ends the batch at the first revision boundary after this many bytes.
 * @returns "too large" if the events of `nextRevision` exceed the store's `ReadBounds`.
 */
export function readHistory(
  store: StoreView,
  watcher: Watcher,
  budget: StepBudget,
  bytesMax: number,
): Event[] | "too large" {
  const batch = new HistoryBatch(store, watcher, budget, Math.min(bytesMax, BATCH_BYTES));
  if (watcher.found !== null) readFound(store, watcher, watcher.found, batch);
  else {
    const chain = watcher.interval === null ? recordsOfKey(store, watcher, budget) : null;
    if (chain === null) readLog(store, watcher, batch);
    else if (chain.reverse().every(({ segment, offset }) => batch.add(segment, offset))) {
      watcher.nextRevision = store.revision + 1;
    }
  }
  return batch.result;
}

/** Reads the log from the watcher's next revision. */
function readLog(store: StoreView, watcher: Watcher, batch: HistoryBatch): void {
  for (const reader = store.log.readFrom(watcher.nextRevision); reader.next();) {
    const { segment, offset } = reader;
    if (!batch.visit(segment, offset)) return;
    if (watcher.covers(segment.key(offset)) && watcher.wants(segment.isTombstone(offset))) {
      watcher.skipsLeft = Math.min(watcher.skipsLeft + SKIPS_PER_EVENT, SKIPS_MAX);
      if (!batch.add(segment, offset)) return;
    } else if (--watcher.skipsLeft <= 0) return batch.endBefore(segment.main(offset));
  }
  watcher.nextRevision = store.revision + 1;
}

/** Reads the revisions that a shared scan has found. */
function readFound(
  store: StoreView,
  watcher: Watcher,
  { revisions, before }: FoundHistory,
  batch: HistoryBatch,
): void {
  for (const { revision, firstSub, lastSub } of revisions) {
    if (revision < watcher.nextRevision) continue;
    for (const reader = store.log.readFrom(revision, firstSub); reader.next();) {
      const { segment, offset } = reader;
      if (!batch.visit(segment, offset)) return;
      if (watcher.covers(segment.key(offset)) && !batch.add(segment, offset)) return;
      if (segment.sub(offset) === lastSub) break;
    }
  }
  watcher.nextRevision = before;
  watcher.found = null;
}

/** The missed records of a single-key watcher, newest first; null if there are too many. */
function recordsOfKey(
  store: StoreView,
  watcher: Watcher,
  budget: StepBudget,
): RecordAddress[] | null {
  const { log, table } = store;
  const addresses: RecordAddress[] = [];
  const entry = table.find(watcher.key);
  if (entry < 0) return addresses;
  let segment = table.segment(entry);
  let offset = table.offset(entry);
  let bytesLeft = store.parts.bounds.watchStepBytes;
  while (segment.main(offset) >= watcher.nextRevision) {
    if (addresses.length === CHAIN_RECORDS || bytesLeft <= 0) return null;
    const readBytes = segment === addresses.at(-1)?.segment ? 0 : segment.length;
    bytesLeft -= readBytes;
    budget.units -= SKIP_UNITS + readBytes / store.parts.bounds.unitBytes;
    addresses.push({ segment, offset });
    if (!findPrevious(store, segment, offset)) break;
    segment = log.segment;
    offset = log.offset;
  }
  return addresses;
}

/**
 * Finds the previous record of the same key. If it still exists, sets `log.segment` and
 * `log.offset` and returns true.
 */
function findPrevious(store: StoreView, segment: Segment, offset: number): boolean {
  const main = segment.view.getFloat64(offset + AT_PREV_MAIN, true);
  if (main === 0) return false;
  return store.log.find(main, segment.view.getUint32(offset + AT_PREV_SUB, true));
}

/** Gathers events until a response is full, without ever splitting a revision. */
class HistoryBatch {
  readonly events: Event[] = [];
  readonly #store: StoreView;
  readonly #watcher: Watcher;
  readonly #budget: StepBudget;
  readonly #bytesMax: number;
  /** The revision of the last visited record, and the number and size of all visited ones. */
  #visitedRevision = 0;
  #visitedCount = 0;
  #visitedBytes = 0;
  #lastRevision = 0;
  #revisions = 0;
  #bytes = 0;
  /**
   * The index of the last revision's first event, and the size of that revision's keys and values.
   */
  #revisionStart = 0;
  #revisionBytes = 0;
  #isTooLarge = false;

  constructor(store: StoreView, watcher: Watcher, budget: StepBudget, bytesMax: number) {
    this.#store = store;
    this.#watcher = watcher;
    this.#budget = budget;
    this.#bytesMax = bytesMax;
  }

  /** The events before a revision that is too large are delivered first. */
  get result(): Event[] | "too large" {
    return this.#isTooLarge && this.events.length === 0 ? "too large" : this.events;
  }

  /** Counts a record as read. Returns false if the step has read enough, and ends before it. */
  visit(segment: Segment, offset: number): boolean {
    const { watchStepBytes, unitBytes } = this.#store.parts.bounds;
    const main = segment.main(offset);
    const isSpent = this.#visitedCount++ >= STEP_RECORDS || this.#visitedBytes >= watchStepBytes;
    if (isSpent && main !== this.#visitedRevision) {
      this.endBefore(main);
      return false;
    }
    const byteLength = segment.recordBytes(offset);
    this.#visitedRevision = main;
    this.#visitedBytes += byteLength;
    this.#budget.units -= SKIP_UNITS + byteLength / unitBytes;
    return true;
  }

  /** Ends the batch without the events of a revision, at which the watcher then resumes. */
  endBefore(revision: number): void {
    if (revision === this.#lastRevision) this.events.length = this.#revisionStart;
    this.#watcher.nextRevision = revision;
  }

  /**
   * Adds a record. Returns false if the response is full; the watcher then resumes at this
   * revision.
   */
  add(segment: Segment, offset: number): boolean {
    const main = segment.main(offset);
    if (main !== this.#lastRevision) {
      if (this.#revisions === BATCH_REVISIONS_MAX || this.#bytes >= this.#bytesMax) {
        this.endBefore(main);
        return false;
      }
      this.#lastRevision = main;
      this.#revisions++;
      this.#revisionStart = this.events.length;
      this.#revisionBytes = 0;
    }
    if (!this.#watcher.wants(segment.isTombstone(offset))) return true;
    const event = makeEvent(this.#store, segment, offset, this.#watcher.prevKv);
    const byteLength = eventBytes(event);
    this.#bytes += byteLength;
    this.#budget.units -= 1 + byteLength / UNIT_BYTES;
    this.events.push(event);
    const { revisionEventsMax, revisionBytesMax } = this.#store.parts.bounds;
    this.#revisionBytes += dataBytes(event);
    const count = this.events.length - this.#revisionStart;
    // A single event is already in memory, whatever its size.
    this.#isTooLarge = count > revisionEventsMax ||
      count > 1 && this.#revisionBytes > revisionBytesMax;
    if (this.#isTooLarge) this.endBefore(main);
    return !this.#isTooLarge;
  }
}

/** The encoded size of an event from {@linkcode makeEvent}, without its framing. */
export function eventBytes({ kv, prevKv }: Event): number {
  return (kv instanceof RecordKeyValue ? kv.fieldsBytes : 0) +
    (prevKv instanceof RecordKeyValue ? prevKv.fieldsBytes : 0);
}

/** The size of the key and the values of an event from {@linkcode makeEvent}. */
export function dataBytes({ kv, prevKv }: Event): number {
  const keyBytes = kv instanceof RecordKeyValue ? kv.segment.keyBytes(kv.offset) : 0;
  return keyBytes + valueBytes(kv) + valueBytes(prevKv);
}

function valueBytes(kv: KeyValue | undefined): number {
  return kv instanceof RecordKeyValue ? kv.segment.valueBytes(kv.offset) : 0;
}

/** Creates the event for a record. */
export function makeEvent(
  store: StoreView,
  segment: Segment,
  offset: number,
  withPrevious: boolean,
): Event {
  const type = segment.isTombstone(offset) ? EventType.DELETE : EventType.PUT;
  const kv = new RecordKeyValue(segment, offset);
  const prevKv = withPrevious ? previousKeyValue(store, segment, offset) : null;
  return prevKv === null ? { type, kv } : { type, kv, prevKv };
}

/**
 * The key's value one revision before a record. Null if the record created the key, or if that
 * revision is compacted, even if the scrub has not removed it yet.
 */
function previousKeyValue(store: StoreView, segment: Segment, offset: number): KeyValue | null {
  const { log } = store;
  const main = segment.main(offset);
  if (segment.createRevision(offset) === main || main - 1 < store.compactRevision) return null;
  do {
    if (!findPrevious(store, segment, offset)) return null;
    segment = log.segment;
    offset = log.offset;
  } while (segment.main(offset) === main);
  return segment.isTombstone(offset) ? null : new RecordKeyValue(segment, offset);
}
