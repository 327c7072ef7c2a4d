/**
 * Returns the first index below `count` for which `isBefore` is false, or `count` if there is none.
 * @param isBefore Must be false for every index after that one too.
 */
export function partitionPoint(count: number, isBefore: (index: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
