import { ByteWriter } from "../../base/byte_writer.ts";
import { crc32c } from "../../base/crc32.ts";
import { isNewestAt } from "./compaction.ts";
import type { MvccReason } from "./results.ts";
import { RecordKeyValue } from "./record_key_value.ts";
import type { RecordLog, RecordReader } from "./record_log.ts";
import type { ReplacedRecords } from "./replaced_records.ts";
import { RECORD_BYTES_MIN, type Segment } from "./segment.ts";
import type { StoreView } from "./store_view.ts";

/**
 * A hash of the history through a revision. It is equal on members that have the same compact
 * revision.
 */
export interface KvHash {
  hash: number;
  /** The revision that was hashed. */
  revision: number;
  compactRevision: number;
}

/** The bytes hashed per step, a few milliseconds of work. */
export const HASH_STEP_BYTES = 1_048_576;

/** "key", the name of etcd's revision bucket, which is the first input to its hash. */
const BUCKET_NAME = new Uint8Array([0x6b, 0x65, 0x79]);
const UNDERSCORE = 0x5f;
const TOMBSTONE_MARK = 0x74;

/** The history just before a compaction. It keeps the segments that the scrub replaces. */
interface OldHistory {
  readonly segments: readonly Segment[];
  /** The previous compact revision. */
  readonly compactRevision: number;
}

/** A pass that is restarted more often than this fails with "compacted". */
const RESTARTS_MAX = 10;

/**
 * Computes etcd's HashKV in steps, between which the store may change. It is a CRC-32C over
 * revisions and key-values in etcd's storage encoding. Through the compact revision, only each
 * key's newest value is included, and no tombstones.
 *
 * The hash must not depend on a member's scrub progress, so it covers what compaction keeps, not
 * what is still in the log. A new compaction changes that set, so the pass restarts. Ref: etcd
 * server/storage/mvcc/hash.go.
 */
export class HashPass {
  readonly #store: StoreView;
  readonly #requestedRevision: number;
  readonly #writer = new ByteWriter(1024);
  #restarts = -1;
  readonly #old: OldHistory | null;
  #log: RecordLog | null = null;
  /** The store's compact revision when the pass began. */
  #storeCompactRevision = 0;
  #reader: RecordReader;
  /** The compact revision that the hash applies to. */
  #compactRevision = 0;
  #revision = 0;
  /**
   * A record at or before the compact revision is included if it is its key's newest at this
   * revision. That is the hashed revision, unless no key exists there: etcd then hashes all that
   * compaction left, so it is the compact revision. 0 until determined.
   */
  #newestAt = 0;
  #hash = 0;
  /** The records that are not the newest at `#newestAt`, if the containers collect them. */
  #replaced: ReplacedRecords | null = null;

  /**
   * @param atRevision The last revision to hash; 0 for the current one at the first step.
   * @param old The history before a compaction at that revision, to hash instead of the store's.
   */
  constructor(store: StoreView, atRevision: number, old: OldHistory | null = null) {
    this.#store = store;
    this.#requestedRevision = atRevision;
    this.#old = old;
    this.#reader = this.#readAll();
  }

  #readAll(): RecordReader {
    return this.#old === null
      ? this.#store.log.readFrom(0)
      : new SegmentsReader(this.#old.segments);
  }

  /** Hashes about `budgetBytes` of records. Returns null if more steps are needed. */
  step(budgetBytes: number): KvHash | MvccReason | null {
    const { log, compactRevision } = this.#store;
    if (log !== this.#log || compactRevision !== this.#storeCompactRevision) {
      const reason = this.#restart();
      if (reason !== null) return reason;
    }
    if (this.#newestAt === 0 && !this.#findAlive(budgetBytes)) return null;
    // Liveness is looked up in the current store, so the old history can be hashed only if some key
    // exists at the revision.
    if (this.#old !== null && this.#newestAt !== this.#revision) return "compacted";
    return this.#findReplaced(budgetBytes) ? this.#run(budgetBytes) : null;
  }

  /** Returns false if more steps are needed. */
  #findReplaced(budgetBytes: number): boolean {
    if (this.#compactRevision <= 0) return true;
    this.#replaced ??= this.#store.parts.findReplaced(this.#newestAt, this.#compactRevision);
    if (this.#replaced === null || this.#replaced.isComplete) return true;
    if (!this.#replaced.step(budgetBytes)) return false;
    // Only a new reader skips all that the scrub has found in the meantime.
    this.#reader = this.#readAll();
    return true;
  }

  #restart(): MvccReason | null {
    const { log, revision, compactRevision } = this.#store;
    const requested = this.#requestedRevision;
    if (requested > 0 && requested < compactRevision) return "compacted";
    if (requested > revision) return "future revision";
    // A pass over old history cannot restart, because the next compaction removes records that it
    // needs.
    if (this.#restarts++ === (this.#old === null ? RESTARTS_MAX : 0)) return "compacted";
    this.#log = log;
    this.#replaced = null;
    this.#reader = this.#readAll();
    this.#storeCompactRevision = compactRevision;
    this.#compactRevision = this.#old?.compactRevision ?? compactRevision;
    this.#revision = requested === 0 ? revision : requested;
    const { aliveCount } = this.#store.table;
    this.#newestAt = this.#revision === revision && aliveCount > 0 ? revision : 0;
    this.#hash = crc32c(BUCKET_NAME);
    return null;
  }

  /**
   * Sets `#newestAt` by searching for a key that exists at the revision. Returns false if more
   * steps are needed.
   */
  #findAlive(budgetBytes: number): boolean {
    const reader = this.#reader;
    const revision = this.#revision;
    for (let doneBytes = 0; doneBytes < budgetBytes; doneBytes += RECORD_BYTES_MIN) {
      const ends = !reader.next() || reader.segment.main(reader.offset) > revision;
      if (!ends && !this.#isAlive(reader.segment, reader.offset, revision)) continue;
      this.#newestAt = ends ? this.#compactRevision : revision;
      this.#reader = this.#readAll();
      return true;
    }
    return false;
  }

  #run(budgetBytes: number): KvHash | null {
    const writer = this.#writer;
    const reader = this.#reader;
    for (let doneBytes = 0; doneBytes < budgetBytes;) {
      if (!reader.next() || reader.segment.main(reader.offset) > this.#revision) {
        const [revision, compactRevision] = [this.#revision, this.#compactRevision];
        return { hash: this.#hash, revision, compactRevision };
      }
      const { segment, offset } = reader;
      doneBytes += Math.max(segment.recordBytes(offset), RECORD_BYTES_MIN);
      if (!this.#counts(segment, offset)) continue;
      writer.reset();
      writeStored(writer, segment, offset);
      this.#hash = crc32c(writer.view(), this.#hash);
    }
    return null;
  }

  /**
   * Whether the hash includes a record. Its segment may have been replaced by a scrub, but is still
   * readable.
   */
  #counts(segment: Segment, offset: number): boolean {
    if (segment.main(offset) > this.#compactRevision) return true;
    const isReplaced = this.#replaced?.has(segment, offset) ?? null;
    if (isReplaced !== null) return !isReplaced && !segment.isTombstone(offset);
    return this.#isAlive(segment, offset, this.#newestAt);
  }

  /** Whether a record is a value and the newest of its key at a revision. */
  #isAlive(segment: Segment, offset: number, revision: number): boolean {
    if (segment.isTombstone(offset)) return false;
    const { log, table } = this.#store;
    const entry = table.findRecord(segment, offset);
    return entry >= 0 && isNewestAt(log, table, entry, segment, offset, revision);
  }
}

/** Reads the records of a fixed list of segments, which the log may since have replaced. */
class SegmentsReader implements RecordReader {
  segment: Segment;
  offset = 0;
  readonly #segments: readonly Segment[];
  #next = 1;
  #ordinal = 0;

  constructor(segments: readonly Segment[]) {
    this.#segments = segments;
    this.segment = segments[0];
  }

  next(): boolean {
    while (this.#ordinal >= this.segment.count) {
      if (this.#next === this.#segments.length) return false;
      this.segment = this.#segments[this.#next++];
      this.#ordinal = 0;
    }
    this.offset = this.segment.offsetAt(this.#ordinal++);
    return true;
  }
}

/** Writes a record as etcd stores it: the revision key, then the protobuf KeyValue. */
function writeStored(writer: ByteWriter, segment: Segment, offset: number): void {
  const tombstone = segment.isTombstone(offset);
  writeBigEndian64(writer, segment.main(offset));
  writer.byte(UNDERSCORE);
  writeBigEndian64(writer, segment.sub(offset));
  if (tombstone) writer.byte(TOMBSTONE_MARK);
  if (tombstone) {
    writer.byte(0x0a);
    writer.bytes(segment.key(offset));
  } else new RecordKeyValue(segment, offset).writeFields(writer);
}

function writeBigEndian64(writer: ByteWriter, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000);
  for (const word of [high, value >>> 0]) {
    writer.byte(word >>> 24);
    writer.byte((word >>> 16) & 0xff);
    writer.byte((word >>> 8) & 0xff);
    writer.byte(word & 0xff);
  }
}

/** The number of hashes kept, as in etcd. */
const HASHES_MAX = 10;

/**
 * The hashes of the history just before each recent compaction. All members compact at the same
 * revisions, so they can compare these at any time to detect corruption. They are not replicated
 * state.
 *
 * Ref: etcd server/storage/mvcc/hash.go, hashStorage.
 */
export class KeptHashes {
  /** Oldest first. */
  #hashes: readonly KvHash[] = [];
  /** The revisions of compactions whose hashes are being computed. */
  readonly #begun = new Set<number>();

  /** Records that the hash for a compaction is being computed. */
  begin(revision: number): void {
    this.#begun.add(revision);
  }

  /** Stores the hash for a compaction; null if computing it failed. */
  end(revision: number, hash: KvHash | null): void {
    if (!this.#begun.delete(revision) || hash === null) return;
    this.#hashes = [...this.#hashes, hash].slice(-HASHES_MAX);
  }

  /** Whether the hash for a compaction is being computed. */
  hasBegun(revision: number): boolean {
    return this.#begun.has(revision);
  }

  /** The hash for the compaction at `revision`, if it is kept. */
  at(revision: number): KvHash | undefined {
    return this.#hashes.find((hash) => hash.revision === revision);
  }

  /** All kept hashes, newest first. */
  newestFirst(): readonly KvHash[] {
    return this.#hashes.toReversed();
  }

  /** Discards all hashes, after a snapshot has replaced the store. */
  clear(): void {
    this.#hashes = [];
    this.#begun.clear();
  }
}
