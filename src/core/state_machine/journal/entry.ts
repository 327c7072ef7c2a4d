/** The format of a journal's entry, which describes one revision. See `formats.md`. */
import { type ByteReader, MalformedBytesError } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { KeyValue } from "../../../proto/kv.ts";
import { NO_LEASE } from "../../mvcc/results.ts";

/** What an entry holds after its head. The numbers are part of the snapshot format. */
export const EntryKind = {
  /** The keys that a caller changed. */
  Write: 0,
  /** The keys that expired. */
  Expiry: 1,
  /** Only the number of changed keys, because they exceeded the budget. */
  TooLarge: 2,
  /** The last revision before a restore skipped to the entry's revision. */
  Skip: 3,
} as const;
/** One of the values of {@linkcode EntryKind}. */
export type EntryKind = typeof EntryKind[keyof typeof EntryKind];

/** The time of a change that reached the log without a stamp. */
export const UNKNOWN_TIME = 0;

/** The start of every entry. */
export interface EntryHead {
  readonly kind: EntryKind;
  readonly revision: number;
  /** Milliseconds since 1970, or {@linkcode UNKNOWN_TIME}. */
  readonly atMs: number;
  /** The author, in UTF-8. */
  readonly by: Uint8Array;
}

/** The change of one key. The versions omit the key. */
export interface StoredChange {
  readonly key: Uint8Array;
  readonly before: KeyValue | null;
  /** Its value is empty: the key's next change holds that, or else the store does. */
  readonly after: KeyValue | null;
}

const HAS_BEFORE = 1;
const HAS_AFTER = 2;
const BEFORE_HAS_LEASE = 4;
const AFTER_HAS_LEASE = 8;
const AFTER_IS_NEW = 16;

/** Appends the head of an entry. */
export function writeHead(writer: ByteWriter, { kind, revision, atMs, by }: EntryHead): void {
  writer.byte(kind);
  writer.varint(revision);
  writer.varint(atMs);
  writer.bytes(by);
}

/** Reads what {@linkcode writeHead} wrote, up to the author. */
export function readHead(reader: ByteReader): Omit<EntryHead, "by"> {
  const kind = reader.byte() as EntryKind;
  if (kind > EntryKind.Skip) throw new MalformedBytesError(`Unknown journal entry kind ${kind}`);
  return { kind, revision: reader.varint(), atMs: reader.varint() };
}

/** Appends a key's change at `revision`. */
export function writeChange(writer: ByteWriter, revision: number, change: StoredChange): void {
  const { key, before, after } = change;
  const beforeLease = before?.lease ?? NO_LEASE;
  const afterLease = after?.lease ?? NO_LEASE;
  writer.byte(
    (before === null ? 0 : HAS_BEFORE) | (after === null ? 0 : HAS_AFTER) |
      (beforeLease === NO_LEASE ? 0 : BEFORE_HAS_LEASE) |
      (afterLease === NO_LEASE ? 0 : AFTER_HAS_LEASE) | (after?.version === 1 ? AFTER_IS_NEW : 0),
  );
  writer.bytes(key);
  if (beforeLease !== NO_LEASE) writer.uint64(BigInt.asUintN(64, beforeLease));
  if (afterLease !== NO_LEASE) writer.uint64(BigInt.asUintN(64, afterLease));
  if (before === null) return;
  writer.varint(revision - before.createRevision);
  writer.varint(revision - before.modRevision);
  writer.varint(before.version);
  writer.bytes(before.value);
}

/** Passes a change without allocating. It calls `onKey` with the offsets of the change's key. */
export function skipChange<T>(reader: ByteReader, onKey: (start: number, end: number) => T): T {
  const flags = reader.byte();
  const keyBytes = reader.varint();
  const result = onKey(reader.offset, reader.offset + keyBytes);
  reader.skip(keyBytes + (flags & BEFORE_HAS_LEASE ? 8 : 0) + (flags & AFTER_HAS_LEASE ? 8 : 0));
  if ((flags & HAS_BEFORE) === 0) return result;
  for (let i = 0; i < 3; i++) reader.varint();
  reader.skip(reader.varint());
  return result;
}

/** Reads what {@linkcode writeChange} wrote. The result refers to the reader's bytes. */
export function readChange(reader: ByteReader, revision: number): StoredChange {
  const flags = reader.byte();
  const key = reader.bytes();
  const leaseIf = (flag: number) => flags & flag ? BigInt.asIntN(64, reader.uint64()) : NO_LEASE;
  const beforeLease = leaseIf(BEFORE_HAS_LEASE);
  const afterLease = leaseIf(AFTER_HAS_LEASE);
  const before = (flags & HAS_BEFORE) === 0 ? null : {
    key: EMPTY_BYTES,
    createRevision: revision - reader.varint(),
    modRevision: revision - reader.varint(),
    version: reader.varint(),
    value: reader.bytes(),
    lease: beforeLease,
  };
  const continued = (flags & AFTER_IS_NEW) === 0 ? before : null;
  const after = (flags & HAS_AFTER) === 0 ? null : {
    key: EMPTY_BYTES,
    createRevision: continued?.createRevision ?? revision,
    modRevision: revision,
    version: (continued?.version ?? 0) + 1,
    value: EMPTY_BYTES,
    lease: afterLease,
  };
  return { key, before, after };
}
