/** Finds the keys that a request may write. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import {
  type ExtendedOp,
  type ExtendedTxnRequest,
  KEYS,
  operationsOf,
  outlineOfTxn,
  txnOf,
} from "../../proto/keys.ts";
import { type DeleteRangeRequest, KV, type PutRequest } from "../../proto/kv.ts";
import type { Interval } from "./key_range.ts";

/** The keys that a call may write, in either branch of a transaction. */
export function writtenBy(method: { readonly number: number }, request: object): Interval[] {
  switch (method.number) {
    case KV.Put.number:
      return writtenByOperation({ requestPut: request as PutRequest });
    case KV.DeleteRange.number:
      return [request as DeleteRangeRequest];
    case KV.Txn.number:
    case KEYS.Txn.number:
      return writtenByOperation({ requestTxn: request as ExtendedTxnRequest });
    default:
      return [];
  }
}

/** The keys that an operation may write, in either branch. */
export function writtenByOperation(operation: ExtendedOp): Interval[] {
  return operationsOf(outlineOfTxn(txnOf(operation))).flatMap((each) => {
    if (each.requestPut !== undefined) return { key: each.requestPut.key, rangeEnd: EMPTY_BYTES };
    return each.requestDeleteRange ?? [];
  });
}
