import type { StoredLease } from "../lease/lease_table.ts";
import type { HashPass } from "../mvcc/hash_kv.ts";
import { MergeSort } from "../mvcc/merge_sort.ts";
import { type RecordAddress, Segment } from "../mvcc/segment.ts";
import type { Machine } from "./machine.ts";
import type { SnapshotOrigin } from "./snapshot_file.ts";

/** The comparisons made per step when sorting leases. */
const SORT_STEP_UNITS = 4_096;

/**
 * Reads all of a machine's current state while later writes change it. The caller must `release`
 * each result. `PagedMachine` and `MemoryFreezer` implement it.
 */
export interface Freezer {
  beginBackup(origin: SnapshotOrigin): Backup;
  /** Starts a HashKV, which times out after `msMax`. */
  beginFrozenHash(revision: number): { pass: HashPass; msMax: number; release(): void };
  freezeData(): FrozenData;
}

/** A snapshot file without its digest. */
export interface Backup {
  /**
   * Runs one step of finding the file's layout. Returns whether `byteLength` and `parts` are ready.
   */
  measure(): boolean;
  readonly byteLength: number;
  /** Call it once. */
  parts(): Iterable<Uint8Array>;
  release(): void;
}

/** The records and leases of one moment. Each function returns the same items at every call. */
export interface FrozenData {
  /** In order of revision. An address is valid until the next. */
  records(): Iterable<RecordAddress>;
  /** Runs one step of sorting the leases. Returns whether `leases` is ready. */
  sortLeases(): boolean;
  /** By ID as an unsigned number. */
  leases(): Iterable<StoredLease>;
  release(): void;
}

/** Freezes the data of a machine in memory, which shares its immutable segments. */
export function freezeData({ store, leases }: Machine): FrozenData {
  const { segments } = store.snapshot();
  const copies: StoredLease[] = [];
  for (const { id, ttlSeconds, endsMs } of leases.list()) copies.push({ id, ttlSeconds, endsMs });
  const sort = new MergeSort(copies, compareUnsignedIds);
  let sorted: StoredLease[] | null = null;
  return {
    *records() {
      for (const { id, bytes } of segments) {
        const segment = Segment.adopt(0, bytes, id, true);
        for (let i = 0; i < segment.count; i++) yield { segment, offset: segment.offsetAt(i) };
      }
    },
    sortLeases: () => (sorted ??= sort.step({ units: SORT_STEP_UNITS })) !== null,
    leases: () => sorted!,
    release() {},
  };
}

/** Orders distinct leases by their big-endian keys, which puts negative IDs last. */
function compareUnsignedIds({ id: a }: StoredLease, { id: b }: StoredLease): number {
  if ((a < 0n) !== (b < 0n)) return a < 0n ? 1 : -1;
  return a < b ? -1 : 1;
}
