import type { RevertedKey } from "./plan.ts";

/** The result of `revert`. Each list is in key order. */
export interface RevertResult {
  /** The revision of the revert's write. If it wrote nothing, the revision that it read. */
  readonly revision: number;
  /** The target, as a revision. */
  readonly to: number;
  /** The keys that got their earlier value. */
  readonly put: readonly RevertedKey[];
  /** The keys that did not exist at the target. */
  readonly deleted: readonly RevertedKey[];
  /**
   * The keys that differ, but were left alone: the entries of locks, and the keys of `skipLeased`.
   * A dry run lists both kinds.
   */
  readonly skipped: readonly RevertedKey[];
  /**
   * Where the replaced values stay, for a revert to `revision - 1`:
   * - `"journal"`: in a journal, until it evicts them;
   * - `"history"`: only in the history, so the revert is final after the next compaction;
   * - `"too large"`: they exceed one request, so only reverts of smaller ranges can restore them.
   *   Treat the revert as final after the next compaction.
   *
   * An undo cannot restore a key whose TTL this revert has replaced.
   */
  readonly undo: "journal" | "history" | "too large";
}
