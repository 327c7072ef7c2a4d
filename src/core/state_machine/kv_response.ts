import type {
  DeleteRangeResult,
  OpResult,
  PutResult,
  RangeResult,
  TxnResult,
} from "../mvcc/results.ts";
import type { ResponseHeader } from "../../proto/header.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseOp,
  TxnResponse,
} from "../../proto/kv.ts";
import type { PendingRange } from "./result.ts";

/** Converts the store's results to etcd response messages. The API adds the top-level header. */

/** The response to a range. */
export function rangeResponse({ kvs, more, count }: RangeResult): RangeResponse {
  return { kvs, more, count };
}

/** The response to a put. */
export function putResponse({ prevKv }: PutResult): PutResponse {
  return prevKv === null ? {} : { prevKv };
}

/** The response to a delete. */
export function deleteRangeResponse({ deleted, prevKvs }: DeleteRangeResult): DeleteRangeResponse {
  return { deleted, prevKvs };
}

/** The response to a transaction. Deferred ranges are added to `pending`. */
export function txnResponse(
  { succeeded, responses }: TxnResult,
  pending: PendingRange[] = [],
): TxnResponse {
  return { succeeded, responses: responses.map((result) => opResponse(result, pending)) };
}

/**
 * The response to one operation of a transaction. Its header holds only the revision; that of a
 * nested transaction is empty. Ref: etcd server/etcdserver/txn/txn.go.
 */
function opResponse(result: OpResult, pending: PendingRange[]): ResponseOp {
  const { range, rangePass, put, deleteRange, txn } = result;
  if (range !== undefined) return { responseRange: innerRangeResponse(range) };
  if (rangePass !== undefined) {
    const op: ResponseOp = {};
    pending.push({
      pass: rangePass,
      settle: (range) => op.responseRange = innerRangeResponse(range),
    });
    return op;
  }
  if (put !== undefined) {
    return { responsePut: { header: headerOf(put.revision), ...putResponse(put) } };
  }
  if (deleteRange !== undefined) {
    const header = headerOf(deleteRange.revision);
    return { responseDeleteRange: { header, ...deleteRangeResponse(deleteRange) } };
  }
  if (txn === undefined) return result.extended ?? {};
  return { responseTxn: { header: headerOf(0), ...txnResponse(txn, pending) } };
}

function innerRangeResponse(range: RangeResult): RangeResponse {
  return { header: headerOf(range.revision), ...rangeResponse(range) };
}

/** The header of the response to an operation of a transaction. */
export function headerOf(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0, leaderId: 0n };
}
