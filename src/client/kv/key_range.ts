import { compareBytes, EMPTY_BYTES, equalBytes, prefixEnd } from "../../base/bytes.ts";
import { invalidArgument } from "../calls/arguments.ts";
import { type Data, toBytes } from "../data.ts";
import { isBytes } from "../realms.ts";

/**
 * Selects one key, all keys with a prefix, an interval, or all keys. In an interval, `from` is
 * inclusive and `to` is exclusive; without `to` it has no upper bound.
 *
 * @example
 * ```ts
 * import type { KeyRange } from "@kvorum/kvorum";
 *
 * const ranges: KeyRange[] = ["one", { prefix: "jobs/" }, { from: "a", to: "b" }, { all: true }];
 * ```
 */
export type KeyRange =
  | Data
  | { readonly prefix: Data }
  | { readonly from: Data; readonly to?: Data }
  | { readonly all: true };

/** A zero byte. As a range's key it is the first key, and as its end it means "no upper bound". */
const NO_END = new Uint8Array(1);

/** The fields of a range that is not a single key. */
interface AnyRange {
  readonly prefix?: Data;
  readonly from?: Data;
  readonly to?: Data;
  readonly all?: true;
}

/** A range as etcd's requests express it. */
export interface Interval {
  key: Uint8Array;
  rangeEnd: Uint8Array;
}

/**
 * Converts a range to an interval.
 * @throws {TypeError} if it is not a valid range
 */
export function toInterval(range: KeyRange): Interval {
  if (typeof range === "string" || isBytes(range)) {
    return { key: toBytes(range), rangeEnd: EMPTY_BYTES };
  }
  const { prefix, from, to, all }: AnyRange = Object(range);
  if (prefix !== undefined) {
    const key = toBytes(prefix, "prefix");
    return { key: firstOf(key), rangeEnd: prefixEnd(key) };
  }
  if (from !== undefined) {
    const rangeEnd = to === undefined ? NO_END : toBytes(to, "to");
    // Safety: reject a `to` that is empty or a zero byte. etcd would read the first as a single key
    // and the second as unbounded.
    if (to === undefined || rangeEnd.length > 1 || rangeEnd[0] > 0) {
      return { key: firstOf(toBytes(from, "from")), rangeEnd };
    }
  }
  // Safety: an invalid range must not select all keys.
  if (all !== true) {
    throw invalidArgument("range", range, "a key, { prefix }, { from } or { all: true }");
  }
  return { key: NO_END, rangeEnd: NO_END };
}

/** Whether an interval contains a key. */
export function contains({ key: start, rangeEnd }: Interval, key: Uint8Array): boolean {
  if (rangeEnd.length === 0) return equalBytes(key, start);
  const isBeforeEnd = equalBytes(rangeEnd, NO_END) || compareBytes(key, rangeEnd) < 0;
  return isBeforeEnd && compareBytes(key, start) >= 0;
}

/** Replaces an empty start, which etcd rejects, with the first possible key. */
function firstOf(key: Uint8Array): Uint8Array {
  return key.length === 0 ? NO_END : key;
}
