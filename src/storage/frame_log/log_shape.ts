import { assert } from "../../base/assert.ts";
import type { Entry } from "../../core/raft/entry.ts";

/** Consecutive entries of one term in one frame. */
interface Span {
  readonly sequence: number;
  readonly term: number;
  first: number;
  last: number;
}

/**
 * Tracks which frames hold which entries and terms, so that frames without live entries can be
 * removed.
 *
 * Invariant: the spans are consecutive and end at `last`. They begin at `start`, or later if older
 * frames have been removed.
 */
export class LogShape {
  #spans: Span[] = [];
  #start = 1;
  /**
   * The oldest frame of a log that a snapshot has replaced, until a new frame records that. Safety:
   * without this frame, the later ones would look like a log that has lost its beginning.
   */
  #replacedFrame: number | null = null;

  /** The first index that the log may hold. */
  get start(): number {
    return this.#start;
  }

  /** The last index that the log holds, or null. */
  get last(): number | null {
    return this.#spans.length === 0 ? null : this.#spans[this.#spans.length - 1].last;
  }

  /** The index of the next appended entry. */
  get next(): number {
    return this.last === null ? this.#start : this.last + 1;
  }

  /** The first index that the log holds, or null. */
  get first(): number | null {
    return this.#spans.length === 0 ? null : this.#spans[0].first;
  }

  /** The term of the entry at `index`, or null if the log does not hold it. */
  termAt(index: number): number | null {
    for (let i = this.#spans.length - 1; i >= 0; i--) {
      const span = this.#spans[i];
      if (span.first <= index) return index <= span.last ? span.term : null;
    }
    return null;
  }

  /** Whether appending at `index` leaves no gap. */
  mayAppendAt(index: number): boolean {
    return index >= this.#start && (this.last === null || index <= this.last + 1);
  }

  /**
   * Records the frame `sequence`, which has this `start` and replaces the entries from `first` on.
   */
  append(sequence: number, start: number, first: number, entries: readonly Entry[]): void {
    if (start === this.#start) this.#replacedFrame = null;
    this.#cutFrom(first);
    if (entries.length === 0) return;
    assert(this.mayAppendAt(first), "LogShape has a gap before the appended entries");
    let span: Span | null = null;
    for (const { index, term } of entries) {
      if (span !== null && span.term === term) span.last = index;
      else this.#spans.push(span = { sequence, term, first: index, last: index });
    }
  }

  #cutFrom(index: number): void {
    for (let span = this.#spans.at(-1); span !== undefined; span = this.#spans.at(-1)) {
      if (span.last < index) return;
      if (span.first < index) {
        span.last = index - 1;
        return;
      }
      this.#spans.pop();
    }
  }

  /** Forgets all entries below `start`. */
  forgetBefore(start: number): void {
    if (start <= this.#start) return;
    this.#start = start;
    const kept = this.#spans.findIndex((span) => span.last >= start);
    this.#spans = kept === -1 ? [] : this.#spans.slice(kept);
    if (kept !== -1) this.#spans[0].first = Math.max(this.#spans[0].first, start);
  }

  /**
   * Drops all entries unless the log continues the snapshot at `index` and `term`, as installing a
   * snapshot requires (Raft §7). Returns whether it dropped them.
   */
  dropIfContradicts(index: number, term: number): boolean {
    const agrees = this.first === null
      ? this.#start === index + 1
      : this.first === index + 1 || this.termAt(index) === term;
    if (agrees) return false;
    this.#replacedFrame = this.oldestFrame();
    this.#spans = [];
    this.#start = index + 1;
    return true;
  }

  /** The oldest frame that is still needed for its entries, or null if none is. */
  oldestFrame(): number | null {
    if (this.#replacedFrame !== null) return this.#replacedFrame;
    return this.#spans.length === 0 ? null : this.#spans[0].sequence;
  }
}
