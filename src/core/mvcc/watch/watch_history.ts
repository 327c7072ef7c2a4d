import { compareBytes, equalBytes } from "../../../base/bytes.ts";
import type { Event } from "../results.ts";
import { AT_PREV_MAIN, AT_PREV_SUB } from "../record.ts";
import { RecordKeyValue } from "../record_key_value.ts";
import type { RecordAddress, Segment } from "../segment.ts";
import type { StoreView } from "../store_view.ts";
import type { Watcher } from "./watcher.ts";
import { EventType, type KeyValue } from "../../../proto/kv.ts";

/**
 * The target size of a watch response: smaller ones are merged, and larger ones split. Small
 * responses cost more per event, and a response of twice this size would not fit the protocols'
 * reused buffers.
 */
export const RESPONSE_BYTES = 32_768;
/** One response holds the events of at most this many revisions, as in etcd. */
const BATCH_REVISIONS_MAX = 1000;
/** A response ends at the first revision boundary after this many bytes of events. */
const BATCH_BYTES = 1_048_576;
/** The approximate number of log records scanned per step, a few milliseconds of work. */
const SCAN_RECORDS = 50_000;
/**
 * The most records followed along a single key's chain. Beyond that, the step scans the log
 * instead.
 */
const CHAIN_RECORDS = 4_000;

/**
 * Returns the next bounded batch of events that a watcher has missed, and advances its
 * `nextRevision`. The watcher has caught up once that exceeds the store's revision. `nextRevision`
 * must not be compacted.
 *
 * @returns "too large" if the events of `nextRevision` exceed the store's `ReadBounds`.
 */
export function readHistory(store: StoreView, watcher: Watcher): Event[] | "too large" {
  const chain = watcher.interval === null ? recordsOfKey(store, watcher) : null;
  const batch = new HistoryBatch(store, watcher);
  if (chain !== null) {
    for (let i = chain.length - 1; i >= 0; i--) {
      if (!batch.add(chain[i].segment, chain[i].offset)) return batch.result;
    }
    watcher.nextRevision = store.revision + 1;
    return batch.events;
  }
  const { key, interval } = watcher;
  const reader = store.log.readFrom(watcher.nextRevision);
  let bytesLeft = store.parts.bounds.watchStepBytes;
  let scannedRevision = 0;
  for (let records = 0; reader.next(); records++) {
    const { segment, offset } = reader;
    const main = segment.main(offset);
    const isSpent = records >= SCAN_RECORDS || bytesLeft <= 0;
    // A step ends only between two revisions.
    if (isSpent && main !== scannedRevision) {
      watcher.nextRevision = main;
      return batch.events;
    }
    bytesLeft -= segment.recordBytes(offset);
    const recordKey = segment.key(offset);
    const matches = interval === null
      ? equalBytes(recordKey, key)
      : compareBytes(recordKey, interval.start) >= 0 &&
        (interval.end === null || compareBytes(recordKey, interval.end) < 0);
    if (matches && !batch.add(segment, offset)) return batch.result;
    scannedRevision = main;
  }
  watcher.nextRevision = store.revision + 1;
  return batch.events;
}

/** The missed records of a single-key watcher, newest first; null if there are too many. */
function recordsOfKey(store: StoreView, watcher: Watcher): RecordAddress[] | null {
  const { log, table } = store;
  const addresses: RecordAddress[] = [];
  const entry = table.find(watcher.key);
  if (entry < 0) return addresses;
  let segment = table.segment(entry);
  let offset = table.offset(entry);
  let bytesLeft = store.parts.bounds.watchStepBytes;
  while (segment.main(offset) >= watcher.nextRevision) {
    if (addresses.length === CHAIN_RECORDS || bytesLeft <= 0) return null;
    if (segment !== addresses.at(-1)?.segment) bytesLeft -= segment.length;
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
  #lastRevision = 0;
  #revisions = 0;
  #bytes = 0;
  /**
   * The index of the last revision's first event, and the size of that revision's keys and values.
   */
  #revisionStart = 0;
  #revisionBytes = 0;
  #isTooLarge = false;

  constructor(store: StoreView, watcher: Watcher) {
    this.#store = store;
    this.#watcher = watcher;
  }

  /** The events before a revision that is too large are delivered first. */
  get result(): Event[] | "too large" {
    return this.#isTooLarge && this.events.length === 0 ? "too large" : this.events;
  }

  /**
   * Adds a record. Returns false if the response is full; the watcher then resumes at this
   * revision.
   */
  add(segment: Segment, offset: number): boolean {
    const main = segment.main(offset);
    if (main !== this.#lastRevision) {
      if (this.#revisions === BATCH_REVISIONS_MAX || this.#bytes >= BATCH_BYTES) {
        this.#watcher.nextRevision = main;
        return false;
      }
      this.#lastRevision = main;
      this.#revisions++;
      this.#revisionStart = this.events.length;
      this.#revisionBytes = 0;
    }
    if (!this.#watcher.wants(segment.isTombstone(offset))) return true;
    const event = makeEvent(this.#store, segment, offset, this.#watcher.prevKv);
    this.#bytes += eventBytes(event);
    this.events.push(event);
    const { revisionEventsMax, revisionBytesMax } = this.#store.parts.bounds;
    this.#revisionBytes += dataBytes(event);
    const count = this.events.length - this.#revisionStart;
    // A single event is already in memory, whatever its size.
    this.#isTooLarge = count > revisionEventsMax ||
      count > 1 && this.#revisionBytes > revisionBytesMax;
    if (!this.#isTooLarge) return true;
    this.events.length = this.#revisionStart;
    this.#watcher.nextRevision = main;
    return false;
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
