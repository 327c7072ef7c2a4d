/**
 * The state of a rate limit's window is one key on a lease. Each allowed call writes the key once,
 * so its version counts the calls. The value is `[lasting][+EXTRA]`:
 *
 * - `lasting` is added once the lease has been renewed after the first call, so that it covers the
 *   whole window. Until then, every caller renews the lease. Adding it is a write that counts no
 *   call.
 * - `EXTRA` is the sum of what calls have cost beyond 1 each.
 *
 * Invariant: if limits of different lengths share a name, the longest keeps the key. It replaces a
 * shorter limit's window, and a shorter limit counts in a key of its own instead of ending its
 * window.
 *
 * This file builds the transactions on that key, for the client and for a Durable Object.
 */
import type { TxnRequest, TxnResponse } from "../../proto/kv.ts";
import type { Data } from "../../client/data.ts";
import { KvorumError } from "../../client/errors.ts";
import { type KeyValue, optionalKeyValue } from "../../client/kv/key_value.ts";
import { compare, op, txnRequest } from "../../client/kv/txn.ts";

const VALUE = /^(lasting)?(?:\+(\d+))?$/;
const LASTING = "lasting";

/** A window as its key describes it. */
export interface Window {
  readonly kv: KeyValue;
  readonly isLasting: boolean;
  readonly extra: number;
  /** The total cost of the allowed calls. */
  readonly used: number;
}

/** @throws {KvorumError} if the key does not belong to a rate limit */
export function windowOf(kv: KeyValue | null): Window | null {
  if (kv === null) return null;
  const match = VALUE.exec(kv.text());
  if (match === null || kv.lease === 0n) {
    throw new KvorumError(
      "FAILED_PRECONDITION",
      "the key with the rate limit's name holds other data; choose another name or delete the key",
    );
  }
  const isLasting = match[1] !== undefined;
  const extra = Number(match[2] ?? 0);
  return { kv, isLasting, extra, used: kv.version - (isLasting ? 1 : 0) + extra };
}

/** Counts a call if the window is lasting, has this `extra` and has room. It reads the key last. */
export function countCall(key: Data, count: number, extra: number, cost: number): TxnRequest {
  return txnRequest(
    [
      compare.value(key, "==", valueOf(true, extra)),
      compare.lease(key, "!=", 0n),
      compare.version(key, "<", Math.min(count - extra - cost + 2, Number.MAX_SAFE_INTEGER)),
    ],
    [
      op.put(key, valueOf(true, extra + cost - 1), { keepLease: true }),
      op.get(key, { serializable: true }),
    ],
    [op.get(key)],
  );
}

/** Counts a call that begins a window, or arrives before it is lasting. It reads the key last. */
export function countEarlyCall(
  key: Data,
  window: Window | null,
  cost: number,
  lease: bigint,
): TxnRequest {
  return txnRequest(
    [compare.modRevision(key, "==", window?.kv.modRevision ?? 0)],
    [
      op.put(key, valueOf(false, (window?.extra ?? 0) + cost - 1), { lease }),
      op.get(key, { serializable: true }),
    ],
    [op.get(key)],
  );
}

/** Marks a window as lasting. If another caller has changed the value, that caller marks it. */
export function markLasting(key: Data, lease: bigint, extra: number): TxnRequest {
  return txnRequest(
    [compare.lease(key, "==", lease), compare.value(key, "==", valueOf(false, extra))],
    [op.put(key, valueOf(true, extra), { keepLease: true })],
  );
}

/**
 * Deletes the key of a window that is over. Its lease has a minimum TTL in whole seconds and
 * expires late, so it only cleans up after windows that see no further call.
 */
export function endWindow({ kv: { key, createRevision, lease } }: Window): TxnRequest {
  return txnRequest(
    [compare.createRevision(key, "==", createRevision), compare.lease(key, "==", lease)],
    [op.delete(key)],
  );
}

/** Follows the name in the key of a limit whose usual key holds a longer limit's window. */
export function ownKeySuffix(perSeconds: number): string {
  return `/.${Math.ceil(perSeconds)}s`;
}

/** The window after a transaction that counts a call. */
export function windowAfter({ responses }: TxnResponse): Window | null {
  return windowOf(optionalKeyValue(responses.at(-1)?.responseRange?.kvs[0]));
}

function valueOf(isLasting: boolean, extra: number): string {
  return (isLasting ? LASTING : "") + (extra > 0 ? `+${extra}` : "");
}
