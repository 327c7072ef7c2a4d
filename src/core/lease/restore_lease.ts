/**
 * A restored store knows nothing of the locks that were taken after its backup. Each such holder
 * stops within its TTL, so a new holder first waits until its own TTL has passed since the restore.
 *
 * A lease without keys measures that time, because every host and feature level has leases, and
 * keeps their clock running. The API hides this lease, so that no client can list, renew or revoke
 * it, or grant its ID.
 */
import type { LeaseId } from "../../base/ids.ts";
import type { Leases } from "./leases.ts";

/** "restored" in ASCII. */
export const RESTORE_LEASE: LeaseId = 0x726573746f726564n;
/** A lock with a longer TTL waits only this long. */
export const RESTORE_LEASE_SECONDS = 86_400;

/** Starts the measurement. Call it on the restored state, before its first entry. */
export function noteRestore(leases: Leases): void {
  if (leases.renew(RESTORE_LEASE) === null) leases.grant(RESTORE_LEASE, RESTORE_LEASE_SECONDS);
}

/** The time since the restore, by the lease clock. Null unless there was one in the last day. */
export function msSinceRestore(leases: Leases): number | null {
  const lease = leases.get(RESTORE_LEASE);
  return lease && leases.clockMs - (lease.endsMs - 1_000 * lease.ttlSeconds);
}

/** How long a holder from before the restore may still run, if it has this TTL. */
export function holdOffMs(ttlSeconds: number, sinceRestoreMs: number): number {
  const ttlMs = 1_000 * Math.min(ttlSeconds, RESTORE_LEASE_SECONDS);
  return Math.max(0, Math.ceil(ttlMs - sinceRestoreMs));
}

/** The number of leases that clients have granted. */
export function grantedLeaseCount(leases: Leases): number {
  return leases.size - (leases.has(RESTORE_LEASE) ? 1 : 0);
}
