/**
 * What the store needs of its containers. `MemoryContainers` and `PagedContainers` implement it.
 *
 * An _entry_ is a number that stands for an indexed key. In pages it is valid only until the next
 * lookup.
 */
import type { KeyInterval } from "./key_interval.ts";
import type { RecordLog } from "./record_log.ts";
import type { ReplacedRecords } from "./replaced_records.ts";
import type { Segment } from "./segment.ts";

/** Finds the newest record of a key. */
export interface KeyLookup {
  /** The number of live keys. */
  readonly aliveCount: number;
  /** The size of the live keys and their values. */
  readonly aliveBytesTotal: number;
  /** Returns a key's entry, or -1. On success, the `found…` getters and `set` refer to this key. */
  find(key: Uint8Array): number;
  /** Like `find`, for the key of a record. */
  findRecord(segment: Segment, offset: number): number;
  /** The segment of the newest record of the key last found. */
  readonly foundSegment: Segment;
  /** The offset of that record in its segment. */
  readonly foundOffset: number;
  /** Whether that record is a value, not a tombstone. */
  readonly foundAlive: boolean;
  /** Adds a new key and returns its entry. The caller must call `set` next. */
  insert(key: Uint8Array): number;
  /** Sets the newest record and the liveness of the key last found or inserted. */
  set(entry: number, segment: Segment, offset: number, alive: boolean): void;
  /** The segment of a key's newest record. */
  segment(entry: number): Segment;
  /** The offset of a key's newest record in its segment. */
  offset(entry: number): number;
  /** 1 when the key's newest record is a value, 0 when it is a tombstone. */
  alive(entry: number): number;
  /** An entry's key. */
  key(entry: number): Uint8Array;
  /** Hints that the records of `count` entries are about to be read. */
  touch(entries: Uint32Array, count: number): number;
  /** Hints that the key `bytes[start, end)` is about to be looked up. */
  expect(bytes: Uint8Array, start: number, end: number): void;
  /** Ends a batch of `expect` hints. */
  touchExpected(): void;
}

/** Keeps the entries of a {@linkcode KeyLookup} in key order, and counts the live ones. */
export interface KeyOrder {
  /** The most entries that one `fill` of a cursor may return. */
  readonly chunkEntriesMax: number;
  /** Whether background sorting has finished. */
  readonly isOrdered: boolean;
  /** Runs a few milliseconds of background sorting, and returns whether it has finished. */
  order(): boolean;
  /** Inserts a new key, after the lookup's `set`. */
  insert(key: Uint8Array, entry: number): void;
  /** Records that a key was recreated (+1) or deleted (-1), after the lookup's `set`. */
  adjustAlive(key: Uint8Array, entry: number, change: number): void;
  /** The number of live keys before `key`. */
  rank(key: Uint8Array): number;
  /** The live key with this rank, which must exist. */
  keyAtRank(rank: number): Uint8Array;
  /** The number of live keys in an interval. */
  countAlive(interval: KeyInterval): number;
  /** The size of the live keys and values in an interval, or null if only a scan can tell. */
  aliveBytes(interval: KeyInterval): number | null;
  /** A cursor over the entries of an interval. */
  range(interval: KeyInterval): KeyCursor;
}

/** Iterates over entries in key order. Keys may be deleted or recreated meanwhile. */
export interface KeyCursor {
  /** The work done so far, in budget units. */
  readonly visited: number;
  /** The next live entry, or -1 at the end. */
  nextAlive(): number;
  /** Fills `entries` with the next entries, optionally only live ones, and returns their count. */
  fill(entries: Uint32Array, onlyAlive?: boolean): number;
}

/** Where a store keeps its records and keys, and what reading them costs. */
export interface Containers {
  readonly log: RecordLog;
  readonly table: KeyLookup;
  readonly tree: KeyOrder;
  readonly bounds: ReadBounds;
  /** The size of the indexes, as far as it counts against the quota. */
  readonly indexBytes: number;
  /** Whether `scrubStep` has work to do. */
  readonly isScrubbing: boolean;
  /** Called at the store's `revision`, after its compact revision has advanced from `previous`. */
  beginScrub(revision: number, previous: number): void;
  /** Removes compacted records, reading about `budgetBytes`. */
  scrubStep(compactRevision: number, budgetBytes: number): void;
  /** The cost, in small keys, of reading `keyCount` live keys from `start` on. They must exist. */
  rangeCost(keyCount: number, start: Uint8Array): number;
  /** The cost, in small keys, of reading one key at an uncompacted revision, or at 0 for now. */
  valueCost(key: Uint8Array, revision: number): number;
  /**
   * Whether reading all history after a revision costs less than visiting the keys of an interval.
   */
  isHistoryCheaper(revision: number, interval: KeyInterval): boolean;
  /**
   * Starts to collect the records replaced through a revision. Null if looking each up is as fast.
   */
  findReplaced(through: number, compactRevision: number): ReplacedRecords | null;
  /** Whether a read threw this error because of the storage, so that other reads may continue. */
  isReadFailure(error: unknown): boolean;
}

/** The limits on the data that reads load and copy. */
export interface ReadBounds {
  /** Visiting this many bytes of records costs one budget unit. */
  readonly unitBytes: number;
  /** A range that prunes does so at the latest when it has taken this many further bytes. */
  readonly surplusBytesMax: number;
  /** A read-only transaction with more keys runs in steps. */
  readonly shortTxnKeysMax: number;
  /** The keys that one search for expired keys visits, and the bytes that it reads. */
  readonly searchedKeysMax: number;
  readonly searchedBytesMax: number;
  /** The history that a watcher reads in one step, and the events that its stream queues. */
  readonly watchStepBytes: number;
  /** The unread history of all streams together. Beyond it, each reads one response at a time. */
  readonly watchHeldBytes: number;
  /** The events of one revision that a watcher receives, and the bytes of their keys and values. */
  readonly revisionEventsMax: number;
  readonly revisionBytesMax: number;
  /** The size of the cache of encoded changes for read replicas. */
  readonly feedCacheBytes: number;
}
