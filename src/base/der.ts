/** The subset of ASN.1 DER that certificates and keys need. Ref: ITU-T X.690 §8, §10. */

import { concatBytes } from "./bytes.ts";

/** The tags of the types in use. */
export const Tag = {
  Boolean: 0x01,
  Integer: 0x02,
  BitString: 0x03,
  OctetString: 0x04,
  ObjectIdentifier: 0x06,
  Utf8String: 0x0c,
  NumericString: 0x12,
  PrintableString: 0x13,
  T61String: 0x14,
  Ia5String: 0x16,
  UtcTime: 0x17,
  GeneralizedTime: 0x18,
  BmpString: 0x1e,
  Sequence: 0x30,
  Set: 0x31,
} as const;

/** Encodes a value of up to 65,535 bytes. */
export function der(tag: number, ...contents: readonly Uint8Array[]): Uint8Array {
  const content = concatBytes(contents);
  const { length } = content;
  const header = length < 0x80
    ? [tag, length]
    : length < 0x100
    ? [tag, 0x81, length]
    : [tag, 0x82, length >> 8, length & 0xff];
  return concatBytes([new Uint8Array(header), content]);
}

/** A decoded value. */
export interface DerValue {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The tag, the length and the content. */
  readonly whole: Uint8Array;
}

/**
 * Splits bytes into consecutive values. Only the shortest encoding of a length is accepted, so that
 * a signed certificate has exactly one representation.
 *
 * @throws {RangeError} if the bytes are not DER
 */
export function readDer(bytes: Uint8Array): DerValue[] {
  const values: DerValue[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at];
    const short = bytes[at + 1];
    const lengthBytes = short < 0x80 ? 0 : short & 0x7f;
    let length = short < 0x80 ? short : 0;
    for (let i = 0; i < lengthBytes; i++) length = length * 256 + bytes[at + 2 + i];
    const start = at + 2 + lengthBytes;
    const end = start + length;
    const isShortest = short < 0x80 || length >= 0x80 && bytes[at + 2] !== 0;
    if (!isShortest || !(end <= bytes.length)) throw new RangeError("invalid DER length");
    values.push({ tag, content: bytes.subarray(start, end), whole: bytes.subarray(at, end) });
    at = end;
  }
  return values;
}

/**
 * The content of a value.
 * @throws {RangeError} if it is missing or has another tag
 */
export function contentOf(value: DerValue | undefined, tag: number): Uint8Array {
  if (value?.tag !== tag) throw new RangeError("unexpected DER structure");
  return value.content;
}

/**
 * The content of the only value in `bytes`.
 * @throws {RangeError} for anything else
 */
export function readOne(bytes: Uint8Array, tag: number): Uint8Array {
  const values = readDer(bytes);
  return contentOf(values.length === 1 ? values[0] : undefined, tag);
}
