/**
 * Base64. Why not `Uint8Array.toBase64`: the oldest supported workerd lacks it. The library calls
 * it where it exists.
 */
// deno-lint-ignore no-import-prefix -- the client must load without an import map
import { fromUint8Array, toUint8Array } from "npm:js-base64@3.9.13";

/** `bytes` in the standard alphabet with padding. */
export function encodeBase64(bytes: Uint8Array): string {
  return fromUint8Array(bytes);
}

/** `bytes` in the URL-safe alphabet without padding. */
export function encodeBase64Url(bytes: Uint8Array): string {
  return fromUint8Array(bytes, true);
}

/**
 * Decodes base64, or returns undefined if `text` is invalid. Like Go's decoder, it accepts the
 * standard or the URL-safe alphabet (not mixed), omitted padding, and any trailing bits.
 *
 * Safety: the state machine calls this, so every release must accept the same texts.
 */
export function decodeBase64(text: string): Uint8Array | undefined {
  // The library skips all white space, but Go skips only line breaks.
  if (/[\t\f ]/.test(text)) return undefined;
  try {
    return toUint8Array(text);
  } catch {
    return undefined;
  }
}
