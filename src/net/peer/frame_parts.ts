/** A large frame travels in parts, so that urgent messages can be sent between them. */
import { type ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { concatBytes } from "../../base/bytes.ts";
import { PEER_MESSAGE_BYTES_MAX } from "../../base/limits.ts";
import {
  beginFrame,
  type Checksum,
  endFrame,
  type Frame,
  FRAME_HEADER_BYTES,
  FrameKind,
  readFlags,
  readHeader,
  verifyChecksum,
  writeChecksum,
} from "./frame.ts";

/** The flag of every part but the last. */
const MORE = 1;
/** A frame's header, and the flags. */
const PART_HEADER_BYTES = FRAME_HEADER_BYTES + 1;
/**
 * Maximum parts per frame, because tiny parts take far more memory than their bytes. The largest
 * frame has about 550.
 */
export const PARTS_MAX = 65_536;

/** Splits one frame into parts. */
export class FrameSplitter {
  readonly #frame: Uint8Array;
  readonly #partBytes: number;
  readonly #checksum: Checksum;
  #sentBytes = 0;

  /**
   * @param frame Belongs to the splitter, which overwrites it, until the last part is sent.
   * @param partBytes The size of a part, which bounds how long a heartbeat waits.
   */
  constructor(frame: Uint8Array, partBytes: number, checksum: Checksum) {
    this.#frame = frame;
    this.#partBytes = partBytes;
    this.#checksum = checksum;
  }

  /** Whether the last part has been taken. */
  get isDone(): boolean {
    return this.#sentBytes === this.#frame.length;
  }

  /**
   * Returns the next part as a frame, which is valid until the next call or use of the writer. Its
   * header replaces the end of the previous part, so only the first part is copied.
   */
  next(writer: ByteWriter): Uint8Array {
    const start = this.#sentBytes;
    const end = this.#sentBytes = Math.min(start + this.#partBytes, this.#frame.length);
    beginFrame(writer, FrameKind.Part);
    writer.byte(this.isDone ? 0 : MORE);
    if (start < PART_HEADER_BYTES) {
      writer.raw(this.#frame.subarray(start, end));
      return endFrame(writer, this.#checksum);
    }
    const part = this.#frame.subarray(start - PART_HEADER_BYTES, end);
    part.set(writer.view());
    return writeChecksum(part, this.#checksum);
  }
}

/** Reassembles the large frames of one connection, with one copy of each byte. */
export class FrameJoiner {
  readonly #parts: Uint8Array[] = [];
  #byteLength = 0;

  /**
   * Takes the body of a part, and keeps a view of it.
   * @returns The frame that it completes, still unverified, or null if more parts follow.
   * @throws {MalformedBytesError} if the flags are unknown, or the frame becomes too large
   */
  take(body: ByteReader): Uint8Array | null {
    const flags = readFlags(body, MORE);
    this.#byteLength += body.remaining;
    const count = this.#parts.push(body.raw(body.remaining));
    if (this.#byteLength > PEER_MESSAGE_BYTES_MAX || count > PARTS_MAX) {
      throw new MalformedBytesError(
        `Cannot read a frame of ${this.#byteLength} bytes in ${count} parts: the limits are ` +
          `${PEER_MESSAGE_BYTES_MAX} and ${PARTS_MAX}`,
      );
    }
    if (flags === MORE) return null;
    this.#byteLength = 0;
    return concatBytes(this.#parts.splice(0));
  }
}

/**
 * Like `openFrame`, but leaves a regular part unverified: a last one, or one of
 * `partBytes`. Any other part may be a last one whose flag is corrupted, and is verified at once.
 *
 * Safety: the caller verifies the reassembled frame, whose checksum covers the same bytes, and also
 * detects a missing part.
 */
export function openFrameOrPart(bytes: Uint8Array, partBytes: number, checksum: Checksum): Frame {
  const frame = readHeader(bytes);
  const isRegularPart = frame.kind === FrameKind.Part &&
    (bytes[FRAME_HEADER_BYTES] !== MORE || bytes.length === PART_HEADER_BYTES + partBytes);
  if (!isRegularPart) verifyChecksum(bytes, frame.sum, checksum);
  return frame;
}
