import type { LeaseId } from "../../base/ids.ts";
import { LeaseOrder } from "./lease_order.ts";
import type { Lease, LeaseObserver, Leases } from "./leases.ts";

/** How long to wait for a proposed expiry to be applied before proposing it again. */
export const LEASE_END_RETRY_MS = 500;

/** The leases from which the leader proposes expiries. It is local, not replicated, state. */
export class ExpiryQueue implements LeaseObserver {
  readonly #table: Leases;
  #ends = new LeaseOrder();

  constructor(table: Leases) {
    this.#table = table;
  }

  /** The number of heap entries, including those of revoked leases. */
  get queuedCount(): number {
    return this.#ends.size;
  }

  /** Queues all existing leases and starts observing the table. */
  open(): void {
    for (const lease of this.#table.list()) this.granted(lease);
    this.#table.observe(this);
  }

  /** Stops observing the table and empties the queue. */
  close(): void {
    this.#table.observe(null);
    this.#ends = new LeaseOrder();
  }

  /**
   * Returns up to `limit` leases that have expired at lease clock time `clockMs`. A lease is
   * returned again after {@linkcode LEASE_END_RETRY_MS} if it has been neither revoked nor renewed.
   *
   * @param keysMax Stops once the returned leases have this many attached keys.
   */
  popExpired(clockMs: number, limit: number, keysMax = Infinity): LeaseId[] {
    const ids: LeaseId[] = [];
    let keyCount = 0;
    while (ids.length < limit && keyCount < keysMax) {
      const lease = this.#ends.popEnded(clockMs);
      if (lease === undefined) break;
      ids.push(lease.id);
      keyCount += lease.keyCount;
      this.#ends.add(lease, clockMs + LEASE_END_RETRY_MS);
    }
    return ids;
  }

  /** @inheritdoc */
  granted(lease: Lease): void {
    this.#ends.add(lease);
  }

  /** @inheritdoc */
  revoked(): void {
    this.#ends.purge(this.#table.size);
  }
}
