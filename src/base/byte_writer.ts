import { assert } from "./assert.ts";

/** A buffer that has grown past this is shrunk on reset. */
const KEPT_BYTES_MAX = 4 * 1_048_576;

/** How many bytes the varint of a length takes. */
function varintWidth(length: number): number {
  return (38 - Math.clz32(length | 1)) / 7 | 0;
}

/** Thrown when a write would exceed a writer's `bytesMax`. */
export class FullWriterError extends Error {
  override name = "FullWriterError";
}

/**
 * A growable buffer for integers and byte strings, in protobuf's encodings where they exist. A
 * writer can be reused for many messages through `reset()`.
 */
export class ByteWriter {
  #buffer: Uint8Array;
  #view: DataView;
  /** How many bytes have been written since the last reset. */
  length = 0;
  /**
   * The size limit, for callers that try to encode something of unknown size. It is checked only
   * when the buffer grows.
   */
  bytesMax: number;

  /** @param capacityBytes The initial capacity; it doubles as needed. */
  constructor(capacityBytes = 256, bytesMax = Infinity) {
    this.bytesMax = bytesMax;
    this.#buffer = new Uint8Array(capacityBytes);
    this.#view = new DataView(this.#buffer.buffer);
  }

  /**
   * Reserves `byteCount` more bytes.
   * @throws {FullWriterError} if growing would exceed `bytesMax`
   */
  reserve(byteCount: number): void {
    const needed = this.length + byteCount;
    if (needed <= this.#buffer.length) return;
    if (needed > this.bytesMax) throw new FullWriterError();
    let capacity = this.#buffer.length * 2;
    while (capacity < needed) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.#buffer.subarray(0, this.length));
    this.#buffer = grown;
    this.#view = new DataView(grown.buffer);
  }

  /** The buffer, for hot paths that call `reserve` and then write directly. */
  get target(): DataView {
    return this.#view;
  }

  /** Discards the contents, and keeps the buffer unless it is very large. */
  reset(): void {
    this.length = 0;
    if (this.#buffer.length <= KEPT_BYTES_MAX) return;
    this.#buffer = new Uint8Array(KEPT_BYTES_MAX);
    this.#view = new DataView(this.#buffer.buffer);
  }

  /** One byte. */
  byte(value: number): void {
    this.reserve(1);
    this.#buffer[this.length++] = value;
  }

  /** Four bytes, little-endian. */
  uint32(value: number): void {
    this.reserve(4);
    this.#view.setUint32(this.length, value, true);
    this.length += 4;
  }

  /** A 64-bit ID as eight bytes, little-endian. */
  uint64(value: bigint): void {
    this.reserve(8);
    this.#view.setBigUint64(this.length, value, true);
    this.length += 8;
  }

  /** A varint of a non-negative safe integer. */
  varint(value: number): void {
    // The message omits the value, because formatting it would cost more than the write.
    assert(
      value >= 0 && value <= Number.MAX_SAFE_INTEGER,
      "A varint must be a non-negative safe integer",
    );
    if (value < 0x80) this.byte(value);
    else this.#varint(value >>> 0, value < 2 ** 32 ? 0 : Math.floor(value / 2 ** 32));
  }

  /** A varint of any 64-bit integer; a negative one takes ten bytes, as in protobuf's int64. */
  varint64(value: bigint): void {
    // Two halves as numbers: shifting a bigint seven times allocates each time.
    this.#varint(Number(BigInt.asUintN(32, value)), Number(BigInt.asUintN(32, value >> 32n)));
  }

  #varint(low: number, high: number): void {
    this.reserve(10);
    const buffer = this.#buffer;
    let at = this.length;
    while (high > 0) {
      buffer[at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    while (low > 0x7f) {
      buffer[at++] = (low & 0x7f) | 0x80;
      low >>>= 7;
    }
    buffer[at++] = low;
    this.length = at;
  }

  /** Bytes without a length. */
  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.#buffer.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** A varint of the length, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /**
   * Starts a length-prefixed part whose length is not known yet.
   * @param bytesMin A lower bound on its length. The closer it is, the less often the part has to
   * be moved.
   * @returns The part's start, for {@linkcode endPart}.
   */
  beginPart(bytesMin = 0): number {
    const width = varintWidth(bytesMin);
    this.reserve(width);
    this.length += width;
    return this.length;
  }

  /**
   * Ends the part that starts at `start`, begun with the same `bytesMin`, and writes its length.
   */
  endPart(start: number, bytesMin = 0): void {
    const { length } = this;
    const size = length - start;
    assert(size >= bytesMin, "A part is shorter than the minimum given to beginPart()");
    if (size < 0x80) {
      this.#buffer[start - 1] = size;
      return;
    }
    const begun = varintWidth(bytesMin);
    const shift = varintWidth(size) - begun;
    if (shift > 0) {
      this.reserve(shift);
      this.#buffer.copyWithin(start + shift, start, length);
    }
    this.length = start - begun;
    this.varint(size);
    this.length = length + shift;
  }

  /** The contents, as a view that the next write or reset may change. */
  view(): Uint8Array {
    return this.#buffer.subarray(0, this.length);
  }

  /** A copy of the contents. */
  copy(): Uint8Array {
    return this.#buffer.slice(0, this.length);
  }
}
