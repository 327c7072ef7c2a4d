/**
 * Lets the bytes of a result convert to their text. A plain array gives `"53"` for the text `5`.
 */
import { equalBytes } from "../../base/bytes.ts";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.ts";
import { toText } from "../data.ts";

/** Whether bytes are valid UTF-8. `text` is what they decode to. */
export function isUtf8(bytes: Uint8Array, text: string): boolean {
  return !text.includes("\uFFFD") || equalBytes(encodeUtf8(decodeUtf8(bytes)), bytes);
}

/**
 * Other bytes than UTF-8 give what a plain array gives. Why: some libraries compare values by this
 * method, and decoding would make different values equal.
 *
 * @throws {TypeError} for an encoding that a `Buffer` would apply, such as `base64`
 */
function toString(this: Uint8Array, encoding = "utf8"): string {
  if (!/^utf-?8$/i.test(encoding)) {
    throw new TypeError("Cannot apply an encoding in toString: use Buffer.from(bytes).toString(…)");
  }
  const text = toText(this);
  return isUtf8(this, text) ? text : this.join();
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
