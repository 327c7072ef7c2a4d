/**
 * Key leases: the leases that the state machine grants to single keys, from feature level 5.
 *
 * The ID of such a lease is a serial number of 16 bits, followed by a hash of 47 bits of that
 * number and the key. No table marks them, so they stay key leases through every kind of backup.
 * Safety: the hash affects results, and must never change.
 */
import type { LeaseId } from "../../base/ids.ts";
import type { Leases } from "./leases.ts";

const SERIALS = 65_536;
const HASH_BITS = 47n;

function keyLeaseId(key: Uint8Array, serial: number): LeaseId {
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

/** Whether a lease is a key lease, and holds only its own key. */
export function isUnsharedKeyLease(leases: Leases, id: LeaseId): boolean {
  return leases.get(id)?.keyCount === 1 && isLeaseOfKey(id, leases.keysOf(id)[0]);
}

/**
 * The first ID for a key's lease that is free, or null if none is. It starts from the revision, so
 * that a client which still has the key's previous lease does not reach the new one.
 */
export function freeKeyLeaseId(
  key: Uint8Array,
  revision: number,
  isTaken: (id: LeaseId) => boolean,
): LeaseId | null {
  for (let serial = revision; serial < revision + SERIALS; serial++) {
    const id = keyLeaseId(key, serial % SERIALS);
    if (id !== 0n && !isTaken(id)) return id;
  }
  return null;
}

/** Gives the lease that holds only `key` a new TTL, counted from now. */
export function resetKeyLease(
  leases: Leases,
  id: LeaseId,
  key: Uint8Array,
  ttlSeconds: number,
): void {
  if (leases.get(id)?.ttlSeconds === ttlSeconds) return void leases.renew(id);
  leases.detach(id, key);
  leases.removeEmpty(id);
  leases.grant(id, ttlSeconds);
  leases.attach(id, key);
}
