import { MalformedBytesError } from "../base/byte_reader.ts";
import { decodeUtf8 } from "../base/utf8.ts";
import * as WireType from "./wire_type.ts";

/**
 * The nesting limit. Each level of a nested transaction takes two (the transaction and its
 * operation), so this fits 128 levels, the default operation limit, plus the innermost response's
 * key-value pairs.
 */
export const MESSAGE_DEPTH_MAX = 260;

/**
 * A scratch buffer that joins the 32-bit halves of an ID. Bigint arithmetic would allocate more.
 */
const ID_BITS = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8));

/**
 * Reads protobuf's wire format. One reader serves a message and all its nested messages, through
 * `enter` and `leave`. It is safe on untrusted input: truncated or out-of-range data throws
 * {@linkcode MalformedBytesError}.
 */
export class WireReader {
  readonly #bytes: Uint8Array;
  #offset = 0;
  #end: number;
  #depth = 0;
  readonly #partsMax: number;
  #partCount = 0;
  /** Whether an unknown field was skipped. */
  hasSkipped = false;
  /** The halves of the varint read last, both unsigned. */
  #low = 0;
  #high = 0;

  /** @param partsMax The limit on nested messages and strings. Default: none. */
  constructor(bytes: Uint8Array, partsMax = Infinity) {
    this.#bytes = bytes;
    this.#end = bytes.length;
    this.#partsMax = partsMax;
  }

  /** Whether the message that is being read has bytes left. */
  get hasMore(): boolean {
    return this.#offset < this.#end;
  }

  /** Creates an error with the current offset. */
  malformed(what: string): MalformedBytesError {
    return new MalformedBytesError(`Cannot read a message up to byte ${this.#offset}: ${what}`);
  }

  /** A field's number and wire type, as `number << 3 | wireType`. */
  tag(): number {
    this.#varint();
    if (this.#high !== 0 || this.#low < 8) throw this.malformed("invalid field tag");
    return this.#low;
  }

  /** An int64 that must be a safe integer. */
  int64(): number {
    this.#varint();
    return this.#safe(this.#high | 0);
  }

  /** An int64 as the nearest safe integer, for numbers that are only compared with others. */
  int64Clamped(): number {
    this.#varint();
    const value = (this.#high | 0) * 2 ** 32 + this.#low;
    return Number.isSafeInteger(value) ? value : Math.sign(value) * Number.MAX_SAFE_INTEGER;
  }

  /** A uint64 that must be a safe integer. */
  uint64(): number {
    this.#varint();
    return this.#safe(this.#high);
  }

  #safe(high: number): number {
    const value = high * 2 ** 32 + this.#low;
    if (Number.isSafeInteger(value)) return value;
    throw this.malformed("an integer is too large");
  }

  /** An int64 ID. */
  int64Id(): bigint {
    return this.#idBits().getBigInt64(0);
  }

  /** A uint64 ID. */
  uint64Id(): bigint {
    return this.#idBits().getBigUint64(0);
  }

  #idBits(): DataView {
    this.#varint();
    ID_BITS.setUint32(0, this.#high);
    ID_BITS.setUint32(4, this.#low);
    return ID_BITS;
  }

  /** The low 32 bits of a varint, unsigned. */
  uint32(): number {
    this.#varint();
    return this.#low;
  }

  /** The low 32 bits of a varint, signed: the number of an enum's value. */
  enum(): number {
    return this.uint32() | 0;
  }

  /** Whether a varint is not zero. */
  bool(): boolean {
    return (this.uint32() | this.#high) !== 0;
  }

  /** Length-prefixed bytes, as a view into the input. */
  bytes(): Uint8Array {
    const length = this.#length();
    const start = this.#offset;
    this.#offset = start + length;
    return this.#bytes.subarray(start, this.#offset);
  }

  /** One byte. */
  byte(): number {
    this.#step(1);
    return this.#bytes[this.#offset - 1];
  }

  /** A fixed number of bytes. */
  fixed(byteCount: number): DataView {
    const start = this.#offset;
    this.#step(byteCount);
    return new DataView(this.#bytes.buffer, this.#bytes.byteOffset + start, byteCount);
  }

  /** A length-prefixed UTF-8 string. */
  string(): string {
    this.#countPart();
    return decodeUtf8(this.bytes());
  }

  /**
   * Narrows the reader to the message (or the packed numbers) that starts here with its length.
   * @returns What {@linkcode leave} needs to widen the reader again.
   */
  enter(): number {
    this.#countPart();
    const length = this.#length();
    const outerEnd = this.#end;
    this.#deeper();
    this.#end = this.#offset + length;
    return outerEnd;
  }

  #countPart(): void {
    if (++this.#partCount > this.#partsMax) {
      throw this.malformed(`it exceeds the limit of ${this.#partsMax} nested messages and strings`);
    }
  }

  #deeper(): void {
    if (++this.#depth > MESSAGE_DEPTH_MAX) {
      throw this.malformed(`it exceeds the nesting limit of ${MESSAGE_DEPTH_MAX} levels`);
    }
  }

  /** Widens the reader to the message around the one that `enter` narrowed it to. */
  leave(outerEnd: number): void {
    this.#depth--;
    this.#end = outerEnd;
  }

  /** Skips the value of the unknown field whose tag was just read. */
  skip(tag: number): void {
    this.hasSkipped = true;
    switch (tag & 7) {
      case WireType.VARINT:
        return this.#varint();
      case WireType.FIXED64:
        return this.#step(8);
      case WireType.LENGTH:
        return this.#step(this.#length());
      case WireType.START:
        // Groups are obsolete, but a parser has to get past them.
        this.#deeper();
        for (let inner = this.tag(); inner !== tag + 1; inner = this.tag()) this.skip(inner);
        this.#depth--;
        return;
      case WireType.FIXED32:
        return this.#step(4);
      default:
        throw this.malformed("invalid field tag");
    }
  }

  #step(byteCount: number): void {
    if (byteCount > this.#end - this.#offset) throw this.malformed("unexpected end of input");
    this.#offset += byteCount;
  }

  #length(): number {
    this.#varint();
    if (this.#high !== 0 || this.#low > this.#end - this.#offset) {
      throw this.malformed("unexpected end of input");
    }
    return this.#low;
  }

  /** Reads up to ten bytes, seven bits each with the lowest first, into the two halves. */
  #varint(): void {
    const bytes = this.#bytes;
    let at = this.#offset;
    let low = bytes[at];
    let high = 0;
    // Most have one byte.
    if (low < 0x80 && at < this.#end) {
      this.#offset++;
      this.#low = low;
      this.#high = 0;
      return;
    }
    low = 0;
    for (let shift = 0; at < this.#end; shift += 7) {
      const byte = bytes[at++];
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      // The fifth byte belongs to both halves.
      if (shift >= 28) high |= shift === 28 ? bits >> 4 : bits << (shift - 32);
      // The tenth byte holds only one bit.
      if (shift === 63 && byte > 1) throw this.malformed("an integer is too large");
      if (byte > 0x7f) continue;
      this.#offset = at;
      this.#low = low >>> 0;
      this.#high = high >>> 0;
      return;
    }
    throw this.malformed("unexpected end of input");
  }
}
