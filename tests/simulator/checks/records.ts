import type { RevisionLog } from "../../../src/core/mvcc/revision_log.ts";
import { AT_DEPTH, AT_JUMP_MAIN, AT_PREV_MAIN, jumpLength } from "../../../src/core/mvcc/record.ts";
import type { Segment } from "../../../src/core/mvcc/segment.ts";
import type { MvccStore } from "../../../src/core/mvcc/store.ts";
import { text } from "../model/kv_model.ts";

/** Location of one record of a key. */
interface Place {
  readonly segment: Segment;
  readonly offset: number;
  readonly main: number;
}

/**
 * Checks the store's record links and garbage accounting. Errors here do not change any response,
 * but make historical reads slow or compaction incomplete.
 */
export function faultInRecords(
  { log, bytesInUse, bytesTotal, compactRevision }: MvccStore,
): string | null {
  let [used, reserved] = [0, 0];
  const histories = new Map<string, Place[]>();
  for (const segment of (log as RevisionLog).segments) {
    used += segment.length;
    reserved += segment.bytes.length;
    for (let i = 0; i < segment.count; i++) {
      const offset = segment.offsetAt(i);
      const key = text(segment.key(offset));
      const history = histories.get(key) ?? [];
      if (history.length === 0) histories.set(key, history);
      const place = { segment, offset, main: segment.main(offset) };
      history.push(place);
      const fault = faultInLinks(history, compactRevision) ?? faultInGarbage(history);
      if (fault !== null) return `${fault} in revision ${place.main} of ${key}`;
    }
  }
  if (used !== bytesInUse) return `counts ${bytesInUse} bytes in use, not ${used}`;
  return reserved === bytesTotal ? null : `counts ${bytesTotal} bytes, not ${reserved}`;
}

/**
 * Each record links to its predecessor, and to an older record at a distance given by its depth.
 */
function faultInLinks(history: readonly Place[], compactRevision: number): string | null {
  const at = history.length - 1;
  const { segment: { view }, offset } = history[at];
  const links = [
    [AT_PREV_MAIN, 1],
    [AT_JUMP_MAIN, jumpLength(view.getUint32(offset + AT_DEPTH, true))],
  ];
  for (const [field, steps] of links) {
    const wanted = steps > 0 ? history[at - steps]?.main ?? 0 : 0;
    const main = view.getFloat64(offset + field, true);
    // Links into compacted history do not matter.
    if (wanted > compactRevision && main !== wanted) return `leads to ${main}, not ${wanted},`;
  }
  return null;
}

/** A segment tracks the revision from which its first record can be freed. */
function faultInGarbage(history: readonly Place[]): string | null {
  const { segment, offset, main } = history[history.length - 1];
  const before = history.at(-2);
  // A compaction keeps every record of its own revision, also one that the same transaction
  // replaced.
  if (before !== undefined && before.segment.garbageFrom > Math.max(main, before.main + 1)) {
    return "never frees the previous record";
  }
  return segment.isTombstone(offset) && segment.garbageFrom > main + 1
    ? "never frees the tombstone"
    : null;
}
