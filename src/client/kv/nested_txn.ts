/** Transactions inside a transaction. All their conditions see the store before any write. */
import type { TxnResponse } from "../../proto/kv.ts";
import { toBytes } from "../data.ts";
import { compare, type Comparison, type Operation, txnRequest } from "./txn.ts";

/** Holds if the interval has no key. */
export function isEmpty(from: string, to: string): Comparison {
  return { wire: { ...compare.missing(from).wire, rangeEnd: toBytes(to) } };
}

/** Which branch a nested transaction took, and the results of its operations. */
export interface NestedResult {
  readonly succeeded: boolean;
  readonly results: readonly unknown[];
}

/** Runs `success` if all conditions hold, and `failure` otherwise. */
export function nested(
  conditions: readonly Comparison[],
  success: readonly Operation<unknown>[],
  failure: readonly Operation<unknown>[] = [],
): Operation<NestedResult> {
  return {
    wire: { requestTxn: txnRequest(conditions, success, failure) },
    toResult({ responseTxn }) {
      const { succeeded, responses } = responseTxn as TxnResponse;
      const taken = succeeded ? success : failure;
      return { succeeded, results: taken.map(({ toResult }, i) => toResult(responses[i])) };
    },
  };
}
