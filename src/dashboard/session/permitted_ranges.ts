/**
 * The key ranges that the signed-in user may read and write. A member rejects a whole request if
 * any part of its range is not permitted, so the pages clip each range to these first.
 */
import { compareBytes, EMPTY_BYTES, equalBytes, keyAfter, prefixEnd } from "../../base/bytes.ts";
import { toInterval } from "../../client/kv/key_range.ts";
import type { Access, KeyRange } from "../../client/mod.ts";
import { DATABASE_KEYS } from "../../core/state_machine/databases/layout.ts";
import { keyToText } from "../../base/key_text.ts";
import type { Principal } from "./session.ts";

/** A half-open key interval, which is also a valid `KeyRange`. Without `to` it has no end. */
export interface Span {
  readonly from: Uint8Array;
  readonly to?: Uint8Array;
}

/** All keys except those of Deno KV databases, which have their own page. */
const OUTSIDE_DATABASES: readonly Span[] = [
  { from: Uint8Array.of(0), to: DATABASE_KEYS.start },
  { from: DATABASE_KEYS.end },
];

/** The keys that start with `__`, where job queues keep their records. */
export const INTERNAL_KEYS: Required<Span> = {
  from: Uint8Array.of(0x5f, 0x5f),
  to: Uint8Array.of(0x5f, 0x60),
};

/** The parts of a range that the user may read, in key order and without overlaps. */
export function readableRanges(range: KeyRange, principal: Principal): Span[] {
  return clip(permitted(principal, "read"), spanOf(range));
}

/** The parts of a range that the user may both read and write. The pages write nothing else. */
export function editableRanges(range: KeyRange, principal: Principal): Span[] {
  const writable = permitted(principal, "write");
  return readableRanges(range, principal).flatMap((span) => clip(writable, span));
}

/** Whether a key lies in one of the spans. */
export function contains(spans: readonly Span[], key: Uint8Array): boolean {
  return spans.some(({ from, to }) =>
    compareBytes(from, key) <= 0 && (to === undefined || compareBytes(key, to) < 0)
  );
}

/** The parts of `spans` that lie inside `bounds`. */
export function clip(
  spans: readonly Span[],
  bounds: { readonly from: Uint8Array; readonly to?: Uint8Array | undefined },
): Span[] {
  return spans.flatMap((span): Span[] => {
    const from = compareBytes(span.from, bounds.from) > 0 ? span.from : bounds.from;
    const to = endsBefore(span.to, bounds.to) ? span.to : bounds.to;
    return to === undefined ? [{ from }] : compareBytes(from, to) < 0 ? [{ from, to }] : [];
  });
}

/** The first key after all keys with a prefix, or undefined if there is none. */
export function endOfPrefix(prefix: Uint8Array): Uint8Array | undefined {
  return spanOf({ prefix }).to;
}

function permitted({ isRoot, roles }: Principal, wanted: Access): readonly Span[] {
  if (isRoot) return OUTSIDE_DATABASES;
  const spans = roles.flatMap(({ permissions }) => permissions)
    .filter(({ access }) => access === wanted || access === "readwrite")
    .flatMap(({ range }) => clip(OUTSIDE_DATABASES, spanOf(range)));
  return merged(spans);
}

function spanOf(range: KeyRange): Span {
  const { key, rangeEnd } = toInterval(range);
  if (rangeEnd.length === 0) return { from: key, to: keyAfter(key) };
  return equalBytes(rangeEnd, prefixEnd(EMPTY_BYTES)) ? { from: key } : { from: key, to: rangeEnd };
}

/** Merges overlapping and adjacent spans. */
function merged(spans: readonly Span[]): Span[] {
  const result: Span[] = [];
  for (const span of spans.toSorted((a, b) => compareBytes(a.from, b.from))) {
    const last = result.at(-1);
    if (last === undefined || endsBefore(last.to, span.from)) result.push(span);
    else if (endsBefore(last.to, span.to)) result[result.length - 1] = { ...span, from: last.from };
  }
  return result;
}

/** Compares two ends, where undefined is the end of all keys. */
function endsBefore(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a !== undefined && (b === undefined || compareBytes(a, b) < 0);
}

/** Describes a key range in words. */
export function rangeText(range: KeyRange): string {
  const { key, rangeEnd } = toInterval(range);
  const first = keyToText(key);
  if (rangeEnd.length === 0 || equalBytes(rangeEnd, keyAfter(key))) return first;
  if (equalBytes(rangeEnd, prefixEnd(EMPTY_BYTES))) {
    return compareBytes(key, Uint8Array.of(0)) <= 0 ? "all keys" : `${first} and all later keys`;
  }
  return equalBytes(rangeEnd, prefixEnd(key))
    ? `${first}…`
    : `${first} up to ${keyToText(rangeEnd)}`;
}
