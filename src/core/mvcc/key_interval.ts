import { compareBytes, isFromKey, keyAfter } from "../../base/bytes.ts";

/** Whether a range end is empty, which selects a single key. */
export function isSingleKey(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 0;
}

/** The half-open interval [`start`, `end`). A null `end` is unbounded. */
export interface KeyInterval {
  readonly start: Uint8Array;
  readonly end: Uint8Array | null;
}

/** A key or a range of keys, in request form. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** Converts a request's key and range end to an interval, or null if it is empty. */
export function keyInterval(key: Uint8Array, rangeEnd: Uint8Array): KeyInterval | null {
  if (isSingleKey(rangeEnd)) return { start: key, end: keyAfter(key) };
  if (isFromKey(rangeEnd)) return { start: key, end: null };
  if (compareBytes(key, rangeEnd) >= 0) return null;
  return { start: key, end: rangeEnd };
}
