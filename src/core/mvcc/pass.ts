import type { StepBudget } from "../../base/step_budget.ts";

/**
 * A read that runs in steps, so that it does not block the event loop. The store may change between
 * steps; the result reflects a single moment, unless compaction passes that moment first.
 */
export interface Pass<T> {
  /** Whether the pass is cheap enough to run immediately, without being queued. */
  readonly isShort: boolean;
  /** The number of keys held for the result. */
  readonly keyCount: number;
  /** The encoded size of the keys and values held for the result. */
  readonly byteCount: number;
  /** The budget units that the pass has spent on counting keys from history. Default: 0. */
  readonly historyUnits?: number;
  /** Whether compaction has passed the moment, so the pass cannot continue. */
  readonly isCompacted: boolean;
  /** Runs one step. Returns the result, or null if more steps are needed. */
  step(budget: StepBudget): T | null;
}

/** Reading this many keys takes about as long as decoding a request and encoding its response. */
export const SHORT_KEYS_MAX = 128;

/** A point in the store's history, possibly in the middle of a transaction. */
export interface Moment {
  /** The last visible revision. */
  readonly revision: number;
  /**
   * Within that revision, only records with a lower sub-revision are visible. `Infinity` for all.
   */
  readonly subBefore: number;
}
