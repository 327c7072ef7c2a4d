import type { StorageCorruptedError } from "../errors.ts";
import { corruptionError, mismatchError } from "../frame_log/object_record.ts";
import {
  ALIGNMENT_BYTES,
  type ChainPoint,
  type Checksum,
  follows,
  type Frame,
  FRAME_HEADER_BYTES,
  frameBytes,
  readFrame,
  readFrameHeader,
} from "../frame_log/frame.ts";
import { decodeFileHeader, FILE_HEADER_BYTES } from "./file_header.ts";

/** The contents of one log file. */
export interface ScannedFile {
  /** The chain point that the file's first frame follows. */
  readonly begin: ChainPoint;
  readonly frames: readonly Frame[];
  /** The offset of the next frame. */
  readonly end: number;
  /** The end of a torn write or of corrupted bytes; equal to `end` if there are none. */
  readonly tornEnd: number;
  readonly corruption: StorageCorruptedError | null;
}

/**
 * Parses one log file. Only the last file may end in a torn write, because a file is started only
 * after the previous one is durable.
 */
export function scanLogFile(
  bytes: Uint8Array,
  isLast: boolean,
  place: string,
  crc32: Checksum,
): ScannedFile {
  const begin = decodeFileHeader("log", bytes, place);
  const frames: Frame[] = [];
  let point = begin;
  let offset = FILE_HEADER_BYTES;
  for (;;) {
    const frame = readFrame(bytes, offset, crc32);
    if (frame === null || !follows(frame, point)) break;
    frames.push(frame);
    offset += frameBytes(frame.payload.length);
    point = frame;
  }
  const contentEnd = endOfContent(bytes, offset);
  const tail = classifyTail(bytes, offset, contentEnd, point);
  const isCorrupted = tail === "corrupted" || (tail === "torn" && !isLast);
  const what = `${place} at offset ${offset}: record ${point.sequence + 1} is not intact`;
  // Copy the payloads if views would keep a mostly empty file in memory.
  const kept = offset < bytes.length / 2 ? frames.map(withOwnPayload) : frames;
  // A reader that overtakes the writer sees zeros where a frame is written a moment later.
  const hasHole = hasZeroSector(bytes, offset, contentEnd);
  const corruption = isCorrupted ? (hasHole ? mismatchError : corruptionError)(what) : null;
  return { begin, frames: kept, end: offset, tornEnd: contentEnd, corruption };
}

/** Yields every intact frame of a log file, skipping whatever lies between them. */
export function* intactFrames(bytes: Uint8Array, crc32: Checksum): Generator<Frame> {
  const contentEnd = endOfContent(bytes, FILE_HEADER_BYTES);
  for (let offset = FILE_HEADER_BYTES; offset < contentEnd;) {
    const header = readFrameHeader(bytes, offset);
    const frame = header && readFrame(bytes, offset, crc32);
    if (frame !== null) yield frame;
    // A corrupted payload is skipped whole, because a stored value may itself look like a frame.
    offset += header === null ? ALIGNMENT_BYTES : frameBytes(header.payloadBytes);
  }
}

function withOwnPayload(frame: Frame): Frame {
  return { ...frame, payload: frame.payload.slice() };
}

/*
 * If the log does not end in an intact frame, either a crash tore the last write or a complete
 * frame was corrupted. A torn write was never acknowledged and is discarded, so corruption must not
 * be mistaken for one. They differ as follows:
 *
 * - Frames are written one at a time into zeros or at the file's end, each after the previous one
 *   is durable. So a torn write is the last thing in the log, and part of it is still zero or
 *   missing.
 * - A disk writes 512-byte sectors whole, in any order. So either the frame's nonzero end mark is
 *   missing (see frame.ts), or all of its bytes in some sector are.
 *
 * An invalid frame with no such zeros is corrupted, as is one followed by a later frame. One case
 * is ambiguous: a corrupted last frame whose payload has a sector of zeros. As in etcd it counts as
 * torn, unless the watermark shows that it was acknowledged.
 */

const SECTOR_BYTES = 512;

/** What follows the last intact frame: only zeros, a torn write, or corruption. */
type TailKind = "clean" | "torn" | "corrupted";

/** The offset after the last nonzero byte, and at least `from`. */
function endOfContent(bytes: Uint8Array, from: number): number {
  let end = Math.max(from, bytes.length);
  if (bytes.byteOffset % 4 === 0) {
    const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length >>> 2);
    while (end % 4 !== 0 && end > from && bytes[end - 1] === 0) end--;
    // Four words per step, because most of the last log file is zeros.
    for (let at = end >>> 2; end % 4 === 0 && end - 16 >= from; end -= 16, at -= 4) {
      if ((words[at - 1] | words[at - 2] | words[at - 3] | words[at - 4]) !== 0) break;
    }
  }
  while (end > from && bytes[end - 1] === 0) end--;
  return end;
}

/**
 * Classifies the bytes from `offset` to `contentEnd`, where the frame after `point` should be but
 * is not intact.
 */
function classifyTail(
  bytes: Uint8Array,
  offset: number,
  contentEnd: number,
  point: ChainPoint,
): TailKind {
  if (contentEnd === offset) return "clean";
  const header = readFrameHeader(bytes, offset);
  const expected = point.sequence + 1;
  if (header === null) {
    const headerEnd = offset + FRAME_HEADER_BYTES;
    const isPartial = contentEnd <= headerEnd || hasZeroSector(bytes, offset, headerEnd);
    return isPartial && !hasLaterFrame(bytes, offset + ALIGNMENT_BYTES, contentEnd, expected)
      ? "torn"
      : "corrupted";
  }
  if (header.sequence !== expected || header.previous !== point.checksum) return "corrupted";
  const endMark = offset + FRAME_HEADER_BYTES + header.payloadBytes;
  const frameEnd = offset + frameBytes(header.payloadBytes);
  const isPartial = contentEnd <= endMark || hasZeroSector(bytes, offset, endMark + 1);
  return isPartial && !hasLaterFrame(bytes, frameEnd, contentEnd, expected) ? "torn" : "corrupted";
}

/** Whether the part of `bytes[start, end)` in any one sector is all zeros. */
function hasZeroSector(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end;) {
    const sectorEnd = Math.min(end, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    let i = at;
    while (i < sectorEnd && bytes[i] === 0) i++;
    if (i === sectorEnd) return true;
    at = sectorEnd;
  }
  return false;
}

/** Whether a frame with a sequence above `expected` starts in `bytes[start, end)`. */
function hasLaterFrame(bytes: Uint8Array, start: number, end: number, expected: number): boolean {
  for (let at = start; at < end; at += ALIGNMENT_BYTES) {
    const header = readFrameHeader(bytes, at);
    if (header !== null && header.sequence > expected) return true;
  }
  return false;
}
