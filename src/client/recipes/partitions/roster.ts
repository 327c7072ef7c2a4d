/**
 * The keys of a group of workers, and a copy of them that follows a live view.
 *
 * - `NAME/.partitions/COUNT/workers/LEASE` lists a worker that accepts partitions.
 * - `NAME/.partitions/COUNT/PARTITION/LEASE` is the lock entry of a partition's owner. It holds the
 *   worker's value.
 *
 * Safety: both are named after their lease, as every lock's entry is. A serverless store therefore
 * never ends that lease by its wall clock.
 */
import { getOrInsert } from "../../../base/maps.ts";
import { isQueueKey } from "../../../base/queue_key.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import type { StateChange, StateSnapshot } from "../../watch/state_watch.ts";

/** Every worker and router keeps all owners in memory, and scans them after a change. */
export const PARTITIONS_MAX = 16_384;

/** The folder that lists the workers, beside those of the partitions. */
export const WORKERS = "workers";

const BELOW_ROOT = /^(\d+)\/(\d+|workers)\/[^/]+$/;

/** The prefix of all keys of a group. */
export function rootOf(name: string): string {
  return `${name}/.partitions/`;
}

/** A partition's entry. */
export interface Owner {
  readonly key: string;
  readonly lease: bigint;
  readonly token: number;
  readonly value: string;
}

/** A group's workers and owners at one revision. */
export class Roster {
  /** The number of partitions, or 0 if no key has named it. */
  count = 0;
  revision = 0;
  readonly owners: Map<number, Owner> = new Map();
  readonly #root: string;
  /** The entries of the workers by key. Invariant: in the order of their creation. */
  readonly #workers = new Map<string, bigint>();
  readonly #partitionsByLease = new Map<bigint, Set<number>>();

  constructor(name: string) {
    this.#root = rootOf(name);
  }

  /** The leases of the listed workers, oldest first. */
  get workers(): bigint[] {
    return [...this.#workers.values()];
  }

  /** The partitions whose entries are on a lease. */
  partitionsOf(lease: bigint): ReadonlySet<number> {
    return this.#partitionsByLease.get(lease) ?? new Set();
  }

  /** Applies an update of a live view of the root. Null empties the roster. */
  apply(update: StateSnapshot | StateChange | null): void {
    this.revision = update?.revision ?? 0;
    if (update?.type === "change") {
      for (const { type, kv } of update.events) {
        if (type === "put") this.#add(kv);
        else this.#remove(kv);
      }
      return;
    }
    for (const map of [this.owners, this.#workers, this.#partitionsByLease]) map.clear();
    const kvs = update?.kvs ?? [];
    for (const kv of kvs.toSorted((a, b) => a.createRevision - b.createRevision)) this.#add(kv);
  }

  #add(kv: KeyValue): void {
    const { name: key, lease, createRevision: token } = kv;
    const [count, partition] = this.#parse(key);
    if (!(count <= PARTITIONS_MAX) || partition >= count || !isQueueKey(key, lease)) return;
    this.count = count;
    if (Number.isNaN(partition)) this.#workers.set(key, lease);
    else if (!this.owners.has(partition)) {
      this.owners.set(partition, { key, lease, token, value: kv.text() });
      getOrInsert(this.#partitionsByLease, lease, () => new Set()).add(partition);
    }
  }

  #remove({ name: key }: KeyValue): void {
    this.#workers.delete(key);
    const [, partition] = this.#parse(key);
    const owner = this.owners.get(partition);
    if (owner?.key !== key) return;
    this.owners.delete(partition);
    const partitions = this.#partitionsByLease.get(owner.lease)!;
    partitions.delete(partition);
    if (partitions.size === 0) this.#partitionsByLease.delete(owner.lease);
  }

  /** A worker's key has the partition NaN. For an unrelated key, the count is NaN too. */
  #parse(key: string): [count: number, partition: number] {
    const [, count, partition] = BELOW_ROOT.exec(key.slice(this.#root.length)) ?? [];
    return [Number(count), Number(partition)];
  }
}
