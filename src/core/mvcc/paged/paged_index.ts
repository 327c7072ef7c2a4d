import { assert } from "../../../base/assert.ts";
import { equalBytes } from "../../../base/bytes.ts";
import type { KeyCursor, KeyLookup, KeyOrder } from "../containers.ts";
import type { KeyInterval } from "../key_interval.ts";
import type { Segment } from "../segment.ts";
import type { PagedLog } from "./paged_log.ts";
import { PagedCursor, PagedTree, type TreeEntry } from "./paged_tree.ts";
import type { Pager } from "./pager.ts";
import { COUNT, SIZE } from "./tree_node.ts";

/** The main revision as a double, then the sub-revision as a u32. */
const REVISION_BYTES = 12;
/** Entries are positive 31-bit numbers, like those of the index in memory. */
const ENTRY_MASK = 0x3fff_ffff;
/** The budget units for reading a key, which usually reads a page. */
export const KEY_UNITS = 32;

/** The key that was looked up last. */
interface Found {
  readonly key: Uint8Array;
  readonly main: number;
  readonly sub: number;
  readonly isAlive: boolean;
  /** The segment of the newest record, once it has been read. */
  segment: Segment | null;
}

/**
 * The keys of a store in one paged tree: key → revision of its newest record. A live key has a
 * count of 1, and the bytes of its key and value as its size.
 *
 * An entry is valid only until the next lookup, so a cursor returns one at a time.
 */
export class PagedIndex implements KeyLookup, KeyOrder {
  readonly chunkEntriesMax = 1;
  readonly isOrdered = true;
  readonly keys: PagedTree;
  readonly #log: PagedLog;
  readonly #value = new DataView(new ArrayBuffer(REVISION_BYTES));
  readonly #valueBytes = new Uint8Array(this.#value.buffer);
  #entry = 0;
  #found: Found | null = null;
  /** The tree's version when a cursor returned the current entry, otherwise -1. */
  #cursorVersion = -1;

  constructor(pager: Pager, log: PagedLog) {
    this.keys = new PagedTree(pager);
    this.#log = log;
  }

  #open(key: Uint8Array, { leaf, at }: TreeEntry): number {
    const valueAt = leaf.valueAt(at);
    const main = leaf.view.getFloat64(valueAt, true);
    const sub = leaf.view.getUint32(valueAt + 8, true);
    this.#found = { key, main, sub, isAlive: leaf.weight(at, COUNT) === 1, segment: null };
    this.#cursorVersion = -1;
    return this.#entry = (this.#entry + 1) & ENTRY_MASK;
  }

  #resolve(entry: number): Found {
    assert(entry === this.#entry && this.#found !== null, "An entry expires at the next lookup");
    return this.#found;
  }

  get aliveCount(): number {
    return this.keys.count;
  }

  get aliveBytesTotal(): number {
    return this.keys.size;
  }

  find(key: Uint8Array): number {
    const found = this.keys.find(key);
    return found === null ? -1 : this.#open(key, found);
  }

  findRecord(segment: Segment, offset: number): number {
    const key = segment.key(offset);
    const isCurrent = this.#cursorVersion === this.keys.version &&
      equalBytes(this.key(this.#entry), key);
    return isCurrent ? this.#entry : this.find(key);
  }

  get foundAlive(): boolean {
    return this.#resolve(this.#entry).isAlive;
  }

  get foundSegment(): Segment {
    return this.segment(this.#entry);
  }

  get foundOffset(): number {
    return this.offset(this.#entry);
  }

  alive(entry: number): number {
    return this.#resolve(entry).isAlive ? 1 : 0;
  }

  key(entry: number): Uint8Array {
    return this.#resolve(entry).key;
  }

  segment(entry: number): Segment {
    const found = this.#resolve(entry);
    found.segment ??= this.#log.segmentAt(found.main, found.sub);
    assert(found.segment !== null, "A key's newest record must be in a page");
    return found.segment;
  }

  offset(entry: number): number {
    const { main, sub } = this.#resolve(entry);
    const offset = this.segment(entry).find(main, sub);
    assert(offset >= 0, "A key's newest record must exist");
    return offset;
  }

  /** `set` inserts the key, both for lookups and in order. */
  insert(): number {
    return this.#entry;
  }

  set(_entry: number, segment: Segment, offset: number, alive: boolean): void {
    const key = segment.key(offset);
    const aliveBytes = alive ? key.length + segment.valueBytes(offset) : 0;
    this.setNewest(key, segment.main(offset), segment.sub(offset), aliveBytes);
    this.#found = null;
  }

  /**
   * Sets a key's newest record. `aliveBytes` is the size of key and value, or 0 for a tombstone.
   */
  setNewest(key: Uint8Array, main: number, sub: number, aliveBytes: number): void {
    this.#value.setFloat64(0, main, true);
    this.#value.setUint32(8, sub, true);
    this.keys.set(key, this.#valueBytes, aliveBytes > 0 ? 1 : 0, aliveBytes);
  }

  /** Removes a key if this tombstone is its newest record. */
  removeIfNewest(segment: Segment, offset: number): void {
    const entry = this.findRecord(segment, offset);
    if (entry < 0) return;
    const { key, main, sub } = this.#resolve(entry);
    if (main === segment.main(offset) && sub === segment.sub(offset)) this.keys.remove(key);
  }

  /** `set` has already adjusted the counts. */
  adjustAlive(): void {}

  // Prefetching into the CPU cache gains nothing beside the cost of a page.

  touch(): number {
    return 0;
  }

  expect(): void {}

  touchExpected(): void {}

  order(): boolean {
    return true;
  }

  rank(key: Uint8Array): number {
    return this.keys.sumBefore(key, COUNT);
  }

  keyAtRank(rank: number): Uint8Array {
    const { leaf, at } = this.keys.entryAtSum(rank, COUNT);
    return leaf.key(at);
  }

  countAlive({ start, end }: KeyInterval): number {
    return this.keys.sumBefore(end, COUNT) - this.keys.sumBefore(start, COUNT);
  }

  aliveBytes({ start, end }: KeyInterval): number {
    return this.keys.sumBefore(end, SIZE) - this.keys.sumBefore(start, SIZE);
  }

  /** The size of a key and its value, or 0 if it is not alive. */
  aliveBytesOf(key: Uint8Array): number {
    const found = this.keys.find(key);
    return found === null ? 0 : found.leaf.weight(found.at, SIZE);
  }

  range({ start, end }: KeyInterval): KeyCursor {
    const entries = new PagedCursor(this.keys, start, end);
    const next = (onlyAlive: boolean): number => {
      const found = entries.next(onlyAlive);
      if (found === null) return -1;
      cursor.visited += KEY_UNITS;
      const entry = this.#open(entries.key, found);
      this.#cursorVersion = this.keys.version;
      return entry;
    };
    const cursor = {
      visited: 0,
      nextAlive: () => next(true),
      fill: (chunk: Uint32Array, onlyAlive = false) => {
        assert(chunk.length === this.chunkEntriesMax, "A paged cursor returns one entry at a time");
        const entry = next(onlyAlive);
        if (entry < 0) return 0;
        chunk[0] = entry;
        return 1;
      },
    };
    return cursor;
  }
}
