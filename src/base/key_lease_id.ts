/**
 * The ID of a lease that the state machine grants to a single key. It is a serial number of 16
 * bits, followed by a hash of 47 bits of that number and the key.
 *
 * Safety: the hash affects results, and must never change.
 */
import type { LeaseId } from "./ids.ts";

const HASH_BITS = 47n;

/** The ID of a key's lease with this serial number. */
export function keyLeaseId(key: Uint8Array, serial: number): LeaseId {
  // Two lanes of a multiplicative hash, each with a shift that carries high bits back down.
  let low = 0x811c9dc5 ^ serial;
  let high = serial;
  for (let at = 0; at < key.length; at++) {
    low = Math.imul(low ^ key[at], 0x9e3779b1);
    low ^= low >>> 15;
    high = Math.imul(high + low, 0x85ebca6b);
    high ^= high >>> 13;
  }
  return BigInt(serial) << HASH_BITS | BigInt((high & 0x7fff) * 2 ** 32 + (low >>> 0));
}

/** Whether a lease was granted to this key. A client may have attached other keys to it since. */
export function isLeaseOfKey(id: LeaseId, key: Uint8Array): boolean {
  return id > 0n && id === keyLeaseId(key, Number(id >> HASH_BITS));
}
