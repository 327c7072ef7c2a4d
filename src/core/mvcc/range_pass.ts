import { isSingleKey, type KeyInterval, keyInterval } from "./key_interval.ts";
import { KeyScan, type VisitRecord } from "./index/key_scan.ts";
import { MergeSort, type Order } from "./merge_sort.ts";
import { type Moment, type Pass, SHORT_KEYS_MAX } from "./pass.ts";
import { PastCount } from "./past_count.ts";
import {
  fetchLimit,
  isAscendingPage,
  planRange,
  type RangeFacts,
  type RangePlan,
} from "./range_plan.ts";
import { RecordKeyValue, RecordMetadata } from "./record_key_value.ts";
import type { MvccReason, RangeResult } from "./results.ts";
import type { Segment } from "./segment.ts";
import { type StepBudget, UNIT_BYTES, unlimited } from "../../base/step_budget.ts";
import type { StoreView } from "./store_view.ts";
import { type RangeRequest, SortOrder, SortTarget } from "../../proto/kv.ts";
import { TXN_READ_KEYS_MAX } from "../../base/limits.ts";
import { assert } from "../../base/assert.ts";

/** A range that prunes does so whenever it holds this many keys beyond its limit. */
const SURPLUS_KEYS_MAX = 256;

/** What a key counts against a byte limit beyond its own bytes and its value. */
const RESPONSE_BYTES_PER_KEY = 32;

/**
 * The size that keys with `byteCount` bytes in all, including their values, count against a limit.
 */
export function sizeOfKeys(keyCount: number, byteCount: number): number {
  return byteCount + RESPONSE_BYTES_PER_KEY * keyCount;
}

/** Whether a record belongs in a result. */
export type RecordFilter = (segment: Segment, offset: number) => boolean;

/**
 * Executes a range in steps: fetch, filter, sort, then apply the limit. The result reflects one
 * moment even if the store changes between steps. `count` covers the whole interval, regardless of
 * limit and filters. Ref: etcd server/etcdserver/txn/range.go.
 */
export class RangePass implements Pass<RangeResult> {
  readonly #request: RangeRequest;
  readonly #store: StoreView;
  /** The moment whose keys the range returns. */
  readonly #readAt: Moment;
  readonly #result: RangeResult;
  /** Null unless the count comes from history. */
  readonly #pastCount: PastCount | null;
  /** The parts of the interval that a scan from the end has not begun. Null for other scans. */
  readonly #earlierParts: Iterator<KeyInterval, null> | null = null;
  #scan: KeyScan;
  /** The most keys that the scan must fetch for the result, or `Infinity` if that is not known. */
  readonly #fetchMax: number;
  /** The scan takes no further key once it holds this many. */
  #heldMax: number;
  #pageBytesMax = Infinity;
  #filter: RecordFilter | null = null;
  /** How the pass finds its keys and its count. */
  readonly plan: RangePlan;
  /** Whether the pass is cheap enough to run immediately. */
  readonly isShort: boolean;
  /** The encoded size of the keys and values held for the result. */
  byteCount = 0;
  /** The `byteCount` at which a range that prunes does so next. */
  #pruneAtBytes: number;
  /** The keys that the current scan has taken. */
  #kvs: RecordKeyValue[] = [];
  /** The keys of the parts that a scan from the end has completed. They follow `#kvs`. */
  #laterKvs: RecordKeyValue[] = [];
  #sort: MergeSort<RecordKeyValue> | null = null;

  /**
   * The request's revision, if set, must be neither compacted nor in the future.
   *
   * @param moment The moment to read if the request has no revision. Default: the current revision.
   */
  constructor(store: StoreView, request: RangeRequest, moment: Moment = newest(store)) {
    const interval = keyInterval(request.key, request.rangeEnd);
    const readAt = momentOf(request, moment);
    const facts = factsOf(store, interval, readAt.revision);
    const plan = planRange(request, facts);
    this.#request = request;
    this.#store = store;
    this.#readAt = readAt;
    this.plan = plan;
    this.#result = {
      revision: moment.revision,
      kvs: [],
      more: false,
      count: facts.knownCount ?? 0,
    };
    this.#fetchMax = fetchMaxOf(request, plan);
    this.#heldMax = heldMaxOf(request, plan);
    this.#pruneAtBytes = store.parts.bounds.surplusBytesMax;

    // Only the caller's moment can say how much of an open transaction the index has counted.
    const now = moment.revision === store.visibleRevision ? moment : newest(store);
    this.#pastCount = plan.count === "from history"
      ? new PastCount(store, interval!, readAt.revision, now)
      : null;

    let scanned = plan.scan === "none" ? null : interval;
    if (plan.scan === "from end") {
      this.#earlierParts = partsFromEnd(store, interval!, request.limit + 1);
      scanned = this.#earlierParts.next().value;
    }
    this.#scan = new KeyScan(store, scanned, readAt);
    this.isShort = plan.count === "known" && this.#readsLittleOf(scanned);
  }

  /** Whether a range with a known count takes little time to scan and sort these keys. */
  #readsLittleOf(scanned: KeyInterval | null): boolean {
    if (this.#request.sortTarget === SortTarget.VALUE) return false;
    if (scanned === null) return true;
    const keyCount = Math.min(this.#result.count, this.#fetchMax);
    return weighed(this.#store, scanned, keyCount, SHORT_KEYS_MAX) <= SHORT_KEYS_MAX;
  }

  /**
   * Ends the result early, with `more`, before its {@linkcode sizeOfKeys} exceeds `bytesMax`. That
   * applies only to a range with a limit and in key order, whose caller can continue after the last
   * key.
   */
  shortenTo(bytesMax: number): this {
    if (isAscendingPage(this.#request)) this.#pageBytesMax = Math.min(this.#pageBytesMax, bytesMax);
    return this;
  }

  /**
   * Filters the records before the limit applies. It has no effect on a pass that fetches a fixed
   * number of keys.
   */
  filterBy(filter: RecordFilter): this {
    if (this.#fetchMax === Infinity) this.#filter = filter;
    return this;
  }

  /** The number of keys held for the result. */
  get keyCount(): number {
    return this.#kvs.length + this.#laterKvs.length;
  }

  /** The budget units that the pass has spent on counting keys from history. */
  get historyUnits(): number {
    return this.#pastCount?.spentUnits ?? 0;
  }

  /** Whether compaction has passed the moment being read. */
  get isCompacted(): boolean {
    return this.#scan.isCompacted || this.#pastCount?.isCompacted === true;
  }

  /**
   * Runs one step. Returns the result, or null if more steps are needed. `isCompacted` must be
   * false.
   */
  step(budget: StepBudget): RangeResult | null {
    if (this.#pastCount !== null) {
      if (!this.#pastCount.step(budget)) return null;
      this.#result.count = this.#pastCount.count;
    }
    do {
      if (!this.#scan.step(budget, this.#take, this.#fetchMax)) return null;
    } while (this.#beginEarlierPart());
    if (!this.#isSorted(budget)) return null;
    const { limit } = this.#request;
    const result = this.#result;
    result.kvs = this.#kvs;
    if (limit > 0 && this.#kvs.length > limit) {
      result.kvs.length = limit;
      result.more = true;
    }
    return result;
  }

  /**
   * Continues a scan from the end that has too few keys, and returns true. Otherwise it leaves all
   * keys in `#kvs`.
   */
  #beginEarlierPart(): boolean {
    if (this.#earlierParts === null) return false;
    const kvs = this.#kvs.concat(this.#laterKvs);
    const part = kvs.length > this.#request.limit ? null : this.#earlierParts.next().value;
    if (!part) {
      [this.#kvs, this.#laterKvs] = [kvs, []];
      return false;
    }
    [this.#kvs, this.#laterKvs] = [[], kvs];
    this.#scan = new KeyScan(this.#store, part, this.#readAt);
    return true;
  }

  readonly #take: VisitRecord = (segment, offset) => {
    const counts = this.plan.count === "from scan";
    if (counts) this.#result.count++;
    if (this.#kvs.length < this.#heldMax && (this.#filter?.(segment, offset) ?? true)) {
      const kv = selectRecord(this.#request, segment, offset);
      if (kv !== null) this.#hold(kv);
    }
    return counts || this.#kvs.length < this.#heldMax;
  };

  #hold(kv: RecordKeyValue): void {
    const { length } = this.#kvs;
    if (
      length > 0 && sizeOfKeys(length + 1, this.byteCount + kv.fieldsBytes) > this.#pageBytesMax
    ) {
      this.#heldMax = length;
      this.#result.more = true;
      return;
    }
    this.#kvs.push(kv);
    this.byteCount += this.#bytesOf(kv);
    if (!this.plan.prunes) return;
    const surplus = this.keyCount - (this.#request.limit + 1);
    const isDue = surplus >= SURPLUS_KEYS_MAX || this.byteCount >= this.#pruneAtBytes;
    if (surplus > 0 && isDue) this.#prune(surplus);
  }

  #bytesOf({ fieldsBytes, segment, offset }: RecordKeyValue): number {
    const { keysOnly, sortTarget } = this.#request;
    const holdsHiddenValue = keysOnly && sortTarget === SortTarget.VALUE;
    return fieldsBytes + (holdsHiddenValue ? segment.valueBytes(offset) : 0);
  }

  /** Drops the keys that sort last. The sort is stable, so equal ones stay in key order. */
  #prune(surplus: number): void {
    const { sortTarget, sortOrder } = this.#request;
    const kvs = this.#kvs;
    if (sortTarget !== SortTarget.KEY) {
      const [order, budget] = [recordOrder(sortTarget, sortOrder), unlimited()];
      kvs.sort((a, b) => order(a, b, budget));
    }
    const keepsLast = sortTarget === SortTarget.KEY && sortOrder === SortOrder.DESCEND;
    for (const kv of kvs.splice(keepsLast ? 0 : -surplus, surplus)) {
      this.byteCount -= this.#bytesOf(kv);
    }
    this.#pruneAtBytes = this.byteCount + this.#store.parts.bounds.surplusBytesMax;
  }

  #isSorted(budget: StepBudget): boolean {
    const { sortTarget, sortOrder } = this.#request;
    if (sortTarget === SortTarget.KEY) {
      // The scan returns distinct keys in ascending order.
      if (sortOrder === SortOrder.DESCEND) this.#kvs.reverse();
      return true;
    }
    this.#sort ??= new MergeSort(this.#kvs, recordOrder(sortTarget, sortOrder));
    const sorted = this.#sort.step(budget);
    if (sorted !== null) this.#kvs = sorted;
    return sorted !== null;
  }
}

/** The moment that a request reads: its own revision if it has one, and otherwise `moment`. */
function momentOf({ revision }: RangeRequest, moment: Moment): Moment {
  return revision <= 0 || revision === moment.revision ? moment : { revision, subBefore: Infinity };
}

/** What the store knows about an interval at a revision, without reading its keys. */
function factsOf(store: StoreView, interval: KeyInterval | null, revision: number): RangeFacts {
  const { parts, tree } = store;
  const budgetsBytes = parts.bounds.unitBytes < Infinity;
  // The tree's live counts describe the visible revision, including the open transaction's writes
  // so far.
  const isNewest = revision === store.visibleRevision;
  if (interval === null) {
    return { knownCount: isNewest ? 0 : null, isHistoryCheaper: false, budgetsBytes };
  }
  return {
    knownCount: isNewest ? tree.countAlive(interval) : null,
    isHistoryCheaper: !isNewest && parts.isHistoryCheaper(revision, interval),
    budgetsBytes,
  };
}

function fetchMaxOf(request: RangeRequest, { scan, count }: RangePlan): number {
  if (request.countOnly) return 0;
  // In the newest state, the index finds exactly the last keys.
  return scan === "from end" && count === "known" ? request.limit + 1 : fetchLimit(request);
}

function heldMaxOf({ countOnly, limit }: RangeRequest, { scan }: RangePlan): number {
  if (countOnly) return 0;
  return scan === "from start" ? limit + 1 : Infinity;
}

/**
 * Divides an interval into parts, and yields the last one first. That part has `keyCount` live
 * keys, and each further part twice as many as the one before.
 *
 * Why: the index ranks only the keys that are live now, so a part may have fewer at an older
 * revision.
 */
function* partsFromEnd(
  store: StoreView,
  { start, end }: KeyInterval,
  keyCount: number,
): Generator<KeyInterval, null> {
  for (;; keyCount *= 2) {
    const { tree } = store;
    const earlierCount = tree.countAlive({ start, end }) - keyCount;
    if (earlierCount < 0) break;
    const partStart = tree.keyAtRank(tree.rank(start) + earlierCount);
    yield { start: partStart, end };
    end = partStart;
  }
  yield { start, end };
  return null;
}

/**
 * The cost, in keys, of reading an interval's first live keys. Above `costMax` it may be too low.
 */
function weighed(store: StoreView, keys: KeyInterval, keyCount: number, costMax: number): number {
  return keyCount > costMax ? keyCount : store.parts.rangeCost(keyCount, keys.start);
}

function newest({ visibleRevision }: StoreView): Moment {
  return { revision: visibleRevision, subBefore: Infinity };
}

/**
 * The number of keys that a range would read, or `Infinity` if the live key count does not bound
 * its cost. It depends only on the store's contents, so it is equal on all members.
 */
export function keysToRead(store: StoreView, request: RangeRequest): number {
  if (isSingleKey(request.rangeEnd)) return keyCost(store, request);
  const isOld = request.revision > 0 && request.revision !== store.visibleRevision;
  if (isOld || request.sortTarget === SortTarget.VALUE) return Infinity;
  const interval = keyInterval(request.key, request.rangeEnd);
  if (interval === null || request.countOnly) return 1;
  const keyCount = Math.min(store.tree.countAlive(interval), fetchLimit(request));
  return weighed(store, interval, keyCount, TXN_READ_KEYS_MAX);
}

/** The cost, in keys, of a range of one key. */
function keyCost(store: StoreView, { key, revision, keysOnly, countOnly }: RangeRequest): number {
  const readsNoValue = keysOnly || countOnly || revision > 0 && revision < store.compactRevision;
  return readsNoValue ? 1 : store.parts.valueCost(key, revision);
}

/** The key-value to return for a record, or null if the request's filters exclude it. */
function selectRecord(
  request: RangeRequest,
  segment: Segment,
  offset: number,
): RecordKeyValue | null {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const isSelected = (minModRevision === 0 || segment.main(offset) >= minModRevision) &&
    (maxModRevision === 0 || segment.main(offset) <= maxModRevision) &&
    (minCreateRevision === 0 || segment.createRevision(offset) >= minCreateRevision) &&
    (maxCreateRevision === 0 || segment.createRevision(offset) <= maxCreateRevision);
  if (!isSelected) return null;
  return request.keysOnly
    ? new RecordMetadata(segment, offset, request.sortTarget === SortTarget.VALUE)
    : new RecordKeyValue(segment, offset);
}

const ORDERS: Readonly<Record<number, Order<RecordKeyValue>>> = {
  [SortTarget.VERSION]: (a, b) => a.version - b.version,
  [SortTarget.CREATE]: (a, b) => a.createRevision - b.createRevision,
  [SortTarget.MOD]: (a, b) => a.modRevision - b.modRevision,
  [SortTarget.VALUE]: compareValues,
};

/** The comparator for a sort target other than the key. */
function recordOrder(sortTarget: number, sortOrder: number): Order<RecordKeyValue> {
  const order = ORDERS[sortTarget];
  return sortOrder === SortOrder.DESCEND ? (a, b, budget) => order(b, a, budget) : order;
}

/**
 * Compares values in place. Creating two views for `compareBytes` would cost more than most
 * comparisons.
 */
function compareValues(a: RecordKeyValue, b: RecordKeyValue, budget: StepBudget): number {
  const [aBytes, bBytes] = [a.segment.bytes, b.segment.bytes];
  const aStart = a.segment.valueStart(a.offset);
  const bStart = b.segment.valueStart(b.offset);
  const aLength = a.segment.valueBytes(a.offset);
  const bLength = b.segment.valueBytes(b.offset);
  const shorter = Math.min(aLength, bLength);
  let at = 0;
  while (at < shorter && aBytes[aStart + at] === bBytes[bStart + at]) at++;
  budget.units -= Math.floor(at / UNIT_BYTES);
  return at < shorter ? aBytes[aStart + at] - bBytes[bStart + at] : aLength - bLength;
}

/** Returns why a revision cannot be read, or null. Zero or less means the current revision. */
function checkRevision(store: StoreView, revision: number): MvccReason | null {
  if (revision > store.visibleRevision) return "future revision";
  return revision > 0 && revision < store.compactRevision ? "compacted" : null;
}

/** Starts a range that runs in steps. */
export function beginRange(store: StoreView, request: RangeRequest): RangePass | MvccReason {
  return checkRevision(store, request.revision) ?? new RangePass(store, request);
}

/** Executes a range in one call. */
export function executeRange(store: StoreView, request: RangeRequest): RangeResult | MvccReason {
  const reason = checkRevision(store, request.revision);
  if (reason !== null) return reason;
  if (isSingleKey(request.rangeEnd)) return readKey(store, request);
  const result = new RangePass(store, request).step(unlimited());
  assert(result !== null, "A pass with an unlimited budget ends in one step");
  return result;
}

/** The fast path for a single-key range. */
function readKey(store: StoreView, request: RangeRequest): RangeResult {
  const { visibleRevision: visible, table, log } = store;
  const result: RangeResult = { revision: visible, kvs: [], more: false, count: 0 };
  const entry = table.find(request.key);
  if (entry < 0 || !store.locate(entry, request.revision > 0 ? request.revision : visible)) {
    return result;
  }
  result.count = 1;
  const kv = request.countOnly ? null : selectRecord(request, log.segment, log.offset);
  if (kv !== null) result.kvs.push(kv);
  return result;
}
