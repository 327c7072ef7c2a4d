import { AT_PREV_MAIN, AT_PREV_SUB } from "./record.ts";
import type { RecordLog, RecordReader } from "./record_log.ts";
import { RECORD_BYTES_MIN, type Segment } from "./segment.ts";

/** The most records remembered, about 4 MB. */
const RECORDS_MAX = 65_536;

/**
 * The records through the compact revision that a span of the history has replaced.
 *
 * Why: a hash of a paged store would otherwise read a page of the index for every record.
 */
export class ReplacedRecords {
  readonly #reader: RecordReader;
  readonly #through: number;
  readonly #compactRevision: number;
  /** Null if there are too many. */
  #revisions: Set<string> | null = new Set();
  #isDone = false;

  /** Collects the predecessors of the records from revision `from` through revision `through`. */
  constructor(log: RecordLog, from: number, through: number, compactRevision: number) {
    this.#reader = log.readFrom(from);
    this.#through = through;
    this.#compactRevision = compactRevision;
  }

  /** Whether `step` has no more work to do. */
  get isComplete(): boolean {
    return this.#isDone || this.#revisions === null;
  }

  /** Reads about `budgetBytes` of records. Returns whether the collection is complete. */
  step(budgetBytes: number): boolean {
    const reader = this.#reader;
    while (!this.#isDone && this.#revisions !== null) {
      if (budgetBytes <= 0) return false;
      this.#isDone = !reader.next() || reader.segment.main(reader.offset) > this.#through;
      if (this.#isDone) break;
      const { segment, offset } = reader;
      budgetBytes -= Math.max(segment.recordBytes(offset), RECORD_BYTES_MIN);
      const main = segment.view.getFloat64(offset + AT_PREV_MAIN, true);
      if (main === 0 || main > this.#compactRevision) continue;
      this.#revisions.add(`${main}.${segment.view.getUint32(offset + AT_PREV_SUB, true)}`);
      if (this.#revisions.size > RECORDS_MAX) this.#revisions = null;
    }
    return true;
  }

  /** Whether a record was replaced, or null if that is not known. */
  has(segment: Segment, offset: number): boolean | null {
    return this.#revisions?.has(`${segment.main(offset)}.${segment.sub(offset)}`) ?? null;
  }
}
