import { type ScrubState, scrubStep } from "./compaction.ts";
import type { Containers, ReadBounds } from "./containers.ts";
import type { KeyTable } from "./index/key_table.ts";
import type { KeyTree } from "./index/key_tree.ts";
import type { KeyInterval } from "./key_interval.ts";
import type { RevisionLog } from "./revision_log.ts";

/**
 * A record of history counts as this many scanned keys. It costs about two, and the range may have
 * to scan its interval afterwards anyway.
 */
const RECORD_COST_KEYS = 4;
/** A record's key is compared with both bounds. This many of their bytes cost one further key. */
const BOUND_BYTES_PER_KEY = 64;

/** Results refer to the store's own records, so their size costs a read nothing. */
const BOUNDS: ReadBounds = {
  unitBytes: Infinity,
  surplusBytesMax: Infinity,
  shortTxnKeysMax: Infinity,
  searchedKeysMax: Infinity,
  searchedBytesMax: Infinity,
  watchStepBytes: Infinity,
  watchHeldBytes: Infinity,
  revisionEventsMax: Infinity,
  revisionBytesMax: Infinity,
  // A few seconds of changes of a very busy store.
  feedCacheBytes: 16 * 1_048_576,
};

/** The records and keys of a store, in memory. */
export class MemoryContainers implements Containers {
  readonly log: RevisionLog;
  readonly table: KeyTable;
  readonly tree: KeyTree;
  readonly bounds = BOUNDS;
  readonly indexBytes = 0;
  /** The progress of removing compacted records, or null if there are none to remove. */
  scrub: ScrubState | null;

  constructor(log: RevisionLog, table: KeyTable, tree: KeyTree, scrub: ScrubState | null) {
    this.log = log;
    this.table = table;
    this.tree = tree;
    this.scrub = scrub;
  }

  get isScrubbing(): boolean {
    return this.scrub !== null;
  }

  beginScrub(revision: number): void {
    // Only sealed segments can be rewritten, and in a small store the tail holds every record.
    this.log.sealTail();
    this.scrub = { endMain: revision + 1, done: 0 };
  }

  scrubStep(compactRevision: number, budgetBytes: number): void {
    const { log, table, tree, scrub } = this;
    if (scrub && scrubStep(log, table, tree, compactRevision, scrub, budgetBytes)) {
      this.scrub = null;
    }
  }

  rangeCost(keyCount: number): number {
    return keyCount;
  }

  valueCost(): number {
    return 1;
  }

  isHistoryCheaper(revision: number, interval: KeyInterval): boolean {
    // Counting in a restored tree would first finish its sorting, in one turn of the event loop.
    if (!this.tree.isOrdered) return false;
    const boundBytes = interval.start.length + (interval.end?.length ?? 0);
    const keysPerRecord = RECORD_COST_KEYS + boundBytes / BOUND_BYTES_PER_KEY;
    const recordsMax = this.tree.countAlive(interval) / keysPerRecord;
    return this.log.countFrom(revision + 1, recordsMax) < recordsMax;
  }

  findReplaced(): null {
    return null;
  }

  isReadFailure(): boolean {
    return false;
  }
}
