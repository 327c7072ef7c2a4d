import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { formatExact } from "./units.ts";

/** A list starts with this many rows. Each press of its button doubles them. */
const FIRST_ROWS = 200;

interface GrowingListProps<T> {
  readonly label: string;
  readonly items: readonly T[];
  /** Returns an `li` with a key. */
  readonly toRow: (item: T) => VNode;
}

/** A list of changes that may have thousands of rows, and renders more of them on request. */
export function GrowingList<T>({ label, items, toRow }: GrowingListProps<T>): VNode {
  const [count, setCount] = useState(FIRST_ROWS);
  return (
    <>
      <ol class="history" aria-label={label}>{items.slice(0, count).map(toRow)}</ol>
      {items.length > count && (
        <div class="pager">
          <span class="hint">{formatExact(count)} of {formatExact(items.length)} are shown.</span>
          <button type="button" data-repeatable onClick={() => setCount(2 * count)}>
            Show more
          </button>
        </div>
      )}
    </>
  );
}
