import { compareBytes, EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import type { StoredLease } from "../../lease/lease_table.ts";
import { ExternalSort, type SortedEntry } from "../../mvcc/paged/external_sort.ts";
import { NO_LEASE } from "../../mvcc/results.ts";
import { CorruptedSnapshotError, type Segment } from "../../mvcc/segment.ts";
import { PART_NAME } from "../machine_snapshot.ts";
import { leaseEntries, leaseKey } from "./paged_leases.ts";
import type { PagedState } from "./paged_machine.ts";

/** The sorted entries handled in one step, about 10 ms of work. */
const STEP_ENTRIES = 4_096;
/** The keys handled in one step have at most about this size. */
const STEP_BYTES = 1_048_576;

/** The layout of what is sorted with a record's key. The revision is big-endian, so it sorts. */
const AT_SUB = 8;
const REVISION_BYTES = 12;
const AT_ALIVE_BYTES = 12;
const AT_LEASE = 16;
const VALUE_BYTES = 24;

/**
 * Fills empty paged containers. Records go straight to the log. Keys and leases are sorted first,
 * so that the time does not depend on their order.
 */
export class BulkLoad {
  readonly #state: PagedState;
  readonly #keys: ExternalSort;
  readonly #leases: ExternalSort;
  readonly #value = new Uint8Array(VALUE_BYTES);
  readonly #view = new DataView(this.#value.buffer);
  #leaseCount = 0;
  #lastMain = 0;
  #lastSub = 0;

  constructor(state: PagedState) {
    this.#state = state;
    this.#keys = new ExternalSort(state.pager);
    this.#leases = new ExternalSort(state.pager);
  }

  addLease({ id, ttlSeconds, endsMs }: StoredLease): void {
    for (const [key, value] of leaseEntries(id, ttlSeconds, endsMs)) this.#leases.add(key, value);
    this.#leaseCount++;
  }

  /**
   * Copies the records of the next segment.
   *
   * @throws {CorruptedSnapshotError} If they do not follow those of the previous one.
   */
  addSegment(segment: Segment, id: string): void {
    const { log } = this.#state.parts;
    const view = this.#view;
    if ((segment.firstMain - this.#lastMain || segment.firstSub - this.#lastSub) <= 0) {
      throw new CorruptedSnapshotError(id, "out of order");
    }
    for (let i = 0; i < segment.count; i++) {
      const offset = segment.offsetAt(i);
      const [byteCount, key] = [segment.recordBytes(offset), segment.key(offset)];
      if (key.length === 0) throw new CorruptedSnapshotError(id, `empty key at ${offset}`);
      log.allocate(byteCount, segment.main(offset));
      log.segment.bytes.set(segment.part(offset, byteCount), log.offset);
      const aliveBytes = segment.isTombstone(offset) ? 0 : key.length + segment.valueBytes(offset);
      view.setFloat64(0, this.#lastMain = segment.main(offset));
      view.setUint32(AT_SUB, this.#lastSub = segment.sub(offset));
      view.setUint32(AT_ALIVE_BYTES, aliveBytes);
      view.setBigInt64(AT_LEASE, segment.lease(offset));
      this.#keys.add(key, this.#value);
    }
  }

  /**
   * Builds the index and the leases, in steps.
   *
   * @throws {CorruptedSnapshotError} If a lease is listed twice, or a key's lease is missing.
   */
  *finish(): Generator<void, void> {
    const { parts, leases } = this.#state;
    parts.log.sealTail();
    let newest: SortedEntry | null = null;
    yield* inSteps(this.#keys, (entry) => {
      if (newest !== null && equalBytes(newest.key, entry.key)) {
        if (compareBytes(revisionOf(entry), revisionOf(newest)) < 0) return;
      } else if (newest !== null) this.#index(newest);
      newest = entry;
    });
    if (newest !== null) this.#index(newest);
    yield* inSteps(this.#leases, ({ key, value }) => {
      if (!leases.load(key, value)) {
        throw new CorruptedSnapshotError(PART_NAME, "the lease of a key is missing");
      }
    });
    if (leases.size !== this.#leaseCount) {
      throw new CorruptedSnapshotError(PART_NAME, "duplicate lease ID");
    }
  }

  #index({ key, value }: SortedEntry): void {
    const view = this.#view;
    this.#value.set(value);
    const [main, sub] = [view.getFloat64(0), view.getUint32(AT_SUB)];
    this.#state.parts.table.setNewest(key, main, sub, view.getUint32(AT_ALIVE_BYTES));
    const lease = view.getBigInt64(AT_LEASE);
    if (lease !== NO_LEASE) this.#leases.add(leaseKey(lease, key), EMPTY_BYTES);
  }
}

function revisionOf({ value }: SortedEntry): Uint8Array {
  return value.subarray(0, REVISION_BYTES);
}

function* inSteps(sort: ExternalSort, take: (entry: SortedEntry) => void): Generator<void, void> {
  let [count, byteCount] = [0, 0];
  for (const entry of sort.sorted()) {
    if (entry !== null) {
      take(entry);
      byteCount += entry.key.length;
      if (++count < STEP_ENTRIES && byteCount < STEP_BYTES) continue;
    }
    count = byteCount = 0;
    yield;
  }
}
