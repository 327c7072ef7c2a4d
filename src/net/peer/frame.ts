import { ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { crc32 } from "../../base/crc32.ts";

/**
 * The version of everything after the frame header. Peers with different versions reject each
 * other.
 */
export const PEER_PROTOCOL_VERSION = 2;

/** The kinds of frame. */
export const FrameKind = {
  /** The first frame in each direction: the sender's identity. */
  Hello: 1,
  /** A batch of peer messages. */
  Messages: 2,
  /** A keep-alive on an idle connection. */
  Ping: 3,
  /** A fragment of a large frame. */
  Part: 4,
  /** Proof that the sender holds the key of the storage named in its hello. */
  Proof: 5,
} as const;

/**
 * The header: a little-endian CRC-32 of the rest (4 bytes), the kind (1) and the protocol version
 * (1). Invariant: this layout and the start of the hello are the same in every version, so that any
 * two versions can report a mismatch.
 */
export const FRAME_HEADER_BYTES = 6;

/** Computes a CRC-32 (IEEE). A runtime's native one is many times faster than JavaScript. */
export type Checksum = (bytes: Uint8Array) => number;

/** Starts a frame in an empty writer. */
export function beginFrame(writer: ByteWriter, kind: number): void {
  writer.reset();
  writer.uint32(0);
  writer.byte(kind);
  writer.byte(PEER_PROTOCOL_VERSION);
}

/** Ends the frame: fills in the checksum. Returns a view that the writer's next use overwrites. */
export function endFrame(writer: ByteWriter, checksum: Checksum = crc32): Uint8Array {
  return writeChecksum(writer.view(), checksum);
}

/** Fills in the checksum of a complete frame, and returns the frame. */
export function writeChecksum(frame: Uint8Array, checksum: Checksum): Uint8Array {
  const sum = checksum(frame.subarray(4));
  for (let i = 0; i < 4; i++) frame[i] = sum >>> 8 * i;
  return frame;
}

/** A frame whose header has been read. */
export interface Frame {
  /** The checksum that the header states. */
  readonly sum: number;
  readonly kind: number;
  readonly version: number;
  /** Positioned at the first byte after the header. */
  readonly body: ByteReader;
}

/** Checks the checksum and reads the header. */
export function openFrame(bytes: Uint8Array, checksum: Checksum = crc32): Frame {
  const frame = readHeader(bytes);
  verifyChecksum(bytes, frame.sum, checksum);
  return frame;
}

/** Reads the header without checking the checksum. */
export function readHeader(bytes: Uint8Array): Frame {
  const body = new ByteReader(bytes);
  return { sum: body.uint32(), kind: body.byte(), version: body.byte(), body };
}

/** Throws unless the frame's checksum is `sum`. */
export function verifyChecksum(bytes: Uint8Array, sum: number, checksum: Checksum): void {
  if (checksum(bytes.subarray(4)) !== sum) {
    throw new MalformedBytesError("Cannot read the frame: its checksum does not match");
  }
}

/** Throws if any bytes are left unread. */
export function expectEnd(reader: ByteReader): void {
  if (reader.remaining !== 0) {
    throw new MalformedBytesError(`Cannot read the frame: ${reader.remaining} trailing bytes`);
  }
}

/**
 * Reads a count of items of at least `bytesMin` bytes each, which must fit in the remaining bytes.
 */
export function readCount(reader: ByteReader, bytesMin: number, countMax: number): number {
  const count = reader.varint();
  if (count > countMax || count * bytesMin > reader.remaining) {
    throw new MalformedBytesError(
      `Cannot read ${count} items: too many for the bytes or the limit`,
    );
  }
  return count;
}

/** Reads a flags byte in which only the bits of `mask` may be set. */
export function readFlags(reader: ByteReader, mask: number): number {
  const flags = reader.byte();
  if ((flags & ~mask) !== 0) throw new MalformedBytesError(`Cannot read the flags ${flags}`);
  return flags;
}
