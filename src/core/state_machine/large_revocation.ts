import { MalformedBytesError } from "../../base/byte_reader.ts";
import { latin1Bytes } from "../../base/bytes.ts";
import type { LeaseId } from "../../base/ids.ts";
import { DELETE_UNITS, type StepBudget, unlimited } from "../../base/step_budget.ts";
import { decode } from "../../proto/codec.ts";
import { CommandKind } from "../../proto/command.ts";
import { LeaseRevokeRequest } from "../../proto/lease.ts";
import type { LeaseTable } from "../lease/lease_table.ts";
import type { Leases } from "../lease/leases.ts";
import { BulkDelete } from "../mvcc/bulk_delete.ts";
import { PREFETCH_KEYS_MAX } from "../mvcc/index/key_table.ts";
import type { KeyInterval } from "../mvcc/key_interval.ts";
import { MergeSort } from "../mvcc/merge_sort.ts";
import type { MvccStore } from "../mvcc/store.ts";

/** Scanning this many keys in the store costs about as much as sorting one of a lease's keys. */
const SCANNED_PER_LEASED_KEY = 16;
/** The comparisons made per step when sorting keys. */
const SORT_STEP_UNITS = 1_024;
/** The cost of one step of sorting a restored tree. */
const ORDER_STEP_UNITS = 4_096;

/** The parts of the machine that a revocation changes. */
interface State {
  readonly store: MvccStore;
  readonly leases: LeaseTable;
}

/** Work that yields the units that it has used. */
type Steps = Generator<number, void>;

/** A machine's leases, and how it revokes a large one. */
export interface RevocableLeases {
  readonly leases: Leases;
  /** Null if the keys of this lease are deleted one by one. */
  beginRevocation(id: LeaseId): LargeRevocation | null;
}

/** The leases of a machine in memory. */
export function revocableInBulk(store: MvccStore, leases: LeaseTable): RevocableLeases {
  const beginRevocation = (id: LeaseId) =>
    leases.isLarge(id) ? new LargeRevocation({ store, leases }, id) : null;
  return { leases, beginRevocation };
}

/** The large lease that a command revokes or expires; null for any other command. */
export function largeLeaseOf(
  leases: Leases,
  kind: CommandKind,
  body: Uint8Array,
): LeaseId | null {
  if (kind !== CommandKind.LeaseRevoke && kind !== CommandKind.LeaseExpire) return null;
  try {
    const { id } = decode(LeaseRevokeRequest, body);
    return leases.isLarge(id) ? id : null;
  } catch (error) {
    // Applying the command reports this to its client.
    if (error instanceof MalformedBytesError) return null;
    throw error;
  }
}

/**
 * The revocation of a lease with many keys. `prepare` changes no state, so no read, watch or
 * snapshot can see a part of it.
 */
export class LargeRevocation {
  readonly id: LeaseId;
  readonly #state: State;
  readonly #deletion: BulkDelete;
  readonly #steps: Steps;

  /** The lease must be large, as `LeaseTable.isLarge` defines it. */
  constructor(state: State, id: LeaseId) {
    this.id = id;
    this.#state = state;
    const { keyCount } = state.leases.get(id)!;
    this.#deletion = new BulkDelete(state.store, keyCount);
    this.#steps = this.#addKeys(keyCount);
  }

  /** Whether the store is unchanged since the revocation began. Otherwise it must be discarded. */
  get isCurrent(): boolean {
    return this.#deletion.isCurrent;
  }

  /**
   * Prepares more of the revocation. Returns whether it is ready to commit, or no longer current.
   */
  prepare(budget: StepBudget): boolean {
    if (!this.isCurrent) return true;
    while (budget.units > 0) {
      const step = this.#steps.next();
      if (step.done === true) return true;
      budget.units -= step.value;
    }
    return false;
  }

  /** Finishes the preparation, and removes the lease and its keys. */
  commit(): void {
    this.prepare(unlimited());
    this.#state.leases.remove(this.id);
    this.#deletion.commit();
  }

  /** Safety: members may choose differently here, because both methods add the same keys. */
  *#addKeys(keyCount: number): Steps {
    const { store: { tree }, leases } = this.#state;
    while (!tree.order()) yield ORDER_STEP_UNITS;
    const span = leases.spanOf(this.id)!;
    const isDense = tree.countAlive(span) <= SCANNED_PER_LEASED_KEY * keyCount;
    yield* isDense ? this.#addByScan(span) : this.#addBySort();
  }

  /** Finds the keys in the store's tree, which is already sorted. */
  *#addByScan(span: KeyInterval): Steps {
    const { table, tree } = this.#state.store.memory;
    const cursor = tree.range(span);
    const chunk = new Uint32Array(PREFETCH_KEYS_MAX);
    for (let count = chunk.length; count === chunk.length;) {
      count = cursor.fill(chunk, true);
      table.touch(chunk, count);
      let units = count;
      for (const entry of chunk.subarray(0, count)) {
        if (table.segment(entry).lease(table.offset(entry)) !== this.id) continue;
        this.#deletion.add(entry);
        units += DELETE_UNITS;
      }
      yield units;
    }
  }

  *#addBySort(): Steps {
    const { store, leases } = this.#state;
    const sort = new MergeSort(leases.keyTextsOf(this.id), (a, b) => a < b ? -1 : 1);
    let sorted: string[] | null;
    while ((sorted = sort.step({ units: SORT_STEP_UNITS })) === null) yield SORT_STEP_UNITS;
    for (const keyText of sorted) {
      this.#deletion.add(store.table.find(latin1Bytes(keyText)));
      yield DELETE_UNITS;
    }
  }
}
