import { MalformedBytesError } from "../../base/byte_reader.ts";
import type { Entry } from "../../core/raft/entry.ts";
import { EMPTY_HARD_STATE, type HardState } from "../../core/raft/hard_state.ts";
import type { SnapshotMeta } from "../../core/raft/snapshot.ts";
import { type BatchRecord, readBatchRecord } from "./batch_record.ts";
import type { Frame } from "./frame.ts";
import { LogShape } from "./log_shape.ts";
import { corruptionError } from "./object_record.ts";

/** The log that results from replaying a frame log. */
export interface ReplayedLog {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
  readonly shape: LogShape;
  /** Whether the entries were dropped because they do not lead up to the snapshot. */
  readonly isReplacedBySnapshot: boolean;
  readonly notes: readonly string[];
}

/**
 * Replays a frame log's records, and checks the result against the snapshot. It does no I/O.
 * `place` names the data in errors.
 */
export function replay(
  frames: readonly Frame[],
  snapshot: SnapshotMeta | null,
  place: string,
): ReplayedLog {
  const shape = new LogShape();
  const entries: Entry[] = [];
  let hardState = EMPTY_HARD_STATE;
  let newestFirst = 0;
  for (const frame of frames) {
    const record = readRecord(frame, place);
    newestFirst = record.first;
    hardState = record.hardState;
    shape.forgetBefore(record.start);
    if (record.entries.length > 0 && !shape.mayAppendAt(record.first)) {
      throw corruptionError(`${place}: entries are missing before record ${frame.sequence}`);
    }
    shape.append(frame.sequence, record.start, record.first, record.entries);
    merge(entries, record);
  }
  const reached = (snapshot?.index ?? 0) + 1;
  // A record without entries still gives the log's position.
  const first = shape.first ?? newestFirst;
  if (first > reached) {
    throw corruptionError(`${place}: the entries from ${reached} to ${first - 1} are missing`);
  }
  const notes: string[] = [];
  const isReplacedBySnapshot = snapshot !== null &&
    shape.dropIfContradicts(snapshot.index, snapshot.term);
  if (isReplacedBySnapshot) {
    if (entries.length > 0) {
      notes.push(
        `Dropped ${entries.length} entries that the snapshot at ${snapshot.index} replaces`,
      );
    }
    entries.length = 0;
  }
  return { hardState, entries, shape, isReplacedBySnapshot, notes };
}

/** Applies one record to `entries`. */
function merge(entries: Entry[], { start, first, entries: added }: BatchRecord): void {
  const oldest = entries[0]?.index ?? first;
  entries.splice(Math.max(0, first - oldest));
  entries.splice(0, start - oldest);
  for (const entry of added) entries.push(entry);
}

/**
 * Decodes the batch in a frame.
 * @throws {StorageCorruptedError}
 */
export function readRecord(frame: Frame, place: string): BatchRecord {
  try {
    return readBatchRecord(frame.payload);
  } catch (error) {
    if (!(error instanceof MalformedBytesError)) throw error;
    throw corruptionError(`${place}: record ${frame.sequence} cannot be read`, error);
  }
}
