import {
  checkDeleteRangeRequest,
  checkPutRequest,
  checkTxnRequest,
} from "../mvcc/check_request.ts";
import { executeDeleteRange, executePut, executeTxn, type TxnExtension } from "../mvcc/txn.ts";
import type {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
  RequestOp,
  TxnRequest,
} from "../../proto/kv.ts";
import { type ExtendedTxnRequest, outlineOfTxn, requiresCount } from "../../proto/keys.ts";
import { checkTtls, ExtendedOperations } from "./extended_operations.ts";
import { deleteRangeResponse, putResponse, txnResponse } from "./kv_response.ts";
import { renumber } from "./numbering.ts";
import type { MachineState, Outcome } from "./outcome.ts";
import { PartialResponse, type PendingRange } from "./result.ts";
import { AlarmType } from "../../proto/maintenance.ts";

/** Applies a put. */
export function applyPut(state: MachineState, request: PutRequest): Outcome {
  const reason = refusal(state, true) ?? checkPutRequest(request);
  if (reason !== null) return reason;
  const result = executePut(state.store, request, state.leaseExists);
  return typeof result === "string" ? result : putResponse(result);
}

/** Applies a delete of a key or range. */
export function applyDeleteRange(state: MachineState, request: DeleteRangeRequest): Outcome {
  const reason = refusal(state, false) ?? checkDeleteRangeRequest(request);
  if (reason !== null) return reason;
  const result = executeDeleteRange(state.store, request, state.txnLimits);
  return typeof result === "string" ? result : deleteRangeResponse(result);
}

/**
 * Applies a transaction. The operation limit is per-member configuration, so the API enforces it;
 * here it is unlimited, because all members must reach the same result.
 */
export function applyTxn(state: MachineState, request: TxnRequest): Outcome {
  const reason = refusal(state, mayPut(request)) ?? checkTxnRequest(request, Infinity);
  return reason ?? runTxn(state, request);
}

/** Applies a transaction that may have expiring puts, increments and touches. */
export function applyExtendedTxn(state: MachineState, request: ExtendedTxnRequest): Outcome {
  // A member below the level of `CountingTxn` reads a required count as an empty operation.
  return requiresCount(request) ? "key not found" : runExtendedTxn(state, request);
}

/** Applies an extended transaction that may also require counts, and have numberings. */
export function applyCountingTxn(state: MachineState, request: ExtendedTxnRequest): Outcome {
  return renumber(state, request) ? runExtendedTxn(state, request) : "invalid numbering";
}

function runExtendedTxn(state: MachineState, request: ExtendedTxnRequest): Outcome {
  const outline = outlineOfTxn(request);
  const reason = refusal(state, mayPut(outline)) ?? checkTxnRequest(outline, Infinity) ??
    checkTtls(request);
  return reason ?? runTxn(state, request, new ExtendedOperations(state));
}

function runTxn(state: MachineState, request: TxnRequest, extension?: TxnExtension): Outcome {
  const result = executeTxn(state.store, request, state.leaseExists, state.txnLimits, extension);
  if (typeof result === "string") return result;
  const pending: PendingRange[] = [];
  const response = txnResponse(result, pending);
  return pending.length === 0 ? response : new PartialResponse(response, pending);
}

/** Compacts the history before a revision. Later batches reclaim the space incrementally. */
export function applyCompaction(state: MachineState, { revision }: CompactionRequest): Outcome {
  if (state.alarms.has(AlarmType.CORRUPT)) return "corrupt";
  return state.store.compact(revision) ?? {};
}

/** A CORRUPT alarm rejects every write; a NOSPACE alarm only those that add data. */
function refusal({ alarms }: MachineState, adds: boolean): "corrupt" | "no space" | null {
  if (alarms.has(AlarmType.CORRUPT)) return "corrupt";
  return adds && alarms.has(AlarmType.NOSPACE) ? "no space" : null;
}

function mayPut({ success, failure }: TxnRequest): boolean {
  const puts = ({ requestPut, requestTxn }: RequestOp) =>
    requestPut !== undefined || (requestTxn !== undefined && mayPut(requestTxn));
  return success.some(puts) || failure.some(puts);
}
