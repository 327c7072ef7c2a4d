/** Estimates what a bearer's write adds to the store. */
import { latin1 } from "../../base/bytes.ts";
import { LEASE_BYTES } from "../../base/limits.ts";
import { ATTACHMENT_BYTES } from "../../core/lease/lease_table.ts";
import type { StoreView } from "../../core/mvcc/store_view.ts";
import { isNext, NEXT_JOBS_MAX, type NextRequest } from "../../proto/jobs.ts";
import { type ExtendedOp, operationsOf, outlineOfTxn, txnOfCall } from "../../proto/keys.ts";
import type { PutRequest, RequestOp, TxnRequest } from "../../proto/kv.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { CLAIM_BYTES, putCost, QUOTA_BYTES_PER_KEY, txnCost } from "./quota.ts";

/** The estimated cost of one call. */
export interface WriteCost {
  /** An outline with the puts that the call names, if it has one. */
  readonly txn: TxnRequest | null;
  /** What it adds to the store's size, in which replaced values stay as history. */
  readonly storeBytes: number;
  /** What it adds to the heap that leases take. */
  readonly leaseBytes: number;
}

const NO_COST: WriteCost = { txn: null, storeBytes: 0, leaseBytes: 0 };
/** The cost of a lease's grant. */
export const GRANT_COST: WriteCost = {
  txn: null,
  storeBytes: LEASE_BYTES,
  leaseBytes: LEASE_BYTES,
};

/** Derives the cost from the call's declared facts. Reads, deletes and renewals cost nothing. */
export function costOfCall(store: StoreView, rpc: Rpc, request: object): WriteCost {
  if (rpc.effect === "lease" && rpc.retry === "identified") return GRANT_COST;
  if (rpc.effect !== "write" || rpc.keys !== "relative") return NO_COST;
  const next = isNext(rpc) ? request as NextRequest : null;
  // The service rejects a limit outside these bounds.
  const claimBytes = Math.min(Math.max(0, next?.limit ?? 0), NEXT_JOBS_MAX) * CLAIM_BYTES;
  const extended = next?.txn ?? txnOfCall(rpc, request);
  if (extended === null) return { txn: null, storeBytes: claimBytes, leaseBytes: claimBytes };
  const txn = outlineOfTxn(extended);
  // A touch writes the current value again.
  const weigh = (put: PutRequest) =>
    put.ignoreValue ? Math.max(putCost(put), sizeOfKey(store, put.key)) : putCost(put);
  return {
    txn,
    storeBytes: claimBytes + txnCost(txn, weigh),
    leaseBytes: operationsOf(extended).reduce((sum, op) => sum + leaseBytesOf(op), claimBytes),
  };
}

/** How much a put adds to the live size of its range. */
export function growthOf(store: StoreView, put: PutRequest): number {
  return put.ignoreValue ? 0 : Math.max(0, putCost(put) - sizeOfKey(store, put.key));
}

/**
 * The weight of a transaction's puts, less the size of the keys that the same branch deletes. The
 * delete of a range would need a scan, and a nested delete may not run, so neither counts.
 */
export function netCostOf(store: StoreView, txn: TxnRequest, weigh: typeof putCost): number {
  const costOfBranch = (success: RequestOp[]): number =>
    txnCost({ compare: [], success, failure: [] }, weigh) - deletedBytesOf(store, success);
  return Math.max(costOfBranch(txn.success), costOfBranch(txn.failure));
}

function deletedBytesOf(store: StoreView, operations: readonly RequestOp[]): number {
  // A branch may delete a key more than once.
  const sizes = new Map<string, number>();
  for (const { requestDeleteRange: deletion } of operations) {
    if (deletion?.rangeEnd.length !== 0) continue;
    sizes.set(latin1(deletion.key), sizeOfKey(store, deletion.key));
  }
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
}

function sizeOfKey({ table }: StoreView, key: Uint8Array): number {
  if (table.find(key) < 0 || !table.foundAlive) return 0;
  return QUOTA_BYTES_PER_KEY + key.length + table.foundSegment.valueBytes(table.foundOffset);
}

function leaseBytesOf(operation: ExtendedOp): number {
  const { requestPut: put, requestExpiringPut, requestIncrement, requestTouch } = operation;
  if (put !== undefined) return put.lease === 0n ? 0 : ATTACHMENT_BYTES + put.key.length;
  const expiring = requestExpiringPut ?? requestIncrement ?? requestTouch;
  return expiring?.ttl ? LEASE_BYTES + ATTACHMENT_BYTES + expiring.key.length : 0;
}
