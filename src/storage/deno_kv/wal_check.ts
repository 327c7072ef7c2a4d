/**
 * Finds corruption in SQLite's write-ahead log. SQLite takes the first bad frame for the end of the
 * log, drops every later commit without an error, and then overwrites or deletes the file.
 *
 * Ref: https://www.sqlite.org/fileformat2.html, section 4.
 */
import type { StorageCorruptedError } from "../errors.ts";
import { corruptionError } from "../frame_log/object_record.ts";

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
/**
 * The magic number of a log whose checksums read words as little-endian; one more means big-endian.
 */
const MAGIC_LITTLE_ENDIAN = 0x377f_0682;

type Sums = readonly [number, number];

/**
 * Returns the error for a log that has commits after a bad frame. A torn final commit is not an
 * error.
 */
export async function findWalCorruption(path: string): Promise<StorageCorruptedError | null> {
  let file: Deno.FsFile;
  try {
    file = await Deno.open(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
  using _closing = file;
  const offset = corruptOffset(file);
  return offset === null ? null : corruptionError(`${path} at offset ${offset}: checksum mismatch`);
}

function corruptOffset(file: Deno.FsFile): number | null {
  const header = new DataView(new ArrayBuffer(HEADER_BYTES));
  // A header of zeros was never written.
  if (!fill(file, header) || header.getBigUint64(0) === 0n) return null;
  const isLittleEndian = header.getUint32(0) === MAGIC_LITTLE_ENDIAN;
  if (!equal(sum([0, 0], header, 0, 24, isLittleEndian), sumsAt(header, 24))) return 0;
  const salt = header.getBigUint64(16);
  const frame = new DataView(new ArrayBuffer(FRAME_HEADER_BYTES + header.getUint32(8)));
  let previous = sumsAt(header, 24);
  let firstBad: number | null = null;
  let laterCommits = 0;
  for (let offset = HEADER_BYTES; fill(file, frame); offset += frame.byteLength) {
    const stored = sumsAt(frame, 16);
    // Frames with another salt are left over from before the last checkpoint.
    const isValid = frame.getBigUint64(8) === salt &&
      equal(frameSums(previous, frame, isLittleEndian), stored);
    previous = stored;
    if (!isValid) firstBad ??= offset;
    // Why two: the first may end the torn commit itself, whose frames reach the disk in any order.
    else if (firstBad !== null && frame.getUint32(4) !== 0 && ++laterCommits === 2) return firstBad;
  }
  return null;
}

function frameSums(previous: Sums, frame: DataView, isLittleEndian: boolean): Sums {
  const afterHeader = sum(previous, frame, 0, 8, isLittleEndian);
  return sum(afterHeader, frame, FRAME_HEADER_BYTES, frame.byteLength, isLittleEndian);
}

function sum([a, b]: Sums, view: DataView, from: number, to: number, isLittle: boolean): Sums {
  for (let at = from; at < to; at += 8) {
    a = (a + view.getInt32(at, isLittle) + b) | 0;
    b = (b + view.getInt32(at + 4, isLittle) + a) | 0;
  }
  return [a, b];
}

function sumsAt(view: DataView, offset: number): Sums {
  return [view.getInt32(offset), view.getInt32(offset + 4)];
}

function equal(one: Sums, other: Sums): boolean {
  return one[0] === other[0] && one[1] === other[1];
}

/** Reads the next bytes into `view`. Returns false at the end of the file. */
function fill(file: Deno.FsFile, view: DataView): boolean {
  const bytes = new Uint8Array(view.buffer);
  for (let at = 0; at < bytes.length;) {
    const count = file.readSync(bytes.subarray(at));
    if (count === null) return false;
    at += count;
  }
  return true;
}
