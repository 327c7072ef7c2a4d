/** Base64, for bytes in JSON. Uses the engine's native conversion where available. */
import { latin1, latin1Bytes } from "../base/bytes.ts";

// Every runtime has them, although ECMAScript does not define them.
declare function atob(text: string): string;
declare function btoa(text: string): string;

const URL_SAFE = /[-_]/;

/** The engine's conversions, which older browsers lack. */
interface NativeBase64 {
  toBase64?: () => string;
  fromBase64?: (text: string) => Uint8Array;
}

/** `bytes` in the standard alphabet with padding. */
export function encodeBase64(bytes: Uint8Array): string {
  return (bytes as NativeBase64).toBase64?.() ?? btoa(latin1(bytes));
}

/**
 * Decodes base64, or returns undefined if `text` is invalid. Like Go's decoder, it accepts the
 * standard or the URL-safe alphabet (not mixed), omitted padding, and any trailing bits.
 */
export function decodeBase64(text: string): Uint8Array | undefined {
  const isUrlSafe = URL_SAFE.test(text);
  // Engines skip all white space, but Go skips only line breaks.
  if (/[\t\f ]/.test(text) || isUrlSafe && /[+/]/.test(text)) return undefined;
  const standard = isUrlSafe ? text.replaceAll("-", "+").replaceAll("_", "/") : text;
  try {
    return (Uint8Array as NativeBase64).fromBase64?.(standard) ?? latin1Bytes(atob(standard));
  } catch {
    return undefined;
  }
}
