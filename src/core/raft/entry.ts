import { type ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";

/** The kinds of log entry. */
export const EntryKind = {
  /** The empty entry that a leader appends at the start of its term (Raft §8). */
  Empty: 0,
  /** A batch of state machine commands, opaque to Raft. */
  Command: 1,
  /** A membership change. */
  Configuration: 2,
} as const;
/** One of the values of {@linkcode EntryKind}. */
export type EntryKind = typeof EntryKind[keyof typeof EntryKind];

/** Reads the byte that gives an entry's kind, on disk and between members. */
export function readEntryKind(reader: ByteReader): EntryKind {
  const kind = reader.byte();
  if (kind <= EntryKind.Configuration) return kind as EntryKind;
  throw new MalformedBytesError(`Cannot read an entry: unknown kind ${kind}`);
}

/** An immutable entry of the replicated log. */
export interface Entry {
  /** The term of the leader that created the entry. */
  readonly term: number;
  /** The position in the log; the first entry has index 1. */
  readonly index: number;
  /** The kind of entry. */
  readonly kind: EntryKind;
  /** The payload; empty for {@linkcode EntryKind.Empty}. */
  readonly data: Uint8Array;
}

/** The approximate size of an entry without its payload. */
export const ENTRY_OVERHEAD_BYTES = 16;

/** The size of an entry, as counted against byte limits. */
export function entryBytes(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}
