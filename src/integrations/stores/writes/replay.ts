/** Computes the value that a series of edits produces. */
import { equalBytes } from "../../../base/bytes.ts";
import { type Edit, isUpdate, type Value } from "./edit.ts";

/** The result of a series of edits. */
export interface Applied {
  readonly value: Value;
  /** The updates without an effect, each with its error, or with null if its key was missing. */
  readonly skipped: ReadonlyMap<Edit, Error | null>;
}

/** The result of `count` edits from `first` on, when they start with `input`. */
interface Progress extends Applied {
  readonly first: Edit;
  readonly input: Value;
  readonly count: number;
}

/** Keeps its last result, so that only new edits run while their basis stays the same. */
export class Replay {
  #last: Progress | null = null;
  readonly #applied = new WeakSet<Edit>();

  /** Whether an edit has had an effect on any result so far. */
  hasApplied(edit: Edit): boolean {
    return this.#applied.has(edit);
  }

  /**
   * Applies edits in order. Those before the last `set` or `remove` do not run.
   * @param line Between calls, edits may only leave at its start and join at its end.
   */
  apply(basis: Value, line: readonly Edit[]): Applied {
    const edits = line.slice(Math.max(0, line.findLastIndex((edit) => !isUpdate(edit))));
    const [first] = edits;
    const input = isUpdate(first) ? basis : null;
    const last = this.#last;
    const kept = last?.first === first && last.count <= edits.length && isSame(last.input, input)
      ? last
      : null;
    const skipped = new Map(kept?.skipped);
    let value = kept === null ? input : kept.value;
    for (const edit of edits.slice(kept?.count)) {
      const { change } = edit;
      try {
        value = typeof change === "function" ? change(value) : change;
        if (value === null && isUpdate(edit)) skipped.set(edit, null);
        else this.#applied.add(edit);
      } catch (error) {
        skipped.set(edit, error as Error);
      }
    }
    this.#last = { value, skipped, first, input, count: edits.length };
    return this.#last;
  }
}

function isSame(a: Value, b: Value): boolean {
  return a === b || a !== null && b !== null && equalBytes(a, b);
}
