/**
 * Reads on a read-only backend, whose state may hold keys that have expired but cannot be deleted.
 */
import type { Backend, BlockedExpiry } from "../../backend/backend.ts";
import { latin1 } from "../../base/bytes.ts";
import { dueKeysIn, type Footprint, footprintOfTxn } from "../../core/state_machine/footprint.ts";
import type { RangeRequest, RangeResponse, TxnRequest } from "../../proto/kv.ts";

/**
 * Runs a range request with `read`, and leaves out the keys that have expired.
 * @throws {RpcError} if a paged store would have to search too many keys to find them
 */
export async function readWithoutExpired(
  backend: Backend,
  blocked: BlockedExpiry,
  request: RangeRequest,
  read: (request: RangeRequest) => Promise<RangeResponse>,
): Promise<RangeResponse> {
  const { revision, limit } = request;
  const isHistory = revision > 0 && revision < backend.machine.store.revision;
  const expired = isHistory ? [] : expiredKeysIn(backend, blocked, [request]);
  if (expired.length === 0) return await read(request);
  const response = await read({ ...request, limit: limit > 0 ? limit + expired.length : 0 });
  const hidden = new Set(expired.map(({ key }) => latin1(key)));
  const kvs = response.kvs.filter(({ key }) => !hidden.has(latin1(key)));
  const isCut = limit > 0 && kvs.length > limit;
  return {
    ...response,
    kvs: isCut ? kvs.slice(0, limit) : kvs,
    more: response.more || isCut,
    count: response.count - expired.length,
  };
}

/** @throws {RpcError} if a read-only transaction compares or reads an expired key, or may do so */
export function refuseExpired(backend: Backend, request: TxnRequest): void {
  const blocked = backend.onDemand?.blockedExpiry();
  if (!blocked) return;
  const expired = expiredKeysIn(backend, blocked, footprintOfTxn(request).ranges);
  if (expired.length > 0) throw blocked.error;
}

function expiredKeysIn(
  { machine }: Backend,
  { endMs, spared, error }: BlockedExpiry,
  ranges: Footprint["ranges"],
): { readonly key: Uint8Array }[] {
  const due = dueKeysIn(machine, ranges, endMs);
  if (due === null) throw error;
  return due.filter(({ lease }) => !spared.has(lease));
}
