import { compareBytes } from "../../base/bytes.ts";
import type { StepBudget } from "../../base/step_budget.ts";
import type { KeyInterval } from "./key_interval.ts";
import type { Moment } from "./pass.ts";
import type { RecordReader } from "./record_log.ts";
import type { StoreView } from "./store_view.ts";

/**
 * Counts the keys of an interval at an older revision, in steps: it takes the current count, and
 * undoes the creations and deletions since.
 *
 * Why: every page of a listing counts all remaining keys, so counting by a scan would make the
 * listing quadratic.
 */
export class PastCount {
  /** The count, once `step` has returned true. */
  count: number;
  /** The budget units of all steps so far. */
  spentUnits = 0;
  readonly #store: StoreView;
  readonly #interval: KeyInterval;
  readonly #revision: number;
  /** The moment that the first count describes. */
  readonly #now: Moment;
  /** Null when the count is complete. */
  #reader: RecordReader | null;

  /** @param now The store's current moment. */
  constructor(store: StoreView, interval: KeyInterval, revision: number, now: Moment) {
    this.#store = store;
    this.#interval = interval;
    this.#revision = revision;
    this.#now = now;
    this.count = store.tree.countAlive(interval);
    this.#reader = store.log.readFrom(revision + 1);
  }

  /** Whether compaction has passed the revision, so the count cannot continue. */
  get isCompacted(): boolean {
    return this.#reader !== null && this.#store.compactRevision > this.#revision;
  }

  /** Undoes more changes. Returns whether the count is complete. */
  step(budget: StepBudget): boolean {
    const reader = this.#reader;
    if (reader === null) return true;
    const { start, end } = this.#interval;
    const { revision, subBefore } = this.#now;
    const { unitBytes } = this.#store.parts.bounds;
    while (reader.next()) {
      const { segment, offset } = reader;
      const main = segment.main(offset);
      if (main > revision || (main === revision && segment.sub(offset) >= subBefore)) break;
      // A tombstone has version 0, and a creation version 1.
      if (segment.version(offset) <= 1) {
        const key = segment.key(offset);
        const isInside = compareBytes(key, start) >= 0 &&
          (end === null || compareBytes(key, end) < 0);
        if (isInside) this.count += segment.isTombstone(offset) ? 1 : -1;
      }
      const units = 1 + Math.floor(segment.recordBytes(offset) / unitBytes);
      this.spentUnits += units;
      budget.units -= units;
      if (budget.units <= 0) return false;
    }
    this.#reader = null;
    return true;
  }
}
