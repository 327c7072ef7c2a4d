/**
 * Estimates the work of a scrub's next steps. Every step covers equally many bytes, on all members
 * and releases, but one that finds no garbage does almost nothing. The estimate changes no state.
 */
import { isScrubbed, isSmall, weightOf } from "./compaction.ts";
import type { MvccStore } from "./store.ts";

/** The work of passing over a segment without garbage, as a share of the most that it can take. */
const PASS_SHARE = 1 / 64;
/** The same for copying a segment of a few large records. */
const COPY_SHARE = 1 / 4;
/** Records up to this size take the most work, because each needs a lookup of its key. */
const LOOKUP_BYTES = 256;

/**
 * The number of next steps that together take about as long as `slowestSteps` of the slowest kind.
 * It is 0 if the store is not compacting.
 */
export function countScrubSteps(store: MvccStore, stepBytes: number, slowestSteps: number): number {
  const { log, scrub } = store.memory;
  if (scrub === null) return 0;
  const ahead = { ...scrub };
  let workBytes = 0;
  let stepCount = 0;
  do {
    stepCount++;
    for (let looked = 0; looked < stepBytes && !isScrubbed(log, ahead); ahead.done++) {
      const segment = log.segments[ahead.done];
      const weight = weightOf(segment);
      looked += weight;
      workBytes += segment.garbageFrom <= store.compactRevision || isSmall(log, segment)
        ? Math.min(weight, COPY_SHARE * weight + LOOKUP_BYTES * segment.count)
        : PASS_SHARE * weight;
    }
  } while (workBytes < slowestSteps * stepBytes && !isScrubbed(log, ahead));
  return stepCount;
}
