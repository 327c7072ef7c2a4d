/** The snapshot file format, specified in `docs/internals/formats.md`. */
import { ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { equalBytes } from "../../base/bytes.ts";
import type { ClusterId } from "../../base/ids.ts";
import { SHA256_BYTES } from "../../base/sha256.ts";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.ts";
import type { SnapshotSegment } from "../mvcc/snapshot.ts";
import type { MachineSnapshot } from "./machine_snapshot.ts";

/** The first bytes of every snapshot file. */
export const SNAPSHOT_MAGIC: Uint8Array = /* @__PURE__ */ encodeUtf8("KVRMSNAP");
const VERSION = 1;
/**
 * The file is padded to this size, because etcdctl accepts a snapshot only if its length is a
 * multiple of 512 plus the digest.
 */
const PAGE_BYTES = 512;
/**
 * More than the longest small field: the start of the file, a lease, or an entry of the segment
 * list. Near the end of a file, fewer bytes may follow a field.
 */
export const FIELD_BYTES = 160;

/** The cluster and log position at which a snapshot was taken. */
export interface SnapshotOrigin {
  readonly clusterId: ClusterId;
  /** The last applied index in that cluster's log. */
  readonly index: number;
  readonly term: number;
}

/** The contents of a snapshot file. */
interface SnapshotFile extends SnapshotOrigin, MachineSnapshot {}

/** The entry of a segment in a file's list. */
export type SegmentListing = Pick<SnapshotSegment, "id" | "byteLength">;

/** Writes the part of a file before the machine's header. */
export function writeFileStart(
  writer: ByteWriter,
  origin: SnapshotOrigin,
  headerBytes: number,
): void {
  writer.raw(SNAPSHOT_MAGIC);
  writer.uint32(VERSION);
  writer.uint64(origin.clusterId);
  writer.varint(origin.index);
  writer.varint(origin.term);
  writer.varint(headerBytes);
}

/** Writes the list of segments, which follows the machine's header. */
export function writeSegmentList(writer: ByteWriter, segments: readonly SegmentListing[]): void {
  writer.varint(segments.length);
  for (const { id, byteLength } of segments) {
    writer.bytes(encodeUtf8(id));
    writer.varint(byteLength);
  }
}

/** The zero bytes between a file's content and its digest. */
export function paddingBytes(contentBytes: number): number {
  return (PAGE_BYTES - contentBytes % PAGE_BYTES) % PAGE_BYTES;
}

/**
 * Encodes a file as a list of parts, without the trailing SHA-256 digest. Segments are not copied.
 */
export function encodeSnapshotFile(file: SnapshotFile): Uint8Array[] {
  const writer = new ByteWriter(1_024 + file.header.length);
  writeFileStart(writer, file, file.header.length);
  writer.raw(file.header);
  writeSegmentList(writer, file.segments);
  const parts = [writer.copy(), ...file.segments.map(({ bytes }) => bytes)];
  parts.push(new Uint8Array(paddingBytes(parts.reduce((sum, part) => sum + part.length, 0))));
  return parts;
}

/**
 * Reads what {@linkcode writeFileStart} wrote.
 *
 * @throws {MalformedBytesError} If it is not a snapshot file, or has an unsupported format version.
 */
export function readFileStart(reader: ByteReader): SnapshotOrigin & { headerBytes: number } {
  if (
    reader.remaining < SNAPSHOT_MAGIC.length ||
    !equalBytes(reader.raw(SNAPSHOT_MAGIC.length), SNAPSHOT_MAGIC)
  ) {
    throw new MalformedBytesError("the Kvorum snapshot header is missing");
  }
  const version = reader.uint32();
  if (version !== VERSION) {
    throw new MalformedBytesError(
      `unsupported format version ${version}; this release supports version ${VERSION}`,
    );
  }
  const [clusterId, index, term] = [reader.uint64(), reader.varint(), reader.varint()];
  return { clusterId, index, term, headerBytes: reader.varint() };
}

/** The first bytes of a file that {@linkcode readSnapshotIdentity} needs. Every file is longer. */
export const SNAPSHOT_IDENTITY_BYTES = 128;

/**
 * Reads the cluster and the revision from the start of a file, without verifying it.
 *
 * @throws {MalformedBytesError} As {@linkcode readFileStart} does.
 */
export function readSnapshotIdentity(
  start: Uint8Array,
): { clusterId: ClusterId; revision: number } {
  const reader = new ByteReader(start);
  const { clusterId } = readFileStart(reader);
  // The machine's header starts with the feature level, and then the store's header.
  const [_level, _storeBytes, _storeVersion] = [reader.byte(), reader.varint(), reader.byte()];
  return { clusterId, revision: reader.varint() };
}

/** Reads one entry of the list that {@linkcode writeSegmentList} wrote. */
export function readSegmentListing(reader: ByteReader): SegmentListing {
  return { id: decodeUtf8(reader.bytes()), byteLength: reader.varint() };
}

/**
 * Decodes a file whose digest the caller has verified. The segments are views into `bytes`.
 *
 * @throws {MalformedBytesError} If it is not a snapshot file, or has an unsupported format version.
 */
export function decodeSnapshotFile(bytes: Uint8Array): SnapshotFile {
  const reader = new ByteReader(bytes, 0, Math.max(0, bytes.length - SHA256_BYTES));
  const { clusterId, index, term, headerBytes } = readFileStart(reader);
  const header = reader.raw(headerBytes);
  const sizes: SegmentListing[] = [];
  for (let left = reader.varint(); left > 0; left--) sizes.push(readSegmentListing(reader));
  const segments: SnapshotSegment[] = sizes.map(({ id, byteLength }) => ({
    id,
    byteLength,
    bytes: reader.raw(byteLength),
  }));
  return { clusterId, index, term, header, segments };
}
