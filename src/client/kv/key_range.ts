import { compareBytes, EMPTY_BYTES, equalBytes, prefixEnd } from "../../base/bytes.ts";
import { invalidArgument } from "../calls/arguments.ts";
import { type Data, toBytes } from "../data.ts";
import { isBytes } from "../realms.ts";
import { meantName } from "../../platform/unknown_options.ts";
import { warnOnce } from "../../platform/warnings.ts";

/**
 * Selects one key, all keys with a prefix, an interval, or all keys. In an interval, `from` is
 * inclusive and `to` is exclusive; without `to` it has no upper bound. Beside a prefix, `from` and
 * `to` are whole keys that narrow it.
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

const FIELDS = ["prefix", "from", "to", "all"];
/** The names with which other libraries narrow a range. */
const FOREIGN_BOUND =
  /^((start|end|from|to|min|max)_?(key|at|after|before)?|range_?end|after|before|since|until|through|[gl]te?|lower|upper|suffix|match|pattern|exclude|except)$/i;
/** The options with which a read selects only some keys of its range. */
const READ_FILTER = /^(limit|offset|cursor|filter|where|\w*revision)$/i;
/** The names under which a function would select keys. */
const PREDICATE = /^(match|ex|filter|where)/;

/**
 * Converts the range of a read or a watch to an interval. It ignores a bound that it cannot apply.
 * @throws {TypeError} if it is not a valid range
 */
export function toInterval(range: KeyRange): Interval {
  return intervalOf(range, () => {});
}

/**
 * Converts the range of a delete or a permission to an interval.
 * @throws {TypeError} if it is not a valid range, or if the interval would lack one of its bounds
 */
export function toExactInterval(range: KeyRange): Interval {
  const interval = intervalOf(range, rejectRange);
  if (interval.rangeEnd.length === 0) return interval;
  checkOtherFields(Object(range));
  warnOfUnsetBounds(range as AnyRange, interval);
  return interval;
}

/** Safety: without a bound, the call would delete or expose keys that the caller has excluded. */
function rejectRange(problem: string): never {
  throw new TypeError(`Invalid range. ${problem}`);
}

/** @param onIgnored Called with the advice for each bound that the interval lacks. */
function intervalOf(range: KeyRange, onIgnored: (problem: string) => void): Interval {
  if (typeof range === "string" || isBytes(range)) {
    return { key: toBytes(range), rangeEnd: EMPTY_BYTES };
  }
  const fields = Object(range);
  const { prefix, from, to, all }: AnyRange = fields;
  if (prefix !== undefined) return withinPrefix(toBytes(prefix, "prefix"), fields, onIgnored);
  if (from !== undefined && (to === undefined || isEnd(toBytes(to, "to")))) {
    const rangeEnd = to === undefined ? NO_END : toBytes(to, "to");
    return { key: firstOf(toBytes(from, "from")), rangeEnd };
  }
  // Safety: an invalid range must not select all keys.
  if (all !== true) {
    throw invalidArgument("range", range, "a key, { prefix }, { from } or { all: true }");
  }
  if ((to ?? null) !== null) onIgnored("Pass { from, to } without all");
  return { key: NO_END, rangeEnd: NO_END };
}

/** Rejects a bound with another name, and warns of other fields that seem to narrow the range. */
function checkOtherFields(fields: Readonly<Record<string, unknown>>): void {
  for (const name in fields) {
    const value = PREDICATE.test(name) ? fields[name] : dataOf(fields[name]);
    if (FIELDS.includes(name) || (value ?? null) === null) continue;
    const isBound = FOREIGN_BOUND.test(name) || meantName(name, FIELDS);
    // A larger object may have a method of that name, or a size such as `max: 500`.
    const type = typeof value;
    const mayBeOther = type === "function" || type === "number" && /^m(in|ax)$/.test(name);
    if (isBound && !mayBeOther) {
      rejectRange(`A range has no field ${name}: use prefix, from and to`);
    }
    if (isBound || READ_FILTER.test(name)) {
      warnOnce(`A delete or a permission ignores ${name}: pass only prefix, from and to`);
    }
  }
}

/** Hides a method of a larger object. A function without parameters may be an uncalled getter. */
function dataOf<T>(field: T): T | undefined {
  return typeof field === "function" && field.length > 0 ? undefined : field;
}

/** The keys with a prefix, between the bounds. A bound may equal either end of the prefix. */
function withinPrefix(
  prefix: Uint8Array,
  { from, to }: AnyRange,
  onIgnored: (problem: string) => void,
): Interval {
  const whole = { key: firstOf(prefix), rangeEnd: prefixEnd(prefix) };
  const boundOf = (given: unknown) => {
    if (typeof given !== "string" && !isBytes(given)) return null;
    const bound = toBytes(given);
    const isLast = isEnd(bound) && equalBytes(bound, whole.rangeEnd);
    return isLast || contains(whole, bound) ? bound : null;
  };
  const key = (dataOf(from) ?? "").length === 0 ? whole.key : boundOf(from);
  const end = (dataOf(to) ?? null) === null ? undefined : boundOf(to);
  if (key && (end === undefined || end && isEnd(end))) {
    return { key, rangeEnd: end ?? whole.rangeEnd };
  }
  onIgnored("Beside a prefix, from and to must be whole keys that start with it");
  return whole;
}

/**
 * Whether a key can end an interval. Safety: etcd would read an empty end as a single key, and a
 * zero byte as unbounded.
 */
function isEnd(key: Uint8Array): boolean {
  return key.length > 1 || key[0] > 0;
}

/** Warns if a field that may come from an unset variable leaves the range wider. */
function warnOfUnsetBounds(range: AnyRange, { key, rangeEnd }: Interval): void {
  if (range.from && range.to) return;
  for (const name of ["prefix", "from", "to"] as const) {
    if (name in range && (range[name] ?? null) === null) {
      warnOnce(`${name} is unset, which widens a delete or a permission: set it or omit it`);
    }
  }
  if (range.all !== true && key === NO_END && !isEnd(rangeEnd)) {
    warnOnce("An empty prefix or from deletes or grants all keys: pass { all: true } for that");
  }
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
