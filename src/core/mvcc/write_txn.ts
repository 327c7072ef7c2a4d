import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { isSingleKey, keyInterval } from "./key_interval.ts";
import type { Moment } from "./pass.ts";
import type { OperationCounts, WritableStore } from "./store_view.ts";
import { NO_LEASE } from "./results.ts";
import { RecordKeyValue } from "./record_key_value.ts";
import type { RecordDraft } from "./record_log.ts";
import type { Segment } from "./segment.ts";
import type { KeyValue } from "../../proto/kv.ts";

/** The effect of a command on the store. */
interface WriteOutcome {
  /** The store's revision after the command. */
  revision: number;
  changed: boolean;
}

/**
 * The writes of one command. They share a main revision and have consecutive sub-revisions. They
 * are atomic because nothing else runs before `end`. There is no rollback, so a command must be
 * validated before its first write.
 */
export class WriteTxn {
  readonly #store: WritableStore;
  readonly #main: number;
  readonly #operationsBefore: number;
  #changes = 0;
  #open = true;
  readonly #draft: RecordDraft;

  constructor(store: WritableStore, draft: RecordDraft) {
    this.#store = store;
    this.#main = store.revision + 1;
    this.#operationsBefore = operationsOf(store.counts);
    this.#draft = draft;
  }

  /** The revision that this transaction reads: the new one once it has written. */
  get revision(): number {
    return this.#changes > 0 ? this.#main : this.#main - 1;
  }

  /** The current moment. A read at it is unaffected by the transaction's later writes. */
  get moment(): Moment {
    const subBefore = this.#changes > 0 ? this.#changes : Infinity;
    return { revision: this.revision, subBefore };
  }

  /** The current key-value of a key, or null. */
  get(key: Uint8Array): KeyValue | null {
    return this.#store.get(key);
  }

  #begin(): RecordDraft {
    assert(this.#open, "A transaction that has ended cannot write");
    const draft = this.#draft;
    draft.main = this.#main;
    draft.sub = this.#changes;
    draft.prevMain =
      draft.prevSub =
      draft.jumpMain =
      draft.jumpSub =
      draft.depth =
        0;
    return draft;
  }

  /**
   * Writes a key. The caller must have checked that the lease exists; 0n detaches the key from any
   * lease.
   */
  put(key: Uint8Array, value: Uint8Array, lease: bigint): void {
    this.#store.counts.puts++;
    this.#store.counts.putBytes += key.length + value.length;
    const { table, tree, log, compactRevision, leases } = this.#store;
    const draft = this.#begin();
    draft.tombstone = false;
    draft.createRevision = this.#main;
    draft.version = 1;
    draft.lease = lease;
    let entry = table.find(key);
    let alive = false;
    let previousLease = NO_LEASE;
    if (entry >= 0) {
      alive = table.foundAlive;
      const segment = table.foundSegment;
      const offset = table.foundOffset;
      if (alive) {
        draft.createRevision = segment.createRevision(offset);
        draft.version = segment.version(offset) + 1;
        previousLease = segment.lease(offset);
        segment.becomesGarbage(this.#main);
      }
      // Do not link to a tombstone before the compact revision, which the scrub may remove at any
      // time.
      if (alive || segment.main(offset) >= compactRevision) {
        log.link(draft, segment, offset, compactRevision);
      }
    }
    log.append(draft, key, value);
    if (entry < 0) {
      entry = table.insert(key);
      table.set(entry, log.segment, log.offset, true);
      tree.insert(key, entry);
    } else {
      table.set(entry, log.segment, log.offset, true);
      if (!alive) tree.adjustAlive(key, entry, 1);
    }
    this.#changed();
    if (previousLease === lease) return;
    const ownKey = log.segment.key(log.offset);
    if (previousLease !== NO_LEASE) leases.detach(previousLease, ownKey);
    if (lease !== NO_LEASE) leases.attach(lease, ownKey);
  }

  /**
   * Deletes a key or range, in key order, and returns the number of keys deleted. Appends their
   * previous values to `prevKvs`, if given.
   */
  deleteRange(key: Uint8Array, rangeEnd: Uint8Array, prevKvs: KeyValue[] | null = null): number {
    this.#store.counts.deletes++;
    const { table, tree } = this.#store;
    if (isSingleKey(rangeEnd)) {
      const entry = table.find(key);
      if (entry < 0 || !table.foundAlive) return 0;
      const { foundSegment, foundOffset } = table;
      prevKvs?.push(new RecordKeyValue(foundSegment, foundOffset));
      this.#delete(entry, foundSegment, foundOffset);
      return 1;
    }
    const interval = keyInterval(key, rangeEnd);
    if (interval === null) return 0;
    const cursor = tree.range(interval);
    let deleted = 0;
    for (let entry = cursor.nextAlive(); entry >= 0; entry = cursor.nextAlive()) {
      const [segment, offset] = [table.segment(entry), table.offset(entry)];
      assert(
        table.findRecord(segment, offset) === entry,
        "An entry's record must hold that entry's key",
      );
      prevKvs?.push(new RecordKeyValue(segment, offset));
      this.#delete(entry, segment, offset);
      deleted++;
    }
    return deleted;
  }

  /** Deletes the key that the table found last. */
  #delete(entry: number, segment: Segment, offset: number): void {
    const { table, tree, log, compactRevision, leases } = this.#store;
    const draft = this.#begin();
    draft.tombstone = true;
    draft.createRevision = draft.version = 0;
    draft.lease = NO_LEASE;
    log.link(draft, segment, offset, compactRevision);
    segment.becomesGarbage(this.#main);
    const key = segment.key(offset);
    log.append(draft, key, EMPTY_BYTES);
    log.segment.becomesGarbage(this.#main + 1);
    table.set(entry, log.segment, log.offset, false);
    this.#changed();
    tree.adjustAlive(key, entry, -1);
    const lease = segment.lease(offset);
    if (lease !== NO_LEASE) leases.detach(lease, key);
  }

  #changed(): void {
    if (++this.#changes === 1) this.#store.setVisible(this.#main);
  }

  /** Commits the writes as the store's newest revision, and notifies watchers. */
  end(): WriteOutcome {
    assert(this.#open, "A transaction can end only once");
    this.#open = false;
    const { counts } = this.#store;
    if (operationsOf(counts) - this.#operationsBefore > 1) counts.txns++;
    this.#store.endTxn(this.#changes);
    return { revision: this.revision, changed: this.#changes > 0 };
  }
}

function operationsOf({ ranges, puts, deletes }: OperationCounts): number {
  return ranges + puts + deletes;
}
