import { ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { type Entry, readEntryKind } from "../../core/raft/entry.ts";
import type { HardState } from "../../core/raft/hard_state.ts";

/*
 * The payload of a frame in the frame log: one atomic write to the log.
 *
 *   varint  first index that the log holds after this write; earlier entries are compacted
 *   varint  term
 *   8 bytes vote
 *   varint  commit
 *   varint  index of the first entry, or of the next one; the log is truncated there first
 *   varint  number of entries
 *           then for each entry: varint term, 1 byte kind, varint length, data
 *
 * Every record repeats the hard state, so that compaction can remove any older record.
 */

/** One atomic write to the log, as stored in a frame. */
export interface BatchRecord {
  /** The first index that the log may hold after this write. */
  readonly start: number;
  readonly hardState: HardState;
  /**
   * The index of the first entry. The log is truncated there even if there are no entries, so that
   * a log replaced by a snapshot does not reappear.
   */
  readonly first: number;
  /** Consecutive entries from `first` on. */
  readonly entries: readonly Entry[];
}

/** Appends the record to `writer`. */
export function writeBatchRecord(writer: ByteWriter, record: BatchRecord): void {
  const { start, hardState, first, entries } = record;
  writer.varint(start);
  writer.varint(hardState.term);
  writer.uint64(hardState.vote);
  writer.varint(hardState.commit);
  writer.varint(first);
  writer.varint(entries.length);
  for (const entry of entries) {
    writer.varint(entry.term);
    writer.byte(entry.kind);
    writer.bytes(entry.data);
  }
}

/** Decodes a record. The entries' data are views into `bytes`. */
export function readBatchRecord(bytes: Uint8Array): BatchRecord {
  const reader = new ByteReader(bytes);
  const start = reader.varint();
  const hardState = { term: reader.varint(), vote: reader.uint64(), commit: reader.varint() };
  const first = reader.varint();
  const count = reader.varint();
  const entries: Entry[] = [];
  let index = first;
  for (let i = 0; i < count; i++) {
    const term = reader.varint();
    entries.push({ term, index: index++, kind: readEntryKind(reader), data: reader.bytes() });
  }
  if (reader.remaining !== 0) {
    throw new MalformedBytesError(`Cannot read a batch: ${reader.remaining} bytes are left over`);
  }
  return { start, hardState, first, entries };
}
