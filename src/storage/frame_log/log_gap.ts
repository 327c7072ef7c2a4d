/**
 * Decides whether the Raft log is complete although part of the frame log is missing or unreadable.
 */
import type { SnapshotMeta } from "../../core/raft/snapshot.ts";
import { StorageCorruptedError } from "../errors.ts";
import type { Frame } from "./frame.ts";
import type { Watermark } from "./medium.ts";
import { readRecord, replay, type ReplayedLog } from "./replay.ts";

/** What the frames around a gap are checked against. */
export interface GapContext {
  readonly snapshot: SnapshotMeta | null;
  readonly watermark: Watermark | null;
}

/**
 * Replays a frame log that has a gap between the frames `older` and `newer`.
 *
 * @returns The complete log, or null if the gap may have held an entry that is still needed.
 */
export function replayAcrossGap(
  older: readonly Frame[],
  newer: readonly Frame[],
  context: GapContext,
): ReplayedLog | null {
  return replayWithoutOlder(older, newer, context) ?? replayJoined(older, newer, context);
}

/**
 * Replays only `newer`, if the snapshot has made everything before it obsolete. The result is the
 * log that the store would hold had compaction deleted the older frames.
 *
 * Safety: `newer` may instead be left over from an earlier store in the same directory. So it must
 * continue the snapshot and contain the watermark, and `older` must not show a later commit.
 */
export function replayWithoutOlder(
  older: readonly Frame[],
  newer: readonly Frame[],
  { snapshot, watermark }: GapContext,
): ReplayedLog | null {
  if (snapshot === null || !isNewest(older, newer, watermark)) return null;
  return nullIfCorrupted(() => {
    const last = older.at(-1);
    if (last !== undefined && readRecord(last, "").hardState.commit > snapshot.index) return null;
    const log = replay(newer, snapshot, "");
    return log.isReplacedBySnapshot ? null : log;
  });
}

/**
 * Replays both parts, if the gap held only changes of the hard state, which every later frame
 * repeats.
 *
 * Safety: a log that ends in an entry of the current term matches that term's leader, so no frame
 * in the gap can have truncated it (Raft §5.3).
 */
function replayJoined(
  older: readonly Frame[],
  newer: readonly Frame[],
  { snapshot, watermark }: GapContext,
): ReplayedLog | null {
  if (!isNewest(older, newer, watermark)) return null;
  return nullIfCorrupted(() => {
    const last = replay(older, snapshot, "").entries.at(-1);
    const { first, hardState } = readRecord(newer[0], "");
    if (last?.term !== hardState.term || last.index + 1 !== first) return null;
    return replay([...older, ...newer], snapshot, "");
  });
}

/** Whether `newer` was written after `older`, and the last acknowledged frame is not before it. */
function isNewest(
  older: readonly Frame[],
  newer: readonly Frame[],
  watermark: Watermark | null,
): boolean {
  if (newer.length === 0) return false;
  const first = newer[0].sequence;
  return (older.at(-1)?.sequence ?? 0) < first && first <= (watermark?.sequence ?? first);
}

function nullIfCorrupted(read: () => ReplayedLog | null): ReplayedLog | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof StorageCorruptedError) return null;
    throw error;
  }
}
