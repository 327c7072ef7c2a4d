import { latin1 } from "../../base/bytes.ts";
import type { KeyInterval } from "../mvcc/key_interval.ts";
import type { KeySet } from "../mvcc/key_set.ts";

/**
 * `KeySet.has` for keys as Latin-1 text. Converting a lease's keys to bytes would take most of a
 * check.
 */
export function textMatcherOf({ intervals }: KeySet): (keyText: string) => boolean {
  // The intervals that a search has visited, by index.
  const texts: (ReturnType<typeof textOf> | undefined)[] = [];
  return (keyText) => {
    let low = 0;
    let high = intervals.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { start, end } = texts[middle] ??= textOf(intervals[middle]);
      if (keyText < start) high = middle;
      else if (end === null || keyText < end) return true;
      else low = middle + 1;
    }
    return false;
  };
}

function textOf({ start, end }: KeyInterval): { start: string; end: string | null } {
  return { start: latin1(start), end: end && latin1(end) };
}
