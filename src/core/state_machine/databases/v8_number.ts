/**
 * Numbers and BigInts in V8's serialization format (`v8.serialize`, structured clone). All other
 * serialized values are stored opaquely; these are decoded for `sum`. Ref: V8's
 * src/objects/value-serializer.cc.
 */
import { ByteReader, MalformedBytesError } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import { viewOf } from "../../../base/bytes.ts";

const HEADER = 0xff;
/**
 * The format version written. Every supported runtime can read it, and later versions encode these
 * values identically.
 */
const VERSION = 15;
const INT32 = 0x49;
const UINT32 = 0x55;
const DOUBLE = 0x4e;
const BIGINT = 0x5a;
/** V8 inserts padding bytes for alignment. */
const PADDING = 0;
/** The canonical `NaN` that V8 writes. */
const NAN_BITS = 0x7ff8_0000_0000_0000n;
/** BigInts are stored as 64-bit words. */
const WORD_BYTES = 8;
const WORD_BITS = 64;
/** Longer BigInts can be stored but not summed: decoding takes quadratic time, on every member. */
const BIGINT_WORDS_MAX = 128;

/** Decodes a number or BigInt. Returns null for any other value or malformed bytes. */
export function readV8Number(bytes: Uint8Array): number | bigint | null {
  try {
    const reader = new ByteReader(bytes);
    if (reader.byte() !== HEADER) return null;
    reader.varint();
    let tag = reader.byte();
    while (tag === PADDING) tag = reader.byte();
    const value = readTagged(tag, reader);
    return reader.remaining === 0 ? value : null;
  } catch (error) {
    if (error instanceof MalformedBytesError) return null;
    throw error;
  }
}

function readTagged(tag: number, reader: ByteReader): number | bigint | null {
  switch (tag) {
    case INT32: {
      const zigzag = reader.varint();
      return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
    }
    case UINT32:
      return reader.varint();
    case DOUBLE:
      return viewOf(reader.raw(8)).getFloat64(0, true);
    case BIGINT: {
      const head = reader.varint();
      const words = Math.floor(head / 2) / WORD_BYTES;
      if (words > BIGINT_WORDS_MAX) return null;
      let magnitude = 0n;
      for (let word = 0; word < words; word++) {
        magnitude |= reader.uint64() << BigInt(word * WORD_BITS);
      }
      return head % 2 === 1 ? -magnitude : magnitude;
    }
    default:
      return null;
  }
}

/** Encodes a number or BigInt in V8's format. */
export function writeV8Number(value: number | bigint): Uint8Array {
  const writer = new ByteWriter(16);
  writer.byte(HEADER);
  writer.byte(VERSION);
  if (typeof value === "number") {
    const bytes = new Uint8Array(8);
    // Safety: the bit pattern of a computed NaN depends on the processor, and all members must
    // store the same bytes.
    if (Number.isNaN(value)) viewOf(bytes).setBigUint64(0, NAN_BITS, true);
    else viewOf(bytes).setFloat64(0, value, true);
    writer.byte(DOUBLE);
    writer.raw(bytes);
    return writer.copy();
  }
  const words: bigint[] = [];
  for (let left = value < 0n ? -value : value; left > 0n; left >>= BigInt(WORD_BITS)) {
    words.push(BigInt.asUintN(WORD_BITS, left));
  }
  writer.byte(BIGINT);
  writer.varint(2 * words.length * WORD_BYTES + (value < 0n ? 1 : 0));
  for (const word of words) writer.uint64(word);
  return writer.copy();
}
