const ARENA_BYTES = 8_192;

let arena = new Uint8Array(0);
let usedBytes = 0;

/**
 * Like `latin1Bytes`, for short-lived keys. They share a buffer, of which no part is used twice.
 *
 * Why: Deno allocates every buffer outside the heap, and a job needs some twenty keys.
 */
export function keyBytes(text: string): Uint8Array {
  if (usedBytes + text.length > arena.length) {
    arena = new Uint8Array(Math.max(ARENA_BYTES, text.length));
    usedBytes = 0;
  }
  const start = usedBytes;
  for (let at = 0; at < text.length; at++) arena[usedBytes++] = text.charCodeAt(at);
  return arena.subarray(start, usedBytes);
}
