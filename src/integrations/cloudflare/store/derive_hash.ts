import { hmac } from "@noble/hashes/hmac.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { derivePbkdf2, type HashParameters } from "../../../api/auth/password_hash.ts";
import type { Clock } from "../../../base/clock.ts";
import { sleep } from "../../../base/sleep.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";

/**
 * A few milliseconds of work. It is a count, because the hosted clock stands still while code runs.
 */
const SLICE_ITERATIONS = 500;
/** Only a timer lets the object receive other requests. */
const PAUSE_MS = 1;
/** SHA-512 yields the whole hash in PBKDF2's first block. */
const FIRST_BLOCK = Uint8Array.of(0, 0, 0, 1);

/**
 * Derives the same password hashes as every other host. Cloudflare's hosted runtime refuses PBKDF2
 * with over 100,000 iterations, which local workerd allows, so there the hash is computed in
 * JavaScript.
 * Ref: cloudflare/workerd#1346
 */
export async function deriveHash(
  password: string,
  parameters: HashParameters,
  clock: Clock,
): Promise<Uint8Array> {
  // The runtime's own PBKDF2 blocks too, so queued logins must not run back to back.
  await sleep(clock, PAUSE_MS);
  try {
    return await derivePbkdf2(password, parameters);
  } catch (error) {
    if (!(error instanceof Error && /iteration counts above/.test(error.message))) throw error;
    return await deriveInSlices(password, parameters, clock);
  }
}

/** PBKDF2 with HMAC-SHA-512, with pauses in which the store serves requests. Ref: RFC 8018 §5.2. */
export async function deriveInSlices(
  password: string,
  { salt, iterations }: HashParameters,
  clock: Clock,
): Promise<Uint8Array> {
  const keyed = hmac.create(sha512, encodeUtf8(password));
  const scratch = keyed.clone();
  const block = scratch.update(salt).update(FIRST_BLOCK).digest();
  const hash = block.slice();
  for (let done = 1; done < iterations; done++) {
    if (done % SLICE_ITERATIONS === 0) await sleep(clock, PAUSE_MS);
    keyed._cloneInto(scratch).update(block).digestInto(block);
    for (let at = 0; at < hash.length; at++) hash[at] ^= block[at];
  }
  return hash;
}
