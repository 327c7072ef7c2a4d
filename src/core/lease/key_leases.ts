/**
 * Key leases: the leases that the state machine grants to single keys, from feature level 5. Only
 * their IDs mark them, so they stay key leases through every kind of backup.
 */
import type { LeaseId } from "../../base/ids.ts";
import { isLeaseOfKey, keyLeaseId } from "../../base/key_lease_id.ts";
import type { Leases } from "./leases.ts";

const SERIALS = 65_536;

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
