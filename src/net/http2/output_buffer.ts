/** The initial capacity. */
const CAPACITY_BYTES = 4_096;
/** A buffer that has grown past this is released: thousands of idle connections must stay cheap. */
const KEPT_BYTES_MAX = 131_072;

/** Double-buffered output: while the socket writes one array, frames accumulate in the other. */
export class OutputBuffer {
  /** Where the next bytes go, at `length`. Hot paths write here directly, after `reserve`. */
  bytes: Uint8Array = new Uint8Array(CAPACITY_BYTES);
  /** The number of buffered bytes. */
  length = 0;
  /**
   * How many times the buffer has been emptied. A change invalidates all offsets into the buffer.
   */
  takeCount = 0;
  #spare: Uint8Array | null = null;

  /** Reserves `byteCount` more bytes. */
  reserve(byteCount: number): void {
    const needed = this.length + byteCount;
    if (needed <= this.bytes.length) return;
    let capacity = this.bytes.length * 2;
    while (capacity < needed) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
  }

  /** One byte. */
  byte(value: number): void {
    this.reserve(1);
    this.bytes[this.length++] = value;
  }

  /** Four bytes, big-endian. */
  uint32(value: number): void {
    this.reserve(4);
    const { bytes, length } = this;
    bytes[length] = value >>> 24;
    bytes[length + 1] = value >>> 16;
    bytes[length + 2] = value >>> 8;
    bytes[length + 3] = value;
    this.length = length + 4;
  }

  /** Bytes without a length. */
  raw(source: Uint8Array): void {
    this.reserve(source.length);
    this.bytes.set(source, this.length);
    this.length += source.length;
  }

  /** The low eight bits of each code unit. */
  latin1(text: string): void {
    const { length } = text;
    this.reserve(length);
    const { bytes } = this;
    const at = this.length;
    for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
    this.length = at + length;
  }

  /** Removes and returns the buffered bytes. The caller owns them until {@linkcode giveBack}. */
  take(): Uint8Array {
    const taken = this.bytes.subarray(0, this.length);
    this.bytes = this.#spare ?? new Uint8Array(CAPACITY_BYTES);
    this.#spare = null;
    this.length = 0;
    this.takeCount++;
    return taken;
  }

  /** Returns a taken array for reuse. */
  giveBack(taken: Uint8Array): void {
    if (taken.buffer.byteLength <= KEPT_BYTES_MAX) {
      this.#spare = new Uint8Array(taken.buffer as ArrayBuffer);
    }
  }
}
