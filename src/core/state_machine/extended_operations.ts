/**
 * Expiring puts, increments, touches and required counts: the operations that an extended
 * transaction adds to etcd's.
 */
import { assert } from "../../base/assert.ts";
import { latin1, latin1Bytes } from "../../base/bytes.ts";
import type { LeaseId } from "../../base/ids.ts";
import { LEASE_TTL_SECONDS_MAX } from "../../base/limits.ts";
import {
  type ExtendedOp,
  type ExtendedResponseOp,
  type ExtendedTxnRequest,
  type IncrementRequest,
  operationsOf,
} from "../../proto/keys.ts";
import type { KeyValue } from "../../proto/kv.ts";
import { isLeaseOfKey } from "../../base/key_lease_id.ts";
import { freeKeyLeaseId, resetKeyLease } from "../lease/key_leases.ts";
import { keyInterval } from "../mvcc/key_interval.ts";
import { type MvccReason, NO_LEASE } from "../mvcc/results.ts";
import type { TxnExtension } from "../mvcc/txn.ts";
import type { WriteTxn } from "../mvcc/write_txn.ts";
import { headerOf } from "./kv_response.ts";
import type { MachineState } from "./outcome.ts";
import type { Reason } from "./result.ts";

/** No longer value is read as a count. It allows a sign and the digits of any 64-bit integer. */
const COUNT_BYTES_MAX = 20;

/** Checks the TTLs of a transaction. It needs no store, so the API runs it before proposing. */
export function checkTtls(request: ExtendedTxnRequest): Reason | null {
  for (const { requestExpiringPut, requestIncrement, requestTouch } of operationsOf(request)) {
    const ttl = (requestExpiringPut ?? requestIncrement ?? requestTouch)?.ttl ?? 1;
    if (ttl < (requestIncrement === undefined ? 1 : 0)) return "invalid ttl";
    if (ttl > LEASE_TTL_SECONDS_MAX) return "lease ttl too large";
  }
  return null;
}

/**
 * Runs the added operations of one transaction. Everything that can fail is decided in `check`,
 * because writes cannot be rolled back.
 *
 * Invariant: a valid transaction writes a key once, so `run` finds each key as `check` saw it.
 */
export class ExtendedOperations implements TxnExtension {
  readonly #state: MachineState;
  /** The lease to grant in each operation that needs one. */
  readonly #newLeases = new Map<ExtendedOp, LeaseId>();
  readonly #chosenIds = new Set<LeaseId>();

  constructor(state: MachineState) {
    this.#state = state;
  }

  check(op: ExtendedOp, isDeleted: (key: Uint8Array) => boolean): MvccReason | null {
    const { store, leases } = this.#state;
    if (op.requestCount !== undefined) {
      const { key, rangeEnd, count } = op.requestCount;
      const interval = keyInterval(key, rangeEnd);
      return count === (interval ? store.tree.countAlive(interval) : 0) ? null : "count differs";
    }
    const { key, ttl } = requestOf(op);
    if (op.requestIncrement !== undefined) {
      const previous = isDeleted(key) ? null : store.get(key);
      const count = countAfter(previous, op.requestIncrement);
      if (typeof count === "string") return count;
      if (previous !== null || ttl === 0) return null;
    }
    const isTaken = (id: LeaseId) => this.#chosenIds.has(id) || leases.get(id) !== null;
    const id = freeKeyLeaseId(key, store.revision, isTaken);
    if (id === null) return "lease exists";
    this.#chosenIds.add(id);
    this.#newLeases.set(op, id);
    return null;
  }

  run(op: ExtendedOp, txn: WriteTxn): ExtendedResponseOp {
    const { requestExpiringPut, requestIncrement, requestCount } = op;
    if (requestCount !== undefined) return {};
    const { key, ttl } = requestOf(op);
    if (requestExpiringPut !== undefined) {
      const prevKv = requestExpiringPut.prevKv ? txn.get(key) : null;
      txn.put(key, requestExpiringPut.value, this.#grant(op, ttl));
      return { responsePut: { header: headerOf(txn.revision), ...prevKv && { prevKv } } };
    }
    const previous = txn.get(key);
    if (requestIncrement !== undefined) {
      const value = countAfter(previous, requestIncrement);
      assert(typeof value === "number", "An increment must be validated before it runs");
      const lease = previous?.lease ?? (ttl === 0 ? NO_LEASE : this.#grant(op, ttl));
      txn.put(key, latin1Bytes(String(value)), lease);
      return { responseIncrement: { header: headerOf(txn.revision), value } };
    }
    if (previous !== null) {
      const { leases } = this.#state;
      const { lease, value } = previous;
      const isOwn = isLeaseOfKey(lease, key) && leases.get(lease)?.keyCount === 1;
      // Safety: any other lease may belong to a session or to other keys, so the key leaves it.
      if (isOwn) resetKeyLease(leases, lease, key, ttl);
      else txn.put(key, value, this.#grant(op, ttl));
    }
    return { responseTouch: { header: headerOf(txn.revision), existed: previous !== null } };
  }

  #grant(op: ExtendedOp, ttlSeconds: number): LeaseId {
    const id = this.#newLeases.get(op);
    const isGranted = id !== undefined && this.#state.leases.grant(id, ttlSeconds);
    assert(isGranted, "An operation's lease must be chosen before it runs");
    return id;
  }
}

function requestOf(op: ExtendedOp): { readonly key: Uint8Array; readonly ttl: number } {
  const request = op.requestExpiringPut ?? op.requestIncrement ?? op.requestTouch;
  assert(request !== undefined, "An empty operation must be rejected before it runs");
  return request;
}

function countAfter(previous: KeyValue | null, { by = 1 }: IncrementRequest): number | MvccReason {
  if (previous === null) return by;
  const text = previous.value.length <= COUNT_BYTES_MAX ? latin1(previous.value) : "";
  if (!/^-?\d+$/.test(text)) return "not an integer";
  const count = Number(text);
  return Number.isSafeInteger(count) && Number.isSafeInteger(count + by) ? count + by : "overflow";
}
