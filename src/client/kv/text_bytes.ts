/**
 * Lets the bytes of a result convert to their text. A plain array gives `"53"` for the text `5`.
 */
import { toText } from "../data.ts";

/** @throws {TypeError} for an encoding that a `Buffer` would apply, such as `base64` */
function toString(this: Uint8Array, encoding = "utf8"): string {
  if (/^utf-?8$/i.test(encoding)) return toText(this);
  throw new TypeError("Cannot apply an encoding in toString: use Buffer.from(bytes).toString(…)");
}

const TO_STRING: PropertyDescriptor = { value: toString, writable: true, configurable: true };

/**
 * Adds `toString` to an array, and returns that array.
 *
 * Why not a subclass: a strict deep comparison would find it unequal to a plain array.
 */
export function withText(bytes: Uint8Array): Uint8Array {
  Reflect.defineProperty(bytes, "toString", TO_STRING);
  return bytes;
}
