/** Thrown when untrusted bytes are not in the expected format. */
export class MalformedBytesError extends Error {
  override name = "MalformedBytesError";
}

/**
 * Reads what {@linkcode ByteWriter} wrote. It is safe on untrusted input: truncated or out-of-range
 * data throws {@linkcode MalformedBytesError}.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** Where the next read starts. */
  offset: number;
  /** Where reading ends, exclusive. */
  readonly end: number;

  constructor(bytes: Uint8Array, offset = 0, end: number = bytes.length) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.offset = offset;
    this.end = end;
  }

  /** How many bytes are left. */
  get remaining(): number {
    return this.end - this.offset;
  }

  #take(byteCount: number): number {
    const start = this.offset;
    if (byteCount > this.end - start) {
      throw new MalformedBytesError(
        `Cannot read ${byteCount} bytes at ${start}: only ${this.end - start} are left`,
      );
    }
    this.offset = start + byteCount;
    return start;
  }

  /** One byte. */
  byte(): number {
    return this.#bytes[this.#take(1)];
  }

  /** Four bytes, little-endian. */
  uint32(): number {
    return this.#view.getUint32(this.#take(4), true);
  }

  /** Eight bytes, little-endian. */
  uint64(): bigint {
    return this.#view.getBigUint64(this.#take(8), true);
  }

  /** A varint that must be a non-negative safe integer. */
  varint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 8; i++) {
      const byte = this.#bytes[this.#take(1)];
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      scale *= 128;
    }
    throw new MalformedBytesError(`Cannot read a varint at ${this.offset}: it is over 2^53`);
  }

  /** `byteCount` bytes, as a view into the input. */
  raw(byteCount: number): Uint8Array {
    const start = this.#take(byteCount);
    return this.#bytes.subarray(start, start + byteCount);
  }

  /** A varint length and that many bytes, as a view into the input. */
  bytes(): Uint8Array {
    return this.raw(this.varint());
  }

  /** Skips `byteCount` bytes. */
  skip(byteCount: number): void {
    this.#take(byteCount);
  }
}
