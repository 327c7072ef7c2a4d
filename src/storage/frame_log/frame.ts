import { assert } from "../../base/assert.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { crc32 } from "../../base/crc32.ts";

/*
 * A frame is one checksummed record. All numbers are little-endian.
 *
 *   offset  bytes
 *        0      4  length of the payload, at least 1
 *        4      8  sequence: one more than the predecessor's; 0 for objects outside the frame log
 *       12      4  the checksum in the predecessor's header, so that frames form a chain
 *       16      4  CRC-32 of the payload
 *       20      4  CRC-32 of the bytes 0 to 19
 *       24      n  payload
 *     24+n      1  end mark, 0xa5
 *               -  zeros up to a multiple of 8
 *
 * The header has its own checksum, so that a frame's length is known even if its payload is
 * corrupted. The nonzero end mark and the alignment distinguish a torn write from later corruption
 * (see file_log/log_scan.ts).
 */

/** The size of a frame's header. */
export const FRAME_HEADER_BYTES = 24;
/** The maximum payload: far above any batch, and far below what a corrupted length could claim. */
const FRAME_PAYLOAD_BYTES_MAX = 256 * 1_048_576;

const EMPTY_HEADER = new Uint8Array(FRAME_HEADER_BYTES);
const END_MARK = 0xa5;
/** Every frame starts at a multiple of this. */
export const ALIGNMENT_BYTES = 8;
const TWO_32 = 0x1_0000_0000;

/**
 * Computes a CRC-32 with the IEEE polynomial. The medium supplies it, because a native one is many
 * times faster than JavaScript.
 */
export type Checksum = (bytes: Uint8Array) => number;

/** A frame header with a valid checksum. */
export interface FrameHeader {
  readonly payloadBytes: number;
  readonly sequence: number;
  /** The chain: the predecessor's {@linkcode FrameHeader.checksum}. */
  readonly previous: number;
  readonly payloadChecksum: number;
  /**
   * The header's checksum. It identifies the whole frame, because it covers the payload's checksum.
   */
  readonly checksum: number;
}

/** A verified record of the frame log. */
export interface Frame {
  /** One more than its predecessor's. */
  readonly sequence: number;
  /** The predecessor's checksum. */
  readonly previous: number;
  /** This frame's checksum. */
  readonly checksum: number;
  /** The encoded batch. */
  readonly payload: Uint8Array;
}

/** How many bytes a frame with a payload of this size takes. */
export function frameBytes(payloadBytes: number): number {
  const unpadded = FRAME_HEADER_BYTES + payloadBytes + 1;
  return Math.ceil(unpadded / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
}

/** Resets the writer and reserves the header. The caller then writes the payload. */
export function beginFrame(writer: ByteWriter): void {
  writer.reset();
  writer.raw(EMPTY_HEADER);
}

/**
 * Completes a frame after its payload is written. Returns its checksum, which the next frame chains
 * to.
 */
export function endFrame(
  writer: ByteWriter,
  sequence: number,
  previous: number,
  payloadCrc32: Checksum,
): number {
  const payloadBytes = writer.length - FRAME_HEADER_BYTES;
  assert(
    payloadBytes > 0 && payloadBytes <= FRAME_PAYLOAD_BYTES_MAX,
    `Cannot frame ${payloadBytes} bytes`,
  );
  const written = writer.view();
  const payloadChecksum = payloadCrc32(written.subarray(FRAME_HEADER_BYTES));
  writer.target.setUint32(0, payloadBytes, true);
  writer.target.setUint32(4, sequence % TWO_32, true);
  writer.target.setUint32(8, Math.floor(sequence / TWO_32), true);
  writer.target.setUint32(12, previous, true);
  writer.target.setUint32(16, payloadChecksum, true);
  const checksum = crc32(written, 0, 0, 20);
  writer.target.setUint32(20, checksum, true);
  writer.byte(END_MARK);
  while (writer.length % ALIGNMENT_BYTES !== 0) writer.byte(0);
  return checksum;
}

/** The header at `offset`, or null if it is invalid. */
export function readFrameHeader(bytes: Uint8Array, offset: number): FrameHeader | null {
  if (offset + FRAME_HEADER_BYTES > bytes.length) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset + offset, FRAME_HEADER_BYTES);
  const payloadBytes = view.getUint32(0, true);
  const checksum = view.getUint32(20, true);
  if (payloadBytes === 0 || payloadBytes > FRAME_PAYLOAD_BYTES_MAX) return null;
  if (crc32(bytes, 0, offset, offset + 20) !== checksum) return null;
  return {
    payloadBytes,
    sequence: view.getUint32(4, true) + view.getUint32(8, true) * TWO_32,
    previous: view.getUint32(12, true),
    payloadChecksum: view.getUint32(16, true),
    checksum,
  };
}

/** The frame at `offset`, or null if it is incomplete or corrupted. */
export function readFrame(
  bytes: Uint8Array,
  offset: number,
  payloadCrc32: Checksum,
): Frame | null {
  const header = readFrameHeader(bytes, offset);
  if (header === null) return null;
  const start = offset + FRAME_HEADER_BYTES;
  const end = start + header.payloadBytes;
  if (bytes[end] !== END_MARK) return null;
  const payload = bytes.subarray(start, end);
  if (payloadCrc32(payload) !== header.payloadChecksum) return null;
  const { sequence, previous, checksum } = header;
  return { sequence, previous, checksum, payload };
}

/** A position in the frame log: just after the frame with this sequence and checksum. */
export interface ChainPoint {
  readonly sequence: number;
  readonly checksum: number;
}

/** The position before a frame log's first frame. */
export const CHAIN_ORIGIN: ChainPoint = { sequence: 0, checksum: 0x6b76_6f72 };

/** Whether a frame with this header is the next one after `point`. */
export function follows(
  frame: { readonly sequence: number; readonly previous: number },
  point: ChainPoint,
): boolean {
  return frame.sequence === point.sequence + 1 && frame.previous === point.checksum;
}

/** Returns the last run of frames in which each follows the one before it. */
export async function lastRun(frames: AsyncIterable<Frame>): Promise<Frame[]> {
  let run: Frame[] = [];
  for await (const frame of frames) {
    if (run.length > 0 && !follows(frame, run[run.length - 1])) run = [];
    run.push(frame);
  }
  return run;
}

/** The position before a frame, for the oldest frame of a compacted frame log. */
export function pointBefore(
  frame: { readonly sequence: number; readonly previous: number },
): ChainPoint {
  return frame.sequence === 1
    ? CHAIN_ORIGIN
    : { sequence: frame.sequence - 1, checksum: frame.previous };
}
