/** Base64, for bytes in JSON. Uses the engine's native conversion where available. */
import { latin1 } from "../base/bytes.ts";

// Every runtime has it, although ECMAScript does not define it.
declare function btoa(text: string): string;

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const URL_SAFE = /[-_]/;
const NOT_PADDED_WELL = /=(?!=?$)/;

/** The value of each character of both alphabets by its code, or 255 if it is invalid. */
const SIX_BITS: Uint8Array = /* @__PURE__ */ (() => {
  const bits = new Uint8Array(128).fill(255);
  for (let i = 0; i < 64; i++) bits[LETTERS.charCodeAt(i)] = i;
  bits[0x2d] = 62; // -
  bits[0x5f] = 63; // _
  return bits;
})();

/** The engine's conversions, which older engines lack. */
interface NativeBase64 {
  toBase64?: () => string;
  fromBase64?: typeof Uint8Array.fromBase64;
}
const hasToBase64: boolean =
  /* @__PURE__ */ (() => (Uint8Array.prototype as NativeBase64).toBase64 !== undefined)();
const hasFromBase64: boolean =
  /* @__PURE__ */ (() => (Uint8Array as NativeBase64).fromBase64 !== undefined)();

/** `bytes` in the standard alphabet with padding. */
export function encodeBase64(bytes: Uint8Array): string {
  return hasToBase64 ? bytes.toBase64() : encodeBase64Portably(bytes);
}

/**
 * Decodes base64, or returns undefined if `text` is invalid. Like Go's decoder, it accepts the
 * standard or the URL-safe alphabet (not mixed), omitted padding, and any trailing bits.
 */
export function decodeBase64(text: string): Uint8Array | undefined {
  // Engines skip all whitespace, but Go skips only line breaks.
  if (!hasFromBase64 || /\s/.test(text)) {
    return decodeBase64Portably(text.replaceAll(/[\r\n]/g, ""));
  }
  try {
    return Uint8Array.fromBase64(text, {
      alphabet: URL_SAFE.test(text) ? "base64url" : "base64",
      lastChunkHandling: "loose",
    });
  } catch {
    return undefined;
  }
}

/** The fallback of {@linkcode encodeBase64}. */
export function encodeBase64Portably(bytes: Uint8Array): string {
  return btoa(latin1(bytes));
}

/** The fallback of {@linkcode decodeBase64}. */
export function decodeBase64Portably(text: string): Uint8Array | undefined {
  const isUrlSafe = URL_SAFE.test(text);
  if (NOT_PADDED_WELL.test(text) || isUrlSafe && /[+/]/.test(text)) return undefined;
  const letters = text.endsWith("==")
    ? text.length - 2
    : text.length - (text.endsWith("=") ? 1 : 0);
  if (letters % 4 === 1 || letters !== text.length && text.length % 4 !== 0) return undefined;
  const bytes = new Uint8Array(Math.floor(letters * 3 / 4));
  let at = 0;
  let bits = 0;
  for (let i = 0; i < letters; i++) {
    const code = text.charCodeAt(i);
    const six = code < 128 ? SIX_BITS[code] : 255;
    if (six === 255) return undefined;
    bits = bits << 6 | six;
    if ((i & 3) !== 0) bytes[at++] = bits >> (6 - 2 * (i & 3));
  }
  return bytes;
}
