/**
 * The store's key indexes. `KeyTable` finds a key by hash, and `KeyTree` keeps the table's entries
 * in key order for ranges. After a restore, `KeyOrdering` rebuilds the tree in steps.
 */
import { assert } from "../../../base/assert.ts";
import type { KeyLookup } from "../containers.ts";
import { hashBytes } from "./key_hash.ts";
import { AT_KEY_BYTES, KEY_BYTES_MASK, RECORD_HEADER_BYTES } from "../record.ts";
import type { RevisionLog } from "../revision_log.ts";
import type { Segment } from "../segment.ts";

/** The number of shards. Each grows separately, so no resize pauses for long. */
export const SHARDS = 256;
/** The top bits of a hash select the shard, and the low bits the bucket in it. */
export const SHARD_SHIFT = 24;
/**
 * A bucket is four words: hash, `entry + 1` (0 if free), segment slot, and `offset * 2 + alive`.
 */
const BUCKET_SHIFT = 2;
export const BUCKET_WORDS: number = 1 << BUCKET_SHIFT;
const BUCKETS_MIN = 4;
/** The shared empty shard: one free bucket, which ends every probe. */
const EMPTY_SHARD = new Uint32Array(BUCKET_WORDS);
/** The maximum number of keys in one prefetch batch. */
export const PREFETCH_KEYS_MAX = 64;
/** Entry addresses are stored in fixed-size pages, so growth never copies them. */
const PAGE_BITS = 12;
const PAGE_ENTRIES = 1 << PAGE_BITS;

/**
 * The hash index of keys. Each key has an _entry_: a small integer that is stable while the key is
 * indexed. An entry holds the address of the key's newest record and whether the key is _alive_
 * (not deleted). Key bytes are read from that record, never copied.
 *
 * The table uses open addressing with linear probing. Buckets repeat the address, which saves a
 * cache miss per lookup.
 */
export class KeyTable implements KeyLookup {
  /** The size of the live keys and their values. */
  aliveBytesTotal = 0;
  readonly #log: RevisionLog;
  readonly #seed: number;
  readonly #shards: Uint32Array[] = [];
  readonly #shardSizes = new Uint32Array(SHARDS);
  /** By entry: pairs of segment slot and `offset * 2 + alive`. */
  readonly #pages: Uint32Array[] = [];
  #entriesMade = 0;
  #freeEntries: number[] = [];
  #aliveCount = 0;
  /** The shard and bucket of the last successful `find` or `insert`. */
  #shard: Uint32Array;
  #bucket = 0;
  /** The hashes in the current prefetch batch. */
  readonly #expected = new Uint32Array(PREFETCH_KEYS_MAX);
  #expectedCount = 0;
  /** Accumulates prefetched bytes, so that the compiler cannot eliminate the loads. */
  #touched = 0;

  /** @param seed The hash seed. Use a random one if untrusted clients choose keys. */
  constructor(log: RevisionLog, seed: number) {
    this.#log = log;
    this.#seed = seed >>> 0;
    for (let i = 0; i < SHARDS; i++) this.#shards.push(EMPTY_SHARD);
    this.#shard = EMPTY_SHARD;
  }

  /** The number of keys, including deleted ones that compaction has not removed yet. */
  get size(): number {
    return this.#entriesMade - this.#freeEntries.length;
  }

  /** The number of live keys. */
  get aliveCount(): number {
    return this.#aliveCount;
  }

  /** Returns a key's entry, or -1. On success, the `found…` getters and `set` refer to this key. */
  find(key: Uint8Array): number {
    return this.#find(key, 0, key.length);
  }

  /** Like `find`, for the key of a record. */
  findRecord(segment: Segment, offset: number): number {
    const start = offset + RECORD_HEADER_BYTES;
    return this.#find(segment.bytes, start, start + segment.keyBytes(offset));
  }

  /** Like `find`, for an existing entry and the hash of its key. It reads no record. */
  findEntry(entry: number, hash: number): void {
    const shard = this.#shards[hash >>> SHARD_SHIFT];
    const mask = shard.length - BUCKET_WORDS;
    let bucket = (hash << BUCKET_SHIFT) & mask;
    while (shard[bucket + 1] !== entry + 1) {
      assert(shard[bucket + 1] !== 0, "An entry must be found by the hash of its key");
      bucket = (bucket + BUCKET_WORDS) & mask;
    }
    this.#shard = shard;
    this.#bucket = bucket;
  }

  #find(bytes: Uint8Array, start: number, end: number): number {
    const hash = hashBytes(bytes, this.#seed, start, end);
    const shard = this.#shards[hash >>> SHARD_SHIFT];
    const mask = shard.length - BUCKET_WORDS;
    for (let bucket = (hash << BUCKET_SHIFT) & mask;; bucket = (bucket + BUCKET_WORDS) & mask) {
      const found = shard[bucket + 1];
      if (found === 0) return -1;
      if (shard[bucket] === hash && this.#hasKey(shard, bucket, bytes, start, end)) {
        this.#shard = shard;
        this.#bucket = bucket;
        return found - 1;
      }
    }
  }

  #hasKey(shard: Uint32Array, bucket: number, key: Uint8Array, from: number, end: number): boolean {
    const { bytes, view } = this.#log.slot(shard[bucket + 2]);
    const offset = shard[bucket + 3] >>> 1;
    const keyBytes = view.getUint32(offset + AT_KEY_BYTES, true) & KEY_BYTES_MASK;
    if (keyBytes !== end - from) return false;
    const start = offset + RECORD_HEADER_BYTES;
    for (let i = 0; i < keyBytes; i++) if (bytes[start + i] !== key[from + i]) return false;
    return true;
  }

  /** The segment of the newest record of the key last found. */
  get foundSegment(): Segment {
    return this.#log.slot(this.#shard[this.#bucket + 2]);
  }

  /** The offset of that record in its segment. */
  get foundOffset(): number {
    return this.#shard[this.#bucket + 3] >>> 1;
  }

  /** Whether that record is a value, not a tombstone. */
  get foundAlive(): boolean {
    return (this.#shard[this.#bucket + 3] & 1) === 1;
  }

  /** Adds a new key and returns its entry. The caller must call `set` next. */
  insert(key: Uint8Array): number {
    const hash = hashBytes(key, this.#seed);
    const number = hash >>> SHARD_SHIFT;
    let shard = this.#shards[number];
    if (++this.#shardSizes[number] * BUCKET_WORDS * 4 > shard.length * 3) {
      const words = Math.max(BUCKETS_MIN * BUCKET_WORDS, shard.length * 2);
      shard = this.#shards[number] = resized(shard, words);
    }
    const entry = this.#newEntry();
    this.#shard = shard;
    this.#bucket = freeBucket(shard, hash);
    shard[this.#bucket] = hash;
    shard[this.#bucket + 1] = entry + 1;
    return entry;
  }

  #newEntry(): number {
    const entry = this.#freeEntries.pop() ?? this.#entriesMade++;
    if (entry >>> PAGE_BITS === this.#pages.length) {
      this.#pages.push(new Uint32Array(PAGE_ENTRIES * 2));
    }
    return entry;
  }

  /** The hash of a record's key. */
  hashOf(segment: Segment, offset: number): number {
    const start = offset + RECORD_HEADER_BYTES;
    return hashBytes(segment.bytes, this.#seed, start, start + segment.keyBytes(offset));
  }

  /**
   * Bulk-loads an empty shard. A key's last record becomes its newest. `aliveBytesTotal` must
   * include every record that is no tombstone; those that are replaced are subtracted.
   *
   * @param records The records in log order, in bucket layout, with the record number + 1 in place
   * of the entry.
   * @param entries Receives `(entry + 1) * 2 + alive` at the number of each key's first record.
   */
  fill(number: number, records: Uint32Array, entries: Uint32Array): void {
    assert(this.#shardSizes[number] === 0, "Only an empty shard can be bulk-loaded");
    let shard: Uint32Array = new Uint32Array(wordsFor(records.length));
    const mask = shard.length - BUCKET_WORDS;
    let size = 0;
    for (let from = 0; from < records.length; from += BUCKET_WORDS) {
      const hash = records[from];
      const segment = this.#log.slot(records[from + 2]);
      const offset = records[from + 3] >>> 1;
      let bucket = (hash << BUCKET_SHIFT) & mask;
      for (; shard[bucket + 1] !== 0; bucket = (bucket + BUCKET_WORDS) & mask) {
        if (shard[bucket] !== hash) continue;
        const start = offset + RECORD_HEADER_BYTES;
        const end = start + segment.keyBytes(offset);
        if (this.#hasKey(shard, bucket, segment.bytes, start, end)) break;
      }
      if (shard[bucket + 1] === 0) {
        size++;
        shard[bucket] = hash;
        shard[bucket + 1] = records[from + 1];
      } else {
        this.#log.slot(shard[bucket + 2]).becomesGarbage(segment.main(offset));
        this.aliveBytesTotal -= this.#aliveBytesAt(shard, bucket);
      }
      shard[bucket + 2] = records[from + 2];
      shard[bucket + 3] = records[from + 3];
    }
    const words = wordsFor(size * BUCKET_WORDS);
    if (words < shard.length) shard = resized(shard, words);
    this.#shards[number] = shard;
    this.#shardSizes[number] = size;
    for (let bucket = 0; bucket < shard.length; bucket += BUCKET_WORDS) {
      const record = shard[bucket + 1];
      if (record === 0) continue;
      const entry = this.#newEntry();
      entries[record - 1] = (entry + 1) * 2 + (shard[bucket + 3] & 1);
      shard[bucket + 1] = entry + 1;
      this.#setAddress(entry, shard[bucket + 2], shard[bucket + 3]);
    }
  }

  /** The size of a bucket's key and value, or 0 if the key is not alive. */
  #aliveBytesAt(shard: Uint32Array, bucket: number): number {
    if ((shard[bucket + 3] & 1) === 0) return 0;
    return this.#log.slot(shard[bucket + 2]).keyValueBytes(shard[bucket + 3] >>> 1);
  }

  #setAddress(entry: number, slot: number, offsetAndAlive: number): void {
    const page = this.#pages[entry >>> PAGE_BITS];
    const at = (entry & (PAGE_ENTRIES - 1)) * 2;
    this.#aliveCount += (offsetAndAlive & 1) - (page[at + 1] & 1);
    page[at] = slot;
    page[at + 1] = offsetAndAlive;
  }

  /** Removes a key. Its entry may be reused for another key. */
  remove(key: Uint8Array, entry: number): void {
    const hash = hashBytes(key, this.#seed);
    const number = hash >>> SHARD_SHIFT;
    const shard = this.#shards[number];
    const mask = shard.length - BUCKET_WORDS;
    let hole = (hash << BUCKET_SHIFT) & mask;
    while (shard[hole + 1] !== entry + 1) hole = (hole + BUCKET_WORDS) & mask;
    // Backward-shift deletion: move later keys of the probe sequence into the hole, so that lookups
    // still reach them.
    let bucket = (hole + BUCKET_WORDS) & mask;
    for (; shard[bucket + 1] !== 0; bucket = (bucket + BUCKET_WORDS) & mask) {
      const home = (shard[bucket] << BUCKET_SHIFT) & mask;
      if (((bucket - home) & mask) >= ((bucket - hole) & mask)) {
        shard.copyWithin(hole, bucket, bucket + BUCKET_WORDS);
        hole = bucket;
      }
    }
    shard.fill(0, hole, hole + BUCKET_WORDS);
    this.#shardSizes[number]--;
    this.#freeEntries.push(entry);
  }

  /** Sets the newest record and the liveness of the key last found or inserted. */
  set(entry: number, segment: Segment, offset: number, alive: boolean): void {
    const aliveBytes = alive ? segment.keyValueBytes(offset) : 0;
    this.aliveBytesTotal += aliveBytes - this.#aliveBytesAt(this.#shard, this.#bucket);
    this.setUncounted(entry, segment, offset, alive);
  }

  /** Like `set`, but reads no record, so the caller must update `aliveBytesTotal`. */
  setUncounted(entry: number, segment: Segment, offset: number, alive: boolean): void {
    const shard = this.#shard;
    const bucket = this.#bucket;
    assert(
      shard[bucket + 1] === entry + 1,
      "set() must follow a find() or insert() of the same key",
    );
    shard[bucket + 2] = segment.slot;
    shard[bucket + 3] = offset * 2 + (alive ? 1 : 0);
    this.#setAddress(entry, shard[bucket + 2], shard[bucket + 3]);
  }

  /** The segment of a key's newest record. */
  segment(entry: number): Segment {
    return this.#log.slot(this.#pages[entry >>> PAGE_BITS][(entry & (PAGE_ENTRIES - 1)) * 2]);
  }

  /** The offset of a key's newest record in its segment. */
  offset(entry: number): number {
    return this.#offsetAndAlive(entry) >>> 1;
  }

  /** 1 when the key's newest record is a value, 0 when it is a tombstone. */
  alive(entry: number): number {
    return this.#offsetAndAlive(entry) & 1;
  }

  #offsetAndAlive(entry: number): number {
    return this.#pages[entry >>> PAGE_BITS][(entry & (PAGE_ENTRIES - 1)) * 2 + 1];
  }

  /**
   * Prefetches the newest records of `count` entries into the CPU cache.
   *
   * Why: in a large store nearly every record is a cache miss. Independent loads overlap, so
   * issuing them all first makes a range several times faster.
   */
  touch(entries: Uint32Array, count: number): number {
    let sum = 0;
    for (let i = 0; i < count; i++) sum += this.#offsetAndAlive(entries[i]);
    for (let i = 0; i < count; i++) {
      const { bytes } = this.segment(entries[i]);
      const offset = this.offset(entries[i]);
      // The first half of the header, which may span two cache lines.
      sum += bytes[offset] + bytes[offset + 31];
    }
    return sum;
  }

  /** Prefetches what `findEntry` and `set` access, for one batch of keys from index `from` on. */
  touchIndex(entries: Uint32Array, hashes: Uint32Array, from: number): void {
    const end = Math.min(from + PREFETCH_KEYS_MAX, entries.length);
    let sum = 0;
    for (let i = from; i < end; i++) {
      const shard = this.#shards[hashes[i] >>> SHARD_SHIFT];
      sum ^= shard[(hashes[i] << BUCKET_SHIFT) & (shard.length - BUCKET_WORDS)];
      sum ^= this.#offsetAndAlive(entries[i]);
    }
    this.#touched += sum;
  }

  /**
   * Adds a key to the prefetch batch and prefetches its bucket. A batch holds at most
   * {@linkcode PREFETCH_KEYS_MAX} keys.
   */
  expect(bytes: Uint8Array, start: number, end: number): void {
    const hash = hashBytes(bytes, this.#seed, start, end);
    const shard = this.#shards[hash >>> SHARD_SHIFT];
    this.#touched += shard[(hash << BUCKET_SHIFT) & (shard.length - BUCKET_WORDS)];
    this.#expected[this.#expectedCount++] = hash;
  }

  /** Like `expect`, for the key of a record. */
  expectRecord(segment: Segment, offset: number): void {
    const start = offset + RECORD_HEADER_BYTES;
    this.expect(segment.bytes, start, start + segment.keyBytes(offset));
  }

  /** Prefetches the newest records of the batch's keys, and clears the batch. */
  touchExpected(): void {
    let sum = 0;
    for (let i = 0; i < this.#expectedCount; i++) {
      const hash = this.#expected[i];
      const shard = this.#shards[hash >>> SHARD_SHIFT];
      const mask = shard.length - BUCKET_WORDS;
      let bucket = (hash << BUCKET_SHIFT) & mask;
      while (shard[bucket + 1] !== 0 && shard[bucket] !== hash) {
        bucket = (bucket + BUCKET_WORDS) & mask;
      }
      if (shard[bucket + 1] === 0) continue;
      const { bytes } = this.#log.slot(shard[bucket + 2]);
      const offset = shard[bucket + 3] >>> 1;
      sum += this.#offsetAndAlive(shard[bucket + 1] - 1);
      sum += bytes[offset] + bytes[offset + RECORD_HEADER_BYTES];
    }
    this.#touched += sum;
    this.#expectedCount = 0;
  }

  /** Compares an entry's key with `key`. Their first `from` bytes must be equal. */
  compare(entry: number, key: Uint8Array, from: number): number {
    const segment = this.segment(entry);
    const offset = this.offset(entry);
    const bytes = segment.bytes;
    const keyBytes = segment.keyBytes(offset);
    const start = offset + RECORD_HEADER_BYTES;
    const shorter = keyBytes < key.length ? keyBytes : key.length;
    for (let i = from; i < shorter; i++) {
      const difference = bytes[start + i] - key[i];
      if (difference !== 0) return difference;
    }
    return keyBytes - key.length;
  }

  /** An entry's key, as a view into its newest record. */
  key(entry: number): Uint8Array {
    return this.segment(entry).key(this.offset(entry));
  }

  /** The four bytes of an entry's key from offset `from`; see {@linkcode keyHead}. */
  head(entry: number, from: number): number {
    const segment = this.segment(entry);
    const start = this.offset(entry) + RECORD_HEADER_BYTES;
    return keyHead(segment.bytes, start + from, start + segment.keyBytes(this.offset(entry)));
  }
}

/**
 * The size in words of a shard that holds `keyWords` of buckets at a load factor of at most 3/4.
 */
function wordsFor(keyWords: number): number {
  if (keyWords === 0) return BUCKET_WORDS;
  let words = BUCKETS_MIN * BUCKET_WORDS;
  while (keyWords * 4 > words * 3) words *= 2;
  return words;
}

function resized(shard: Uint32Array, words: number): Uint32Array {
  const other = new Uint32Array(words);
  for (let from = 0; from < shard.length; from += BUCKET_WORDS) {
    if (shard[from + 1] === 0) continue;
    const to = freeBucket(other, shard[from]);
    for (let i = 0; i < BUCKET_WORDS; i++) other[to + i] = shard[from + i];
  }
  return other;
}

function freeBucket(shard: Uint32Array, hash: number): number {
  const mask = shard.length - BUCKET_WORDS;
  let bucket = (hash << BUCKET_SHIFT) & mask;
  while (shard[bucket + 1] !== 0) bucket = (bucket + BUCKET_WORDS) & mask;
  return bucket;
}

/** Four bytes as a big-endian number, which sorts as they do. Bytes past `end` count as zero. */
export function keyHead(bytes: Uint8Array, from: number, end: number): number {
  if (from + 4 <= end) {
    return ((bytes[from] << 24) | (bytes[from + 1] << 16) | (bytes[from + 2] << 8) |
      bytes[from + 3]) >>> 0;
  }
  let head = 0;
  for (let i = 0; i < 4; i++) head = (head << 8) | (from + i < end ? bytes[from + i] : 0);
  return head >>> 0;
}
