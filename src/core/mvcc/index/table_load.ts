import { BUCKET_WORDS, type KeyTable, SHARD_SHIFT, SHARDS } from "./key_table.ts";
import type { Segment } from "../segment.ts";

/** The records loaded per step, a few milliseconds of work. */
const RECORDS_PER_STEP = 4_096;
const CAPACITY_MIN = 4 * BUCKET_WORDS;

/**
 * Bulk-loads a restored log into an empty table. Records are first grouped by shard, and then the
 * shards are filled in turn.
 *
 * Why: in a large table every lookup is a cache miss, but a single shard fits in the CPU cache.
 */
export class TableLoad {
  /** By record number: `(entry + 1) * 2 + alive` for a key's first record, otherwise 0. */
  entries: Uint32Array = new Uint32Array(0);
  readonly #table: KeyTable;
  /** For each shard, the input to `KeyTable.fill`, and the number of words used. */
  readonly #shards: Uint32Array[] = Array(SHARDS).fill(new Uint32Array(0));
  readonly #words = new Uint32Array(SHARDS);
  #recordCount = 0;
  #filledCount = 0;

  constructor(table: KeyTable) {
    this.#table = table;
  }

  /** Adds the records of the next segment. */
  add(segment: Segment): void {
    for (let i = 0; i < segment.count; i++) {
      const offset = segment.offsetAt(i);
      const hash = this.#table.hashOf(segment, offset);
      const tombstone = segment.isTombstone(offset);
      if (tombstone) segment.becomesGarbage(segment.main(offset) + 1);
      else this.#table.aliveBytesTotal += segment.keyValueBytes(offset);
      const number = hash >>> SHARD_SHIFT;
      const at = this.#words[number];
      this.#words[number] += BUCKET_WORDS;
      const shard = this.#withCapacity(number);
      shard[at] = hash;
      shard[at + 1] = ++this.#recordCount;
      shard[at + 2] = segment.slot;
      shard[at + 3] = offset * 2 + (tombstone ? 0 : 1);
    }
  }

  #withCapacity(number: number): Uint32Array {
    const shard = this.#shards[number];
    if (this.#words[number] <= shard.length) return shard;
    const larger = new Uint32Array(Math.max(CAPACITY_MIN, shard.length * 2));
    larger.set(shard);
    return this.#shards[number] = larger;
  }

  /**
   * Fills more shards, once all segments have been added. Returns whether the table is complete.
   */
  step(): boolean {
    if (this.#filledCount === 0) this.entries = new Uint32Array(this.#recordCount);
    for (let records = 0; records < RECORDS_PER_STEP && this.#filledCount < SHARDS;) {
      const number = this.#filledCount++;
      const words = this.#words[number];
      records += words / BUCKET_WORDS;
      this.#table.fill(number, this.#shards[number].subarray(0, words), this.entries);
      this.#shards[number] = new Uint32Array(0);
    }
    return this.#filledCount === SHARDS;
  }
}
