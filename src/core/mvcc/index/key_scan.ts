import { keyAfter } from "../../../base/bytes.ts";
import type { KeyInterval } from "../key_interval.ts";
import type { Moment } from "../pass.ts";
import type { Segment } from "../segment.ts";
import type { StepBudget } from "../../../base/step_budget.ts";
import type { StoreView } from "../store_view.ts";

/** Receives a key's record at the scan's moment. Returns false to stop the scan. */
export type VisitRecord = (segment: Segment, offset: number) => boolean;

/**
 * Visits the keys of an interval in order, as they were at one moment. It runs in steps, between
 * which the store may change.
 *
 * This is consistent because history is immutable: a key's record at a revision can be found until
 * compaction passes it. A key created later has no record at that moment, and a key that compaction
 * removed was already deleted.
 */
export class KeyScan {
  readonly #store: StoreView;
  readonly #moment: Moment;
  /** The rest of the interval; null when the scan is complete. */
  #left: KeyInterval | null;

  /** @param moment Must be neither compacted nor in the future. */
  constructor(store: StoreView, interval: KeyInterval | null, moment: Moment) {
    this.#store = store;
    this.#left = interval;
    this.#moment = moment;
  }

  /** Whether compaction has passed the moment, so the scan cannot continue. */
  get isCompacted(): boolean {
    const { revision, subBefore } = this.#moment;
    const firstNeeded = subBefore === Infinity ? revision : revision - 1;
    return this.#left !== null && this.#store.compactRevision > firstNeeded;
  }

  /**
   * Visits more keys. Returns whether the scan is complete.
   *
   * @param expected A hint of how many keys `visit` will accept.
   */
  step(budget: StepBudget, visit: VisitRecord, expected = Infinity): boolean {
    if (this.#left === null) return true;
    const store = this.#store;
    const { table, log } = store;
    const { revision, subBefore } = this.#moment;
    const isNow = revision === store.visibleRevision && subBefore === Infinity;
    const { unitBytes } = store.parts.bounds;
    const cursor = store.tree.range(this.#left);
    const wanted = isNow ? Math.min(expected, budget.units) : budget.units;
    const chunk = new Uint32Array(Math.max(1, Math.min(wanted, store.tree.chunkEntriesMax)));
    for (;;) {
      const visitedBefore = cursor.visited;
      const count = cursor.fill(chunk, isNow);
      budget.units -= cursor.visited - visitedBefore;
      table.touch(chunk, count);
      for (let i = 0; i < count; i++) {
        if (!store.locate(chunk[i], revision, subBefore)) continue;
        budget.units -= Math.floor(log.segment.recordBytes(log.offset) / unitBytes);
        if (!visit(log.segment, log.offset)) return this.#end();
      }
      if (count < chunk.length) return this.#end();
      if (budget.units > 0) continue;
      this.#left = { start: keyAfter(table.key(chunk[count - 1])), end: this.#left.end };
      return false;
    }
  }

  #end(): true {
    this.#left = null;
    return true;
  }
}
