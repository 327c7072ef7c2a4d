/**
 * Tells clients how long a holder from before a restore, or a database's failover, may still run.
 * Ref: `core/lease/restore_lease.ts`.
 */
import type { Backend } from "../../backend/backend.ts";
import type { LeaseId } from "../../base/ids.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { holdOffMs, msSinceRestore } from "../../core/lease/restore_lease.ts";
import type { Restored } from "../../proto/hold_off.ts";
import { type ExtendedTxnRequest, operationsOf } from "../../proto/keys.ts";
import { CompareResult, CompareTarget, type TxnResponse } from "../../proto/kv.ts";

/** The time that has certainly passed since the last restore or failover, or `Infinity`. */
function certainAgeMs({ machine, onDemand }: Backend): number {
  const clockedMs = msSinceRestore(machine.leases);
  return onDemand?.msSinceRestore(clockedMs) ?? clockedMs ?? Infinity;
}

/** How long a new holder with this TTL must wait. */
export function holdOffMsOf(backend: Backend, ttlSeconds: number): number {
  return holdOffMs(ttlSeconds, certainAgeMs(backend));
}

function withRestored<A extends { restored?: Restored }>(
  backend: Backend,
  ttlSeconds: number,
  response: A,
): A {
  const agoMs = Math.floor(certainAgeMs(backend));
  return holdOffMs(ttlSeconds, agoMs) > 0 ? { ...response, restored: { agoMs } } : response;
}

/**
 * Adds `restored` to the response of a write that attaches keys to a lease whose holder must wait.
 * A restore ends every session, but a session outlasts a failover, and has no new grant to learn
 * of it.
 *
 * Safety: call it after the write, which may be the first to reach the new primary.
 */
export function tellClaimant<A extends { restored?: Restored }>(
  backend: Backend,
  leasesOf: () => readonly LeaseId[],
  response: A,
): A {
  if (!backend.onDemand?.mayFailOver || certainAgeMs(backend) === Infinity) return response;
  const ttls = leasesOf().map((id) => backend.machine.leases.get(id)?.ttlSeconds ?? 0);
  return withRestored(backend, Math.max(0, ...ttls), response);
}

/** Runs a writing transaction with the comparison `successor`, which no log entry contains. */
export async function writeAsSuccessor<Q extends ExtendedTxnRequest, A extends TxnResponse>(
  backend: Backend,
  { successor, ...request }: Q,
  write: (request: Q) => Promise<A>,
): Promise<A> {
  const { ttlSeconds } = successor!;
  if (request.compare.length === 0) {
    throw new RpcError(GrpcCode.INVALID_ARGUMENT, "kvorum: successor requires another comparison");
  }
  // Safety: a refusal goes through the log too, so that the retry of an applied write gets its
  // result. No key has a negative version.
  const { key, rangeEnd } = request.compare[0];
  const never = { key, rangeEnd, target: CompareTarget.VERSION, result: CompareResult.LESS };
  const mustWait = holdOffMsOf(backend, ttlSeconds) > 0;
  const compare = mustWait ? [{ ...never, version: 0 }] : request.compare;
  return withRestored(backend, ttlSeconds, await write({ ...request, compare } as Q));
}

/** The leases to which a transaction may attach keys. */
export function leasesOfPuts(request: ExtendedTxnRequest): LeaseId[] {
  return operationsOf(request).flatMap(({ requestPut }) => requestPut?.lease || []);
}
