/** A transaction that runs the first of several alternatives. */
import { nested } from "../../../client/kv/nested_txn.ts";
import type { Comparison, Operation } from "../../../client/kv/txn.ts";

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
