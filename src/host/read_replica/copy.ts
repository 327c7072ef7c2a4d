import type { ClockReading } from "../../base/clock_reading.ts";
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import type { StepBudget } from "../../base/step_budget.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { KvorumError } from "../../client/errors.ts";
import { reportsFailovers } from "../../client/watch/watch_history.ts";
import { ImportPass } from "../../core/mvcc/import_pass.ts";
import type { KeySet } from "../../core/mvcc/key_set.ts";
import { MvccStore } from "../../core/mvcc/store.ts";
import { WatchHub } from "../../core/mvcc/watch/watch_hub.ts";
import type { ResponseHeader } from "../../proto/header.ts";
import type { History } from "../../proto/history.ts";
import { type Event, EventType, type KeyValue } from "../../proto/kv.ts";

/**
 * Import work done synchronously before time slicing starts. It covers a few thousand keys, the
 * size of most read replicas.
 */
const FIRST_UNITS = 131_072;
/** The cost of applying one event, in scheduler units. */
const CHANGE_UNITS = 8;
/**
 * History is kept for this many changed bytes, or for a quarter of the store's size if that is
 * more.
 */
const HISTORY_BYTES = 4_194_304;
/** The approximate size of an event without its key and value. */
const CHANGE_BYTES = 64;

/** The date of a copy that the cluster has never confirmed. Its age is `Infinity`. */
export const NEVER_CONFIRMED: ClockReading = [-Infinity, -Infinity];

/** Describes what a copy covers and where it came from. */
interface CopyOptions {
  /** The replicated ranges. A key that is inside them but not in the store does not exist. */
  readonly keys: KeySet;
  /** The header of the server's responses. Its revision is ignored. */
  readonly header: ResponseHeader;
  /** The storage identities of the cluster's members. */
  readonly instances: number[];
  /** The copy has every write that was acknowledged before this time. */
  readonly asOf: ClockReading;
}

/** A watch or feed that reads from a copy and must end when the copy is replaced. */
export interface CopyReader {
  /** The copy receives no more changes. If `isForbidden`, nothing more may be read from it. */
  retire(isForbidden: boolean): void;
  /** The history has changed. Only a new stream tells the client, so this one must end now. */
  interrupt(): void;
}

/**
 * A read replica's data: the selected keys, with the cluster's own revisions, versions and leases.
 * Only the cluster has the history up to and including the store's compact revision.
 */
export class Copy {
  readonly keys: KeySet;
  readonly store: MvccStore;
  readonly watches: WatchHub;
  /** The revision at which the copy was loaded. Deletions made at that revision are unknown. */
  readonly beganAt: number;
  /** The readers to notify when the copy is retired. */
  readonly readers: Set<CopyReader> = new Set();
  header: ResponseHeader;
  instances: number[];
  /** `instances` by member ID, if the server reports that. */
  history: History | undefined;
  asOf: ClockReading;
  /** Whether authentication was disabled. If so, any client may read the copy, also offline. */
  isOpen = false;
  /** Whose credentials the cluster accepted for it: see `copy_owner.ts`. */
  owner: Uint8Array = EMPTY_BYTES;
  /**
   * Bytes changed since the revision `mark`. When they are many, history before `mark` is dropped.
   */
  changedBytes = 0;
  mark: number;
  /** The last revision that changed one of the copy's keys. */
  changedAt: number;

  constructor(store: MvccStore, { keys, header, instances, asOf }: CopyOptions) {
    this.store = store;
    this.keys = keys;
    this.header = header;
    this.instances = instances;
    this.asOf = asOf;
    this.watches = new WatchHub(store);
    this.beganAt = store.compactRevision;
    this.mark = this.changedAt = store.revision;
  }

  /** Builds a copy from all keys at `revision`. Takes ownership of `kvs`. */
  static async of(
    kvs: KeyValue[],
    revision: number,
    hashSeed: number,
    options: CopyOptions,
    slices: SliceScheduler,
  ): Promise<Copy> {
    const pass = new ImportPass(kvs, revision, hashSeed);
    if (!pass.step({ units: FIRST_UNITS })) {
      await slices.finish((budget) => pass.step(budget) || null);
    }
    const store = new MvccStore({ hashSeed, isPartial: true });
    store.endRestore(pass);
    return new Copy(store, options);
  }

  /** The response header for a revision. */
  headerAt(revision: number): ResponseHeader {
    return { ...this.header, revision };
  }

  /** The copy has every change up to this revision. */
  get revision(): number {
    return this.store.revision;
  }

  /**
   * Applies all events up to `revision`.
   * @throws {KvorumError} `DATA_LOSS` if the events do not follow from the copy's state
   */
  async apply(events: readonly Event[], revision: number, slices: SliceScheduler): Promise<void> {
    let from = 0;
    const step = (budget: StepBudget) => {
      while (budget.units > 0 && this.watches.deliver(budget)) {
        if (from === events.length) return true;
        const main = revisionOf(events[from]);
        let to = from + 1;
        while (to < events.length && revisionOf(events[to]) === main) to++;
        budget.units -= (to - from) * CHANGE_UNITS;
        this.#skipTo(main - 1);
        this.#commit(events, from, to);
        from = to;
      }
      return null;
    };
    if (step(slices.spare) === null) await slices.finish(step);
    this.#skipTo(revision);
    this.#trimHistory();
  }

  /** Compacts the history before a revision. */
  compactBefore(revision: number): void {
    const { store } = this;
    while (store.compacting) store.compactStep(Infinity);
    store.compact(Math.min(revision, store.revision));
  }

  /**
   * Takes the history of a feed that resumes this copy.
   *
   * Safety: a database's history names the timeline and the instance that the events come from.
   */
  continueIn(instances: number[], history: History | undefined): void {
    if (reportsFailovers(history?.members ?? []) && `${instances}` !== `${this.instances}`) {
      for (const reader of this.readers) reader.interrupt();
    }
    this.instances = instances;
    this.history = history;
  }

  /** Ends all readers, because the copy has been replaced or dropped. */
  retire(isForbidden: boolean): void {
    for (const reader of this.readers) reader.retire(isForbidden);
  }

  /** Applies the events of one revision. */
  #commit(events: readonly Event[], from: number, to: number): void {
    const txn = this.store.begin();
    let isSame = true;
    for (let i = from; i < to; i++) {
      const { type, kv } = events[i];
      if (kv === undefined) continue;
      this.changedBytes += CHANGE_BYTES + kv.key.length + kv.value.length;
      if (type === EventType.DELETE) {
        isSame = txn.deleteRange(kv.key, EMPTY_BYTES) === 1 && isSame;
      } else {
        txn.put(kv.key, kv.value, kv.lease);
        const stored = txn.get(kv.key);
        isSame = stored?.version === kv.version && stored.createRevision === kv.createRevision &&
          isSame;
      }
    }
    txn.end();
    this.changedAt = this.revision;
    if (!isSame) throw diverged();
  }

  /** Skips revisions that changed only keys outside the copy. */
  #skipTo(revision: number): void {
    const count = revision - this.revision;
    if (count < 0) throw diverged();
    if (count > 0) this.store.skipRevisions(count);
  }

  #trimHistory(): void {
    const { store } = this;
    if (store.compacting) store.compactStep(1);
    else if (this.changedBytes > Math.max(HISTORY_BYTES, store.bytesInUse / 4)) {
      store.compact(this.mark);
      this.mark = store.revision;
      this.changedBytes = 0;
    }
  }
}

function revisionOf({ kv }: Event): number {
  return kv?.modRevision ?? 0;
}

function diverged(): KvorumError {
  return new KvorumError("DATA_LOSS", "the feed does not match the read replica's copy");
}
