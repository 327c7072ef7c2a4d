/** Transactions inside a transaction. All their conditions see the store before any write. */
import type { TxnResponse } from "../../../proto/kv.ts";
import { toBytes } from "../../../client/data.ts";
import { compare, type Comparison, type Operation, txnRequest } from "../../../client/kv/txn.ts";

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

/** Operations to run if some conditions hold. */
export interface Choice {
  readonly conditions: readonly Comparison[];
  readonly operations: readonly Operation<unknown>[];
}

/** The choice that was run. */
export interface Chosen {
  readonly index: number;
  readonly results: readonly unknown[];
}

/** Each choice nests one level deeper, which uses up part of the server's 128 operations. */
export const CHOICES_MAX = 12;

/**
 * Runs the first of several choices whose conditions hold; the result is null if none does.
 * Why: consumers that race for the head of a queue each get an item in one request, in order.
 */
export function firstChoice(choices: readonly Choice[], index = 0): Operation<Chosen | null> {
  const { conditions, operations } = choices[index];
  const rest = index + 1 < choices.length ? [firstChoice(choices, index + 1)] : [];
  const { wire, toResult } = nested(conditions, operations, rest);
  return {
    wire,
    toResult(response) {
      const { succeeded, results } = toResult(response);
      return succeeded ? { index, results } : (results[0] ?? null) as Chosen | null;
    },
  };
}
