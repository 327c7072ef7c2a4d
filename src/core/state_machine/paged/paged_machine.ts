/**
 * A state machine whose keys, history and leases are in pages, so that it can exceed memory and
 * opens in constant time. It needs a synchronous medium that no other instance uses.
 *
 * {@linkcode PagedMachine} takes checkpoints in place of snapshots. `PagedBackup` streams its state
 * as an ordinary snapshot file, and `PagedImport` builds one from such a file.
 *
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { ByteReader } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import { LEVEL, PAGED_LEVEL, unpagedLevel } from "../../../base/level.ts";
import { HashPass } from "../../mvcc/hash_kv.ts";
import { hashBytes } from "../../mvcc/index/key_hash.ts";
import { PagedContainers } from "../../mvcc/paged/paged_containers.ts";
import { ACCESS_BYTES } from "../../mvcc/paged/paged_scrub.ts";
import { type PageCounts, Pager, type PagingOptions } from "../../mvcc/paged/pager.ts";
import { CorruptedSnapshotError } from "../../mvcc/segment.ts";
import { FIRST_REVISION, MvccStore, NEVER_COMPACTED } from "../../mvcc/store.ts";
import { KnownDatabases } from "../databases/known_databases.ts";
import type { Freezer, FrozenData } from "../freezer.ts";
import { type AppliedBatch, Machine, type MachineOptions, type MachineStart } from "../machine.ts";
import {
  CHECKPOINT_VERSION,
  guarded,
  type MachineSnapshot,
  openHeader,
  PART_NAME,
  restoreTables,
  type SnapshotPart,
  writeHeader,
} from "../machine_snapshot.ts";
import type { SnapshotOrigin } from "../snapshot_file.ts";
import { type BackupContent, PagedBackup } from "./paged_backup.ts";
import { EntryCost } from "./entry_cost.ts";
import { PagedLeases } from "./paged_leases.ts";
import { PagedSalvage } from "./paged_salvage.ts";

/** The accesses to records and keys in one slice of compaction, each of which may read a page. */
const SLICE_ACCESSES = 96;
/** A record costs compaction up to this many accesses, so a batch removes as much as it adds. */
const ACCESSES_PER_RECORD = 3;
/** The accesses of compaction in a batch without writes. */
const BATCH_ACCESSES_MIN = 8;
/** A checkpoint is due once it would reclaim this many pages, which bounds its cost. */
const RECLAIMABLE_PAGES_MAX = 2_048;
/** It is also due after this much `Pager.work`, that of changing about 25,000 keys. */
const UNSAVED_WORK_MAX = 262_144;
/** The memory for changed pages that the medium refuses. A committed entry may exceed it. */
const REFUSED_BYTES_MAX = 16 * 1_048_576;

/** The state at one log index. It has no segments, because the header refers to pages. */
export interface Checkpoint extends MachineSnapshot {
  /**
   * Reports that the checkpoint is durable and has replaced all earlier ones, whose pages are then
   * overwritten. If that is in doubt, it must not be called.
   */
  published(): void;
}

/** The pages of a machine, and the containers in them. */
export interface PagedState extends MachineStart {
  readonly pager: Pager;
  readonly parts: PagedContainers;
  readonly leases: PagedLeases;
}

/** Returns the state of an empty machine. */
export function emptyState(pager: Pager): PagedState {
  const parts = new PagedContainers(pager);
  return {
    pager,
    parts,
    leases: new PagedLeases(pager, parts.table),
    beginRevocation: () => null,
    level: PAGED_LEVEL,
    revision: FIRST_REVISION,
    compactRevision: NEVER_COMPACTED,
  };
}

function contentOf({ parts: { log, scrub }, leases }: PagedState): BackupContent {
  return {
    *records() {
      for (const reader = log.readFrom(0); reader.next();) yield reader;
    },
    recordBytes: log.bytesInUse,
    isScrubbed: !scrub.isWalking,
    leases: () => leases.list(),
    leaseCount: leases.size,
  };
}

/**
 * A machine with its data in pages. Its results never depend on the layout of the pages or on the
 * cache.
 *
 * Safety: a change that throws may have left the cached pages inconsistent, so the machine then
 * rejects every access to them. The last published checkpoint is unaffected.
 */
export class PagedMachine extends Machine implements Freezer {
  declare readonly leases: PagedLeases;
  readonly #pager: Pager;
  readonly #parts: PagedContainers;
  readonly #databases = new KnownDatabases(this.store);
  #unsavedWork = 0;
  /** Whether a checkpoint must delete all unused pages, once compaction is complete. */
  #isDefragmenting = false;

  /**
   * Use `create`, `open` or `PagedImport`.
   *
   * @param stored The tables after the leases, and the level that they were written at.
   */
  constructor(
    state: PagedState,
    options: MachineOptions = {},
    stored: { readonly tables: ByteReader; readonly level: number } | null = null,
  ) {
    super({ ...options, compactionStepBytes: BATCH_ACCESSES_MIN * ACCESS_BYTES }, state);
    this.#pager = state.pager;
    this.#parts = state.parts;
    assert(this.tables[0] === state.leases, "The leases must be the first table");
    if (stored !== null) restoreTables(stored.tables, stored.level, this.tables.slice(1));
  }

  /** Creates an empty machine. It overwrites any pages that the medium holds. */
  static create(paging: PagingOptions, options?: MachineOptions): PagedMachine {
    return new PagedMachine(emptyState(new Pager(paging)), options);
  }

  /**
   * Opens the last published checkpoint, without reading a page.
   *
   * @throws {CorruptedSnapshotError} If the header is corrupted.
   * @throws {UnknownLevelError} If its feature level is too high.
   */
  static open(
    header: Uint8Array,
    paging: PagingOptions,
    options: MachineOptions = {},
  ): PagedMachine {
    const { level, store, tables } = openHeader(header, options.levelMax ?? LEVEL);
    return guarded(() => {
      const reader = new ByteReader(store);
      if (reader.byte() !== CHECKPOINT_VERSION) {
        throw new CorruptedSnapshotError(PART_NAME, "not a checkpoint of a paged store");
      }
      const state = emptyState(new Pager({ ...paging, pageBytes: reader.varint() }));
      const [revision, compactRevision] = [reader.varint(), reader.varint() - 1];
      state.parts.load(reader);
      state.pager.restore(reader);
      state.leases.restore(tables);
      const start = { ...state, level, revision, compactRevision };
      return new PagedMachine(start, options, { tables, level });
    });
  }

  /** The operations on the medium since the machine was opened. */
  get counts(): Readonly<PageCounts> {
    return this.#pager.counts;
  }

  /** The unreadable page that keeps compaction from freeing space, if there is one. */
  get compactionBlockedBy(): Error | null {
    return this.#parts.scrub.blockedBy;
  }

  /** The estimated memory of the cached pages. */
  get cachedBytes(): number {
    return this.#pager.cachedBytes;
  }

  /** The changed pages that are only in memory. */
  get dirtyBytes(): number {
    return this.#pager.dirtyBytes;
  }

  /**
   * Set while the medium refuses so many of those pages that no further entry should be admitted.
   */
  get refusal(): { readonly error: unknown } | null {
    return this.dirtyBytes > REFUSED_BYTES_MAX ? this.#pager.refusal : null;
  }

  /**
   * The `Pager.work` of the changes since the last published checkpoint, which a restart repeats.
   */
  get unsavedWork(): number {
    return this.#unsavedWork;
  }

  /**
   * Whether a checkpoint would reclaim or save enough to be worth taking, even at the same log
   * index.
   */
  get needsCheckpoint(): boolean {
    return this.#pager.reclaimableCount >= RECLAIMABLE_PAGES_MAX ||
      this.#unsavedWork >= UNSAVED_WORK_MAX || this.refusal !== null ||
      this.#isDefragmenting && !this.isCompacting;
  }

  /** Starts the estimate for an entry that would be applied next. */
  beginEstimate(): EntryCost {
    const { pageBytes } = this.#pager;
    const { store, leases, auth } = this;
    return new EntryCost({
      store,
      leases,
      auth,
      databases: this.#databases,
      parts: this.#parts,
      pageBytes,
    });
  }

  #change<T>(change: () => T): T {
    this.#pager.requireUsable();
    const workBefore = this.#pager.work;
    try {
      const result = change();
      this.#unsavedWork += this.#pager.work - workBefore;
      return result;
    } catch (error) {
      this.#pager.fail(error);
      throw error;
    }
  }

  /** Applies a batch, and advances compaction in proportion to its writes. */
  override apply(data: Uint8Array): AppliedBatch {
    return this.#change(() => {
      const { log } = this.#parts;
      const countBefore = log.appendedCount;
      const applied = super.apply(data);
      const accesses = (log.appendedCount - countBefore) * ACCESSES_PER_RECORD;
      if (accesses > BATCH_ACCESSES_MIN) {
        this.store.compactStep(Math.min(accesses, SLICE_ACCESSES) * ACCESS_BYTES);
      }
      return applied;
    });
  }

  /** Runs some milliseconds of compaction between two batches. Returns whether it is complete. */
  compactSlice(): boolean {
    return this.#change(() => this.store.compactStep(SLICE_ACCESSES * ACCESS_BYTES));
  }

  /**
   * Makes compaction remove every compacted record, however little of its page that frees. The
   * first checkpoint after that also deletes the unused pages.
   */
  defragment(): void {
    this.#parts.scrub.purge();
    this.#isDefragmenting = true;
  }

  /** Frees all the space in the medium that can be freed without a checkpoint. */
  deleteUnusedPages(): void {
    this.#pager.deleteUnused();
  }

  /**
   * Writes all changed pages, and returns the header that refers to them.
   *
   * @param options.keepsUnused Whether some unused pages stay in the medium, for reuse.
   * @throws If the medium fails. The machine stays usable.
   */
  checkpoint({ keepsUnused = true } = {}): Checkpoint {
    const writer = new ByteWriter(1_024);
    writer.byte(CHECKPOINT_VERSION);
    writer.varint(this.#pager.pageBytes);
    writer.varint(this.store.revision);
    writer.varint(this.store.compactRevision + 1);
    this.#change(() => this.#parts.save(writer));
    const epoch = this.#pager.checkpoint(writer);
    const savedWork = this.#unsavedWork;
    const endsDefragment = this.#isDefragmenting && !this.isCompacting;
    return {
      header: writeHeader(this.level, writer.view(), this.tables, false),
      segments: [],
      published: () => {
        this.#unsavedWork -= savedWork;
        if (endsDefragment && !this.isCompacting) this.#isDefragmenting = false;
        this.#pager.published(epoch, keepsUnused && !endsDefragment);
      },
    };
  }

  /** Freezes the current state for a backup. Until its `release`, replaced pages are not reused. */
  beginBackup(origin: SnapshotOrigin): PagedBackup {
    const { state, release } = this.#freeze();
    return this.#backupOf(contentOf(state), state, this.tables.slice(1), origin, release);
  }

  /**
   * Like `beginBackup`, for what is readable. `salvage.check` must end before the backup is
   * measured.
   */
  beginSalvage(
    origin: SnapshotOrigin,
  ): { salvage: PagedSalvage; revision: number; backup: PagedBackup } {
    const { state: { parts, leases, revision }, release } = this.#freeze();
    const salvage = new PagedSalvage(parts, leases);
    // A watch may start at the compact revision, so that must be one without events.
    const start = { revision: revision + 1, compactRevision: revision + 1 };
    // Safety: no journal has recorded the loss of keys, so none can rebuild an earlier state.
    const restarted = this.journals.restartedAt(start.revision);
    const tables = this.tables.slice(1).map((it) => it === this.journals ? restarted : it);
    return { salvage, revision, backup: this.#backupOf(salvage, start, tables, origin, release) };
  }

  #backupOf(
    content: BackupContent,
    { revision, compactRevision }: Pick<PagedState, "revision" | "compactRevision">,
    parts: readonly Pick<SnapshotPart, "snapshot">[],
    origin: SnapshotOrigin,
    release: () => void,
  ): PagedBackup {
    // The paged level changes only how state is stored, so the previous release can restore the
    // backup.
    const level = unpagedLevel(this.level);
    const tables = new ByteWriter(1_024);
    for (const part of parts) part.snapshot(tables, level, true);
    const state = { content, leaseClockMs: this.leases.clockMs, level, revision, compactRevision };
    return new PagedBackup({ ...state, tables: tables.view() }, origin, release);
  }

  /** A hash may take minutes, so it has no timeout, and no later compaction interrupts it. */
  beginFrozenHash(revision: number): { pass: HashPass; msMax: number; release(): void } {
    const { state, release } = this.#freeze();
    return { pass: new HashPass(new MvccStore({}, state), revision), msMax: Infinity, release };
  }

  /** Freezes the current data for an export. Until its `release`, replaced pages are not reused. */
  freezeData(): FrozenData {
    const { state, release } = this.#freeze();
    return { ...contentOf(state), sortLeases: () => true, release };
  }

  #freeze(): { readonly state: PagedState; release(): void } {
    const roots = new ByteWriter(1_024);
    this.#change(() => this.#parts.save(roots));
    this.leases.snapshot(roots);
    const { pager, release } = this.#pager.pin();
    const { revision, compactRevision } = this.store;
    const state = { ...emptyState(pager), revision, compactRevision };
    const reader = new ByteReader(roots.view());
    state.parts.load(reader);
    state.leases.restore(reader);
    return { state, release };
  }

  /** A digest of the revisions, the counts and the tables in memory. It reads no page. */
  override hash(): number {
    const writer = new ByteWriter(1_024);
    const { store, leases } = this;
    for (const number of [store.revision, store.compactRevision + 1, store.keyCount]) {
      writer.varint(number);
    }
    for (const number of [leases.clockMs, leases.size, leases.attachedKeyCount]) {
      writer.varint(number);
    }
    for (const table of this.tables.slice(1)) table.snapshot(writer, this.level, false);
    return hashBytes(writer.view(), 0);
  }
}
