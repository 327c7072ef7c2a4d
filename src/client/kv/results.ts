import type { DeleteRangeResponse, PutResponse, RangeResponse } from "../../proto/kv.ts";
import { KeyValue, optionalKeyValue } from "./key_value.ts";

/** The result of a put. */
export interface PutResult {
  /** The revision of the write. */
  readonly revision: number;
  /** The previous value, if it was requested and the key existed. */
  readonly previous: KeyValue | null;
}

/** The result of an increment. */
export interface IncrementResult {
  /** The revision of the write. */
  readonly revision: number;
  /** The new count. */
  readonly value: number;
}

/** A key and the time until it expires. */
export interface KeyWithTtl {
  /** The key and its value. */
  readonly kv: KeyValue;
  /** The time left in whole seconds, rounded down, or null if the key has no lease. */
  readonly remainingSeconds: number | null;
}

/** The result of a delete. */
export interface DeleteResult {
  /** The store's revision after the delete. */
  readonly revision: number;
  /** The number of deleted keys. */
  readonly deleted: number;
  /** The deleted keys and values, if requested. */
  readonly previous: readonly KeyValue[];
}

/** The result of a range read. */
export interface RangeResult {
  /** The store's revision at the time of the read. */
  readonly revision: number;
  /** The matching keys and values, in order. */
  readonly kvs: readonly KeyValue[];
  /** The number of keys in the range, ignoring `limit` and the revision filters. */
  readonly count: number;
  /** Whether `limit` truncated the result. */
  readonly more: boolean;
}

/** Converts a put response. */
export function toPutResult({ header, prevKv }: PutResponse): PutResult {
  return { revision: header?.revision ?? 0, previous: optionalKeyValue(prevKv) };
}

/** Converts a delete response. */
export function toDeleteResult({ header, deleted, prevKvs }: DeleteRangeResponse): DeleteResult {
  const previous = prevKvs.map((kv) => new KeyValue(kv));
  return { revision: header?.revision ?? 0, deleted, previous };
}

/** Converts a range response. */
export function toRangeResult({ header, kvs, count, more }: RangeResponse): RangeResult {
  const wrapped = kvs.map((kv) => new KeyValue(kv));
  return { revision: header?.revision ?? 0, kvs: wrapped, count, more };
}

/** Extracts the key from the response to a single-key read. */
export function toOnlyKeyValue({ kvs }: RangeResponse): KeyValue | null {
  return optionalKeyValue(kvs[0]);
}
