/**
 * The multi-version key-value store.
 *
 * {@linkcode MvccStore} appends every change as a record to a `RevisionLog` of immutable segments,
 * which also serve as its snapshot. `index/` finds a key's newest record, by hash (`KeyTable`) and
 * in order (`KeyTree`); older ones are linked from it. `txn.ts` executes etcd's requests, and long
 * reads run in steps as a `Pass`. `watch/` serves watches, and `feed/` serves read replicas.
 *
 * A store that is larger than memory runs the same code on the containers of `paged/`.
 *
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { Containers, KeyLookup, KeyOrder } from "./containers.ts";
import { KeyTable } from "./index/key_table.ts";
import { KeyTree } from "./index/key_tree.ts";
import { MemoryContainers } from "./memory_containers.ts";
import type { MvccReason, RangeResult } from "./results.ts";
import type { LeaseAttachments, OperationCounts, WritableStore } from "./store_view.ts";
import { beginRange, executeRange, type RangePass } from "./range_pass.ts";
import { RecordKeyValue } from "./record_key_value.ts";
import {
  encodeHeader,
  type LeasedKey,
  type RestoredParts,
  RestorePass,
  type Snapshot,
} from "./snapshot.ts";
import { emptyDraft, type RecordDraft, type RecordLog } from "./record_log.ts";
import { RevisionLog } from "./revision_log.ts";
import { WriteTxn } from "./write_txn.ts";
import type { KeyValue, RangeRequest } from "../../proto/kv.ts";

/** The revision of an empty store. Its first write creates revision 2. */
export const FIRST_REVISION = 1;
/** The compact revision of a store that was never compacted. */
export const NEVER_COMPACTED = -1;

/** Notified of changes to the store. */
export interface StoreListener {
  /** A command has committed `revision`. Its records are the last `changes` of the log. */
  onCommit(revision: number, changes: number): void;
  /** The history before `revision` is about to be compacted. */
  onCompact(revision: number): void;
  /** A snapshot has replaced the store, whose revision was `revisionBefore`. */
  onRestore(revisionBefore: number): void;
  /** The store has skipped over the revisions between `revisionBefore` and its current one. */
  onSkip?(revisionBefore: number): void;
}

/** Options of an {@linkcode MvccStore}. */
export interface MvccOptions {
  /** The seed of the in-memory key hash. Use a random one if untrusted clients choose keys. */
  readonly hashSeed?: number;
  /** The size of a segment of the revision log. */
  readonly segmentBytes?: number;
  /** Whether the store holds only some of its cluster's keys, as that of a read replica may. */
  readonly isPartial?: boolean;
}

/** The containers and revisions that a store starts from. */
export interface StoreStart {
  readonly parts: Containers;
  readonly revision: number;
  readonly compactRevision: number;
}

function emptyInMemory({ segmentBytes, hashSeed = 0 }: MvccOptions): StoreStart {
  const log = new RevisionLog(segmentBytes);
  const table = new KeyTable(log, hashSeed);
  const parts = new MemoryContainers(log, table, new KeyTree(table), null);
  return { parts, revision: FIRST_REVISION, compactRevision: NEVER_COMPACTED };
}

const NO_ATTACHMENTS: LeaseAttachments = { attach() {}, detach() {} };

/**
 * A multi-version key-value store with etcd's semantics: every write creates a revision, and every
 * revision since the last compaction can be read. It is synchronous and deterministic, so the same
 * commands produce the same results and the same bytes.
 */
export class MvccStore implements WritableStore {
  /** Notified when keys are attached to or detached from leases. */
  leases: LeaseAttachments = NO_ATTACHMENTS;
  /** The watch hub, the feed hub and the journals while they are in use, and the host's. */
  listeners: readonly StoreListener[] = [];
  /** The open feeds of read replicas. */
  feedCount = 0;
  /** Called after a watcher or a feed was added or removed. */
  onObserversChanged: () => void = () => {};

  /** Counters for metrics. They are not replicated. */
  readonly counts: OperationCounts = { ranges: 0, puts: 0, deletes: 0, txns: 0, putBytes: 0 };

  readonly #options: MvccOptions;
  #parts: Containers;
  #revision: number;
  #visibleRevision: number;
  #compactRevision: number;
  #txnOpen = false;
  readonly #draft: RecordDraft = emptyDraft();

  constructor(options: MvccOptions = {}, start: StoreStart = emptyInMemory(options)) {
    this.#options = options;
    this.#parts = start.parts;
    this.#revision = this.#visibleRevision = start.revision;
    this.#compactRevision = start.compactRevision;
  }

  /** The revision of the last command that changed something. */
  get revision(): number {
    return this.#revision;
  }

  /** Reads before this revision fail; -1 before the first compaction. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** The number of live keys. */
  get keyCount(): number {
    return this.#parts.table.aliveCount;
  }

  /** The total size of all records, and of the index if it is in pages. */
  get bytesInUse(): number {
    return this.#parts.log.bytesInUse + this.#parts.indexBytes;
  }

  /** The space allocated for the same. */
  get bytesTotal(): number {
    return this.#parts.log.bytesTotal + this.#parts.indexBytes;
  }

  /** The current key-value of a key, or null. */
  get(key: Uint8Array): KeyValue | null {
    const { table } = this.#parts;
    if (table.find(key) < 0 || !table.foundAlive) return null;
    return new RecordKeyValue(table.foundSegment, table.foundOffset);
  }

  /** Reads a key or an interval at one revision. */
  range(request: RangeRequest): RangeResult | MvccReason {
    this.counts.ranges++;
    return executeRange(this, request);
  }

  /** Starts a range that runs in steps. */
  beginRange(request: RangeRequest): RangePass | MvccReason {
    this.counts.ranges++;
    return beginRange(this, request);
  }

  /** Starts the write transaction of one command. Only one may be open at a time. */
  begin(): WriteTxn {
    assert(!this.#txnOpen, "A transaction must end before the next begins");
    this.#txnOpen = true;
    return new WriteTxn(this, this.#draft);
  }

  /**
   * Compacts the history before `revision`. Older reads fail immediately, and `compactStep` removes
   * the records later. Reads at or after `revision` are unaffected.
   */
  compact(revision: number): MvccReason | null {
    if (revision <= this.#compactRevision) return "compacted";
    if (revision > this.#revision) return "future revision";
    for (const listener of this.listeners) listener.onCompact(revision);
    this.#parts.beginScrub(this.#revision, this.#compactRevision);
    this.#compactRevision = revision;
    return null;
  }

  /** Whether compacted records remain to be removed. */
  get compacting(): boolean {
    return this.#parts.isScrubbing;
  }

  /**
   * Removes compacted records from about `budgetBytes` of segments, and at least one. Returns
   * whether none remain. Members that run the same steps between the same commands get identical
   * segments.
   */
  compactStep(budgetBytes: number): boolean {
    assert(!this.#txnOpen, "A compaction step must not run within a transaction");
    this.#parts.scrubStep(this.#compactRevision, budgetBytes);
    return !this.compacting;
  }

  /**
   * Advances the revision without changing any key. A store restored from a backup uses this to
   * avoid reusing revisions that clients saw after the backup was taken.
   */
  skipRevisions(count: number): void {
    assert(!this.#txnOpen, "Revisions must not be skipped within a transaction");
    assert(Number.isSafeInteger(this.#revision + count), "Revisions are safe integers");
    this.#revision += count;
    this.#visibleRevision = this.#revision;
    // A single step, as for a write that changes no key, passes over no revision.
    if (count <= 1) return;
    for (const listener of this.listeners) listener.onSkip?.(this.#revision - count);
  }

  /**
   * Takes a snapshot: a header and the log's segments. Sealed segments are shared, not copied, so
   * the caller must not modify them. Equal IDs mean equal bytes, so a receiver fetches only the
   * segments that it lacks.
   */
  snapshot(): Snapshot {
    assert(!this.#txnOpen, "A snapshot must not be taken within a transaction");
    const segments = this.memory.log.segments.filter((segment) => segment.count > 0).map(
      (segment) => {
        const { id, length: byteLength, sealed } = segment;
        const used = segment.bytes.subarray(0, byteLength);
        return { id, byteLength, bytes: sealed ? used : used.slice() };
      },
    );
    const ids = segments.map(({ id }) => id);
    const header = encodeHeader({
      revision: this.#revision,
      compactRevision: this.#compactRevision,
      scrub: this.memory.scrub,
      tailIsEmpty: this.#parts.log.tail.count === 0,
      ids,
    });
    return { header, segments };
  }

  /**
   * Replaces the store with a snapshot, taking ownership of the segments' bytes. Returns the keys
   * that the caller must attach to their leases.
   *
   * @throws {CorruptedSnapshotError} If the snapshot is corrupted. The store is then unchanged.
   */
  restore(header: Uint8Array, segments: readonly Uint8Array[]): readonly LeasedKey[] {
    const pass = this.beginRestore(header, segments.map((bytes) => ({ bytes })));
    while (!pass.step());
    this.endRestore(pass);
    return pass.leased;
  }

  /**
   * Starts a restore that runs in steps. The store is unchanged until `endRestore`.
   *
   * @param segments One slot per segment. The first steps consume one each, so the caller can fill
   * them just in time.
   * @param areVerified Whether the caller has already verified the segments against checksums.
   */
  beginRestore(
    header: Uint8Array,
    segments: readonly { readonly bytes: Uint8Array }[],
    areVerified = false,
  ): RestorePass {
    const { segmentBytes } = this.#options;
    const { hashSeed } = this;
    return new RestorePass(header, segments, { hashSeed, segmentBytes, areVerified });
  }

  /** Replaces the store's contents with the result of a completed restore or import. */
  endRestore({ header, log, table, tree }: RestoredParts): void {
    assert(!this.#txnOpen, "A snapshot must not be restored within a transaction");
    assert(this.#parts instanceof MemoryContainers, "A paged store is opened again, not restored");
    const revisionBefore = this.#revision;
    this.#parts = new MemoryContainers(log, table, tree, header.scrub);
    this.#revision = this.#visibleRevision = header.revision;
    this.#compactRevision = header.compactRevision;
    for (const listener of this.listeners) listener.onRestore(revisionBefore);
  }

  // The remaining members are internal to the MVCC module.

  /** The seed of the in-memory key hash. */
  get hashSeed(): number {
    return this.#options.hashSeed ?? 0;
  }

  /** See {@linkcode MvccOptions.isPartial}. */
  get isPartial(): boolean {
    return this.#options.isPartial ?? false;
  }

  /** The records and their indexes. */
  get parts(): Containers {
    return this.#parts;
  }

  /** The same, for snapshots and other work that only a store in memory does. */
  get memory(): MemoryContainers {
    assert(this.#parts instanceof MemoryContainers, "A paged store has no containers in memory");
    return this.#parts;
  }

  /** The records. */
  get log(): RecordLog {
    return this.#parts.log;
  }

  /** The index from key to newest record. */
  get table(): KeyLookup {
    return this.#parts.table;
  }

  /** The ordered index of keys. */
  get tree(): KeyOrder {
    return this.#parts.tree;
  }

  /**
   * The revision that reads see. After a transaction's first write, it is that transaction's
   * revision.
   */
  get visibleRevision(): number {
    return this.#visibleRevision;
  }

  /** Makes the open transaction's revision visible to reads. */
  setVisible(revision: number): void {
    this.#visibleRevision = revision;
  }

  /**
   * Ends the open transaction. If it made changes, advances the revision and notifies the
   * listeners.
   */
  endTxn(changes: number): void {
    this.#txnOpen = false;
    if (changes === 0) return;
    this.#revision++;
    for (const listener of this.listeners) listener.onCommit(this.#revision, changes);
  }

  /** See {@linkcode StoreView.locate}. */
  locate(entry: number, revision: number, subBefore = Infinity): boolean {
    const { table, log } = this.#parts;
    if (revision === this.#visibleRevision && subBefore === Infinity) {
      if (table.alive(entry) === 0) return false;
      log.segment = table.segment(entry);
      log.offset = table.offset(entry);
      return true;
    }
    return log.seekWithin(table.segment(entry), table.offset(entry), revision, subBefore) &&
      !log.segment.isTombstone(log.offset);
  }
}
