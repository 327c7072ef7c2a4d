/** The contents of etcd's buckets. Ref: etcd server/storage/schema and server/lease/leasepb. */
import { ByteWriter } from "../../../base/byte_writer.ts";
import { viewOf } from "../../../base/bytes.ts";
import { defineMessage, int64, int64Id } from "../../../proto/schema.ts";
import { fail } from "./bolt_reader.ts";

/**
 * A value of the bucket "lease". Times are in seconds; a remaining time of 0 means the full TTL.
 */
export const StoredLease = /* @__PURE__ */ defineMessage(() => ({
  id: int64Id(1),
  ttl: int64(2),
  remainingTtl: int64(3),
}));

/**
 * A key of the bucket "key": 8 bytes main revision, "_", 8 bytes sub-revision, and "t" for a
 * deletion.
 */
export interface RevisionKey {
  readonly main: number;
  readonly sub: number;
  readonly isTombstone: boolean;
}

/**
 * A bucket of Kvorum's that etcd ignores and preserves. It holds the numbers "index" (the file's
 * `consistent_index`), "revision" and "leaseClockMs" at the time of the export.
 */
export const EXPORT_BUCKET = "kvorum";

/** A bucket of Kvorum's that maps each lease ID to its deadline on the lease clock. */
export const LEASE_ENDS_BUCKET = "kvorumLeaseEnds";

const REVISION_BYTES = 17;
const SEPARATOR = 0x5f;
const TOMBSTONE = 0x74;
/**
 * The largest number accepted. Revisions are safe integers, and must leave headroom for new writes.
 */
const NUMBER_MAX = 2 ** 52;

export function encodeRevision(key: RevisionKey): Uint8Array {
  const writer = new ByteWriter(REVISION_BYTES + 1);
  writeRevision(key, writer);
  return writer.view();
}

export function writeRevision({ main, sub, isTombstone }: RevisionKey, writer: ByteWriter): void {
  writeNumber(main, writer);
  writer.byte(SEPARATOR);
  writeNumber(sub, writer);
  if (isTombstone) writer.byte(TOMBSTONE);
}

export function decodeRevision(bytes: Uint8Array): RevisionKey {
  const isTombstone = bytes.length === REVISION_BYTES + 1 && bytes[REVISION_BYTES] === TOMBSTONE;
  if ((bytes.length !== REVISION_BYTES && !isTombstone) || bytes[8] !== SEPARATOR) {
    fail("a revision is malformed");
  }
  return { main: decodeNumber(bytes, 0), sub: decodeNumber(bytes, 9), isTombstone };
}

/** A number as 8 big-endian bytes. */
export function encodeNumber(value: number | bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  viewOf(bytes).setBigInt64(0, BigInt(value));
  return bytes;
}

export function decodeNumber(bytes: Uint8Array, offset = 0): number {
  let value = 0;
  for (let i = 0; i < 8; i++) value = value * 256 + bytes[offset + i];
  return value <= NUMBER_MAX ? value : fail("a number is truncated or too large");
}

/** Writes a number as `encodeNumber` does. */
export function writeNumber(value: number | bigint, writer: ByteWriter): void {
  writer.reserve(8);
  writer.target.setBigInt64(writer.length, BigInt(value));
  writer.length += 8;
}
