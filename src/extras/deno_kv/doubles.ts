/** A number as the eight bytes of IEEE 754, least significant first. */

/** Shared, because a view on a new buffer costs more than encoding a usual key. */
const BYTES = new Uint8Array(8);
const VIEW = new DataView(BYTES.buffer);

/** Returns the bytes of a number. They are valid until the next call in this file. */
export function bytesOfDouble(value: number): Uint8Array {
  VIEW.setFloat64(0, value, true);
  return BYTES;
}

/** Returns the number that eight bytes hold. */
export function doubleOf(bytes: Uint8Array): number {
  BYTES.set(bytes);
  return VIEW.getFloat64(0, true);
}
