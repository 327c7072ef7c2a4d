/** The store's results, before they are converted to etcd's response messages. */
import type { EventType, KeyValue, ResponseOp } from "../../proto/kv.ts";
import type { Pass } from "./pass.ts";

/** The result of a range. `revision` goes in the response header. */
export interface RangeResult {
  revision: number;
  kvs: KeyValue[];
  more: boolean;
  count: number;
}

/** The result of a put. */
export interface PutResult {
  revision: number;
  prevKv: KeyValue | null;
}

/** The result of a delete. */
export interface DeleteRangeResult {
  revision: number;
  deleted: number;
  prevKvs: KeyValue[];
}

/** The result of one operation of a transaction. At most one field is set. */
export interface OpResult {
  range?: RangeResult;
  /** An expensive range, deferred until after the transaction. */
  rangePass?: DeferredRange;
  put?: PutResult;
  deleteRange?: DeleteRangeResult;
  txn?: TxnResult;
  /** The response to an operation of a `TxnExtension`. */
  extended?: ResponseOp;
}

/**
 * The result of a transaction. In a nested one `revision` is 0, because etcd leaves its header
 * empty.
 */
export interface TxnResult {
  revision: number;
  succeeded: boolean;
  responses: OpResult[];
}

/** One change to one key. A delete's `kv` holds only the key and the revision of the delete. */
export interface Event {
  type: typeof EventType[keyof typeof EventType];
  kv: KeyValue;
  prevKv?: KeyValue;
}

/** Why the store rejected a request. The API maps each reason to etcd's code and message. */
export type MvccReason =
  | "key not provided"
  | "key not found"
  | "value provided"
  | "lease provided"
  | "lease not found"
  | "lease exists"
  | "not an integer"
  | "overflow"
  | "count differs"
  | "duplicate key"
  | "too many operations"
  | "write too large"
  | "invalid sort option"
  | "compacted"
  | "future revision";

/** The lease ID of a key without a lease. */
export const NO_LEASE = 0n;

/** A range of a transaction that is read after the transaction's writes. */
export interface DeferredRange extends Pass<RangeResult> {
  /** See `RangePass.shortenTo`. */
  shortenTo(bytesMax: number): this;
}
