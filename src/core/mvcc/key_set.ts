import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, isFromKey, keyAfter } from "../../base/bytes.ts";
import { isSingleKey, type KeyInterval, keyInterval, type KeyRange } from "./key_interval.ts";

/**
 * The interval of one key. Its end is made on demand: allocating it dominates building a large set.
 */
class SingleKey implements KeyInterval {
  readonly start: Uint8Array;
  #end: Uint8Array | null = null;

  constructor(key: Uint8Array) {
    this.start = key;
  }

  get end(): Uint8Array {
    return this.#end ??= keyAfter(this.start);
  }

  /** A later interval can overlap or touch this one only if its start has this key as a prefix. */
  isPrefixOf(key: Uint8Array): boolean {
    for (let i = this.start.length - 1; i >= 0; i--) if (this.start[i] !== key[i]) return false;
    return true;
  }
}

/** An immutable set of keys, stored as sorted intervals that neither overlap nor touch. */
export class KeySet {
  readonly intervals: readonly KeyInterval[];

  /**
   * Creates the union of `spans` and `sets`. The largest of `sets` is not sorted again, so adding a
   * few keys to a large set is cheap.
   */
  constructor(spans: readonly KeyRange[], sets: readonly KeySet[] = []) {
    const [largest = [], ...others] = sets.map(({ intervals }) => intervals)
      .sort((a, b) => b.length - a.length);
    const added = others.flat();
    for (const { key, rangeEnd } of spans) {
      const interval = isSingleKey(rangeEnd) ? new SingleKey(key) : keyInterval(key, rangeEnd);
      if (interval !== null) added.push(interval);
    }
    added.sort((a, b) => compareBytes(a.start, b.start));
    const joined: KeyInterval[] = [];
    let from = 0;
    for (const interval of added) {
      const to = countThroughNear(largest, interval.start, from);
      appendDisjoint(joined, largest, from, to);
      from = to;
      if (!joinLast(joined, interval)) joined.push(interval);
    }
    appendDisjoint(joined, largest, from, largest.length);
    this.intervals = joined;
  }

  /** The intervals in request form. */
  get spans(): KeyRange[] {
    return this.intervals.map(({ start, end }) => ({ key: start, rangeEnd: end ?? FROM_KEY_END }));
  }

  /** The intersection of this set and `other`. */
  commonWith(other: KeySet): KeySet {
    const a = this.intervals;
    const b = other.intervals;
    const common: KeyRange[] = [];
    for (let i = 0, j = 0; i < a.length && j < b.length;) {
      const key = compareBytes(a[i].start, b[j].start) > 0 ? a[i].start : b[j].start;
      const aEndsFirst = endsBefore(a[i], b[j]);
      const { end } = aEndsFirst ? a[i] : b[j];
      // Safety: an interval that ends at the zero-byte key is empty, but in request form that end
      // would mean "to the last key".
      const isEmpty = end !== null && (isFromKey(end) || compareBytes(key, end) >= 0);
      if (!isEmpty) common.push({ key, rangeEnd: end ?? FROM_KEY_END });
      if (aEndsFirst) i++;
      else j++;
    }
    return new KeySet(common);
  }

  /** Whether all keys of a request's interval are in the set. */
  covers(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (isSingleKey(rangeEnd)) return this.has(key);
    const around = this.around(key);
    if (around === null) return false;
    const { end } = around;
    if (isFromKey(rangeEnd)) return end === null;
    // An inverted range is empty but, as in etcd, its start key must still be in the set.
    return end === null || compareBytes(rangeEnd, end) <= 0;
  }

  /** Whether a key is in the set. */
  has(key: Uint8Array): boolean {
    return this.around(key) !== null;
  }

  /** Whether `other` is a subset of this set. */
  includes(other: Pick<KeySet, "intervals">): boolean {
    return other.intervals.every(({ start, end }) => {
      const around = this.around(start);
      if (around === null) return false;
      return around.end === null || (end !== null && compareBytes(end, around.end) <= 0);
    });
  }

  /** The interval that contains a key, or null. */
  around(key: Uint8Array): KeyInterval | null {
    const count = countThrough(this.intervals, key);
    if (count === 0) return null;
    const found = this.intervals[count - 1];
    return found.end === null || compareBytes(key, found.end) < 0 ? found : null;
  }
}

/** The range end that means "to the last key". */
const FROM_KEY_END = new Uint8Array(1);

/** The set of all keys. The smallest key is a single zero byte. */
export const EVERY_KEY: KeySet = /* @__PURE__ */ new KeySet([
  { key: new Uint8Array(1), rangeEnd: FROM_KEY_END },
]);

function endsBefore({ end: a }: KeyInterval, { end: b }: KeyInterval): boolean {
  return a !== null && (b === null || compareBytes(a, b) < 0);
}

/**
 * The number of sorted intervals that start at or before `key`, known to be from `low` to `high`.
 */
function countThrough(
  sorted: readonly KeyInterval[],
  key: Uint8Array,
  low = 0,
  high = sorted.length,
): number {
  return low + partitionPoint(high - low, (i) => compareBytes(sorted[low + i].start, key) <= 0);
}

/**
 * `countThrough` by exponential search, which is faster if the result is little more than `low`.
 */
function countThroughNear(sorted: readonly KeyInterval[], key: Uint8Array, low: number): number {
  let step = 1;
  for (; low + step <= sorted.length; low += step, step *= 2) {
    if (compareBytes(sorted[low + step - 1].start, key) > 0) break;
  }
  return countThrough(sorted, key, low, Math.min(low + step - 1, sorted.length));
}

/**
 * Joins an interval with the last of `joined`, which must not start after it. Returns false if
 * they neither overlap nor touch.
 */
function joinLast(joined: KeyInterval[], interval: KeyInterval): boolean {
  const last = joined.at(-1);
  if (last === undefined) return false;
  if (last instanceof SingleKey && !last.isPrefixOf(interval.start)) return false;
  if (last.end !== null && compareBytes(last.end, interval.start) < 0) return false;
  if (endsBefore(last, interval)) {
    joined[joined.length - 1] = { start: last.start, end: interval.end };
  }
  return true;
}

/** Appends a part of a set's intervals. Once one is apart from `joined`, so are all later ones. */
function appendDisjoint(
  joined: KeyInterval[],
  intervals: readonly KeyInterval[],
  from: number,
  to: number,
): void {
  while (from < to && joinLast(joined, intervals[from])) from++;
  while (from < to) joined.push(intervals[from++]);
}
