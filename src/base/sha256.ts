/**
 * SHA-256 from a library. Why not Web Crypto: it is asynchronous, and needs the whole message at
 * once.
 */
import { hmac as hmacOf } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";

export { sha256 };

/** How many bytes a SHA-256 digest has. */
export const SHA256_BYTES = 32;

/** SHA-256 over a message that arrives in pieces. Await each call before making the next one. */
export interface StreamingHash {
  update(bytes: Uint8Array): unknown;
  digest(): Uint8Array | Promise<Uint8Array>;
}

/** HMAC-SHA-256. */
export function hmac(key: Uint8Array, message: Uint8Array): Uint8Array {
  return hmacOf(sha256, key, message);
}
