/**
 * Renumbers the keys of a transaction so that they sort after those already stored: see
 * {@linkcode Numbering}. The result depends only on the store, never on a clock.
 */
import { compareBytes, concatBytes, latin1, latin1Bytes } from "../../base/bytes.ts";
import { create } from "../../proto/codec.ts";
import type { ExtendedTxnRequest } from "../../proto/keys.ts";
import { RangeRequest, SortOrder } from "../../proto/kv.ts";
import type { NumberPlace } from "../../proto/numbering.ts";
import type { KeyRange } from "../mvcc/key_interval.ts";
import type { MachineState } from "./outcome.ts";

const DIGITS = /^\d{1,32}$/;

/** A transaction and those nested in it, if they have a numbering, in the order of the request. */
export function numberedTxnsOf(request: ExtendedTxnRequest): ExtendedTxnRequest[] {
  const inner = [...request.success, ...request.failure]
    .flatMap(({ requestTxn }) => requestTxn ? numberedTxnsOf(requestTxn) : []);
  return request.numbering ? [request, ...inner] : inner;
}

/**
 * For each key with a number, the range within which it may move. The store reads the first range.
 * @returns null if the numbering is invalid
 */
function numberedRangesOf(txn: ExtendedTxnRequest): KeyRange[] | null {
  const { end, places } = txn.numbering!;
  const parts = places.map((place) => partsAt(txn, place));
  if (!DIGITS.test(end) || places.length === 0 || places[0].isValue) return null;
  if (!parts.every((it) => it !== null)) return null;
  // Safety: two numbers that overlap in one key could move it out of the ranges of both.
  const targets = new Set(places.map(({ operation, isValue }) => `${operation} ${isValue}`));
  if (targets.size < places.length) return null;
  const own = parts[0].digits;
  const isValid = DIGITS.test(own) && own < end && parts.every(({ digits }) => digits === own);
  if (!isValid) return null;
  return parts.filter((_, at) => !places[at].isValue).map(({ before }) => ({
    key: concatBytes([before, latin1Bytes(own)]),
    rangeEnd: concatBytes([before, latin1Bytes(end)]),
  }));
}

/** The ranges within which a request's keys may move. */
export function movingRangesOf(request: ExtendedTxnRequest): KeyRange[] {
  return numberedTxnsOf(request).flatMap((txn) => numberedRangesOf(txn) ?? []);
}

/**
 * Changes the puts of a request to their final numbers. Numbers of one length ascend in the order
 * of the request, because they also order a queue's items against its records of the same revision.
 * @returns false if a numbering is invalid
 */
export function renumber({ store }: MachineState, request: ExtendedTxnRequest): boolean {
  const chosen = new Map<number, bigint>();
  for (const txn of numberedTxnsOf(request)) {
    const ranges = numberedRangesOf(txn);
    if (ranges === null) return false;
    const { end, places } = txn.numbering!;
    const { before, digits: own } = partsAt(txn, places[0])!;
    const read = { ...ranges[0], sortOrder: SortOrder.DESCEND, limit: 1, keysOnly: true };
    const found = store.range(create(RangeRequest, read));
    if (typeof found === "string") return false;
    const stored = found.kvs.map(({ key }) => numberAfter(key.subarray(before.length), end.length));
    const number = [...stored, (chosen.get(end.length) ?? -1n) + 1n]
      .reduce((a, b) => a > b ? a : b, BigInt(own));
    if (number >= BigInt(end)) continue;
    chosen.set(end.length, number);
    const digits = latin1Bytes(String(number).padStart(end.length, "0"));
    for (const place of places) replaceAt(txn, place, digits);
  }
  return true;
}

/** The lowest number of `length` digits that sorts after `text`, whatever follows the number. */
function numberAfter(text: Uint8Array, length: number): bigint {
  const digits = /^\d*/.exec(latin1(text.subarray(0, length)))![0];
  // Safety: a foreign key may continue with a letter, which sorts after every digit.
  const isAboveDigits = compareBytes(text.subarray(digits.length), latin1Bytes(":")) >= 0;
  return BigInt(digits.padEnd(length, isAboveDigits ? "9" : "0")) + 1n;
}

interface Parts {
  readonly before: Uint8Array;
  readonly digits: string;
  readonly after: Uint8Array;
}

/** A key or value, split around its number; null if the place lies outside it. */
function partsAt(txn: ExtendedTxnRequest, place: NumberPlace): Parts | null {
  const put = txn.success.at(place.operation)?.requestPut;
  if (put === undefined) return null;
  const bytes = place.isValue ? put.value : put.key;
  const to = bytes.length - place.bytesAfter;
  const from = to - txn.numbering!.end.length;
  if (from < 0) return null;
  const digits = latin1(bytes.subarray(from, to));
  return { before: bytes.subarray(0, from), digits, after: bytes.subarray(to) };
}

function replaceAt(txn: ExtendedTxnRequest, place: NumberPlace, digits: Uint8Array): void {
  const { before, after } = partsAt(txn, place)!;
  const put = txn.success[place.operation].requestPut!;
  // The decoded bytes are a view into the log entry, which must not change.
  put[place.isValue ? "value" : "key"] = concatBytes([before, digits, after]);
}
