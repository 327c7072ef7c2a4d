/**
 * A reference model of expiring puts, increments and touches, and of the leases that they grant.
 */
import { LEASE_TTL_SECONDS_MAX } from "../../../src/base/limits.ts";
import { freeKeyLeaseId } from "../../../src/core/lease/key_leases.ts";
import type { MvccReason } from "../../../src/core/mvcc/results.ts";
import {
  type ExtendedOp,
  type ExtendedResponseOp,
  type ExtendedTxnRequest,
  operationsOf,
} from "../../../src/proto/keys.ts";
import type { KeyValue } from "../../../src/proto/kv.ts";
import { bytesOf, type KvModel, type ModelExtension, text, type TxnView } from "./kv_model.ts";

/** Keeps the deadlines of leases, and the model's set of them. */
export interface LeaseBook {
  grant(id: bigint, ttlSeconds: number): void;
  /** Restarts a lease with this TTL. */
  reset(id: bigint, ttlSeconds: number): void;
  end(id: bigint): void;
}

/** Why a TTL of a transaction is invalid, or null. */
export function faultOfTtls(request: ExtendedTxnRequest): string | null {
  for (const op of operationsOf(request)) {
    const timed = op.requestExpiringPut ?? op.requestTouch ?? op.requestIncrement;
    if (timed === undefined || timed === op.requestIncrement && timed.ttl === 0) continue;
    if (timed.ttl < 1) return "invalid ttl";
    if (timed.ttl > LEASE_TTL_SECONDS_MAX) return "lease ttl too large";
  }
  return null;
}

/**
 * It takes only the choice of lease IDs from the product, and remembers each lease's key itself.
 */
export class CounterModel implements ModelExtension {
  readonly #model: KvModel;
  readonly #book: LeaseBook;
  readonly #keyByLease = new Map<bigint, string>();
  /** The leases that the current command has granted. */
  readonly #granted: bigint[] = [];

  constructor(model: KvModel, book: LeaseBook) {
    this.#model = model;
    this.#book = book;
  }

  refuse(op: ExtendedOp, get: TxnView["get"]): MvccReason | null {
    if (op.requestIncrement === undefined) return null;
    const { key, by = 1 } = op.requestIncrement;
    const stored = text(get(key)?.value ?? bytesOf("0"));
    if (!/^(-\d{1,19}|\d{1,20})$/.test(stored)) return "not an integer";
    const counts = [BigInt(stored), BigInt(stored) + BigInt(by)];
    return counts.some((count) => count >= 2n ** 53n || -count >= 2n ** 53n) ? "overflow" : null;
  }

  run(op: ExtendedOp, txn: TxnView): ExtendedResponseOp | null {
    const { requestExpiringPut: put, requestIncrement: increment, requestTouch: touch } = op;
    const request = put ?? increment ?? touch;
    if (request === undefined) return null;
    const { key, ttl } = request;
    const old = txn.get(key);
    if (put !== undefined) {
      txn.put(key, put.value, this.#grant(key, ttl));
      return { responsePut: put.prevKv && old ? { prevKv: old } : {} };
    }
    if (increment !== undefined) {
      const value = Number(old ? text(old.value) : 0) + (increment.by ?? 1);
      txn.put(key, bytesOf(`${value}`), old ? old.lease : ttl > 0 ? this.#grant(key, ttl) : 0n);
      return { responseIncrement: { value } };
    }
    if (old !== undefined) {
      const isOwn = this.#hasOwnLease(old) && txn.keyCountOf(old.lease) === 1;
      if (isOwn) this.#book.reset(old.lease, ttl);
      else txn.put(key, old.value, this.#grant(key, ttl));
    }
    return { responseTouch: { existed: old !== undefined } };
  }

  /**
   * Ends the empty leases that their keys have left. Call it after each command that has written.
   */
  dropLeftLeases(revision = this.#model.revision): void {
    const model = this.#model;
    // A transaction can also put a key back on its own lease, and then delete it.
    const left = model.changesAt(revision).flatMap(({ prevKv, kv }) => [prevKv, kv])
      .flatMap((kv) => kv && this.#hasOwnLease(kv) ? [kv.lease] : []);
    for (const id of [...left, ...this.#granted.splice(0)]) {
      const isUsed = [...model.stateAt(model.revision).values()].some(({ lease }) => lease === id);
      if (!isUsed && model.leases.has(id)) this.#book.end(id);
    }
  }

  #hasOwnLease({ key, lease }: KeyValue): boolean {
    return this.#keyByLease.get(lease) === text(key);
  }

  #grant(key: Uint8Array, ttlSeconds: number): bigint {
    const { revision, leases } = this.#model;
    const id = freeKeyLeaseId(key, revision, (taken) => leases.has(taken))!;
    this.#keyByLease.set(id, text(key));
    this.#granted.push(id);
    this.#book.grant(id, ttlSeconds);
    return id;
  }
}
