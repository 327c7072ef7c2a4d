import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { SEGMENT_BYTES, SEGMENT_RECORDS_MAX } from "../../base/limits.ts";
import { contentSums } from "./content_sums.ts";
import { NO_LEASE } from "./results.ts";
import * as at from "./record.ts";

/**
 * The minimum that a record costs in a step's byte budget, because small records take as long to
 * check as larger ones.
 */
export const RECORD_BYTES_MIN: number = Math.ceil(SEGMENT_BYTES / SEGMENT_RECORDS_MAX);

const DIRECTORY_MIN = 16;

/** Thrown when a snapshot is corrupted. The store is left unchanged. */
export class CorruptedSnapshotError extends Error {
  override name = "CorruptedSnapshotError";
  /** The ID of the corrupted segment, or the name of the header. */
  readonly part: string;

  constructor(part: string, what: string) {
    super(`Cannot restore the snapshot: part ${part} is corrupt (${what}); fetch it again`);
    this.part = part;
  }
}

/** Where a record is. */
export interface RecordAddress {
  readonly segment: Segment;
  readonly offset: number;
}

/** Moves the records that outlive a read out of their segment. */
export interface RecordCopier {
  /** Returns a copy of a record, or the record itself if it fills most of its segment. */
  copy(segment: Segment, offset: number, withValue: boolean): RecordAddress;
}

/**
 * Consecutive records of the revision log in one buffer, with a directory from revision to offset.
 * A sealed segment is immutable, so responses and snapshots can share its bytes.
 *
 * Invariant: bytes below `length` never change, even while the segment grows.
 *
 * Invariant: a segment refers to no other. A response may outlive its segment's place in the log,
 * and would then keep all later history in memory.
 */
export class Segment {
  /** The number by which index addresses refer to this segment. */
  slot: number;
  bytes: Uint8Array;
  view: DataView;
  /** Bytes in use. */
  length = 0;
  /** Records in use. */
  count = 0;
  /**
   * A lower bound on the compact revision at which a record here becomes garbage. The scrub skips
   * segments whose bound has not been reached.
   */
  garbageFrom: number = Infinity;
  /** Set on a cached page, which results must not keep in memory. */
  copier: RecordCopier | null = null;
  #mains: Float64Array = new Float64Array(DIRECTORY_MIN);
  #offsets: Uint32Array = new Uint32Array(DIRECTORY_MIN);
  #id = "";

  constructor(slot: number, capacityBytes: number) {
    this.slot = slot;
    this.bytes = new Uint8Array(capacityBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  /**
   * Creates a segment from a snapshot's bytes, and takes ownership of them.
   *
   * @param isVerified Whether the caller has already verified the bytes against a checksum.
   * @throws {CorruptedSnapshotError} If the bytes are malformed or do not match the ID.
   */
  static adopt(slot: number, bytes: Uint8Array, id: string, isVerified: boolean): Segment {
    if (bytes.length === 0 || !(isVerified || id.endsWith(`-${contentName(bytes)}`))) {
      throw new CorruptedSnapshotError(id, "content hash mismatch");
    }
    const segment = Segment.of(bytes, id);
    segment.slot = slot;
    if (!id.startsWith(`${segment.firstMain}.${segment.firstSub}-`)) {
      throw new CorruptedSnapshotError(id, "revisions do not match the segment name");
    }
    return segment;
  }

  /**
   * Creates a segment from consecutive records, and takes ownership of their bytes.
   *
   * @param id The name of the bytes in errors.
   * @throws {CorruptedSnapshotError} If they are malformed.
   */
  static of(bytes: Uint8Array, id: string): Segment {
    const segment = new Segment(0, 0);
    segment.bytes = bytes;
    segment.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    let main = 0;
    let sub = 0;
    for (let offset = 0; offset < bytes.length; offset = segment.length) {
      const whole = offset + at.RECORD_HEADER_BYTES <= bytes.length;
      const end = whole ? offset + segment.recordBytes(offset) : Infinity;
      if (!(end <= bytes.length)) throw new CorruptedSnapshotError(id, `truncated at ${offset}`);
      const nextMain = segment.main(offset);
      const nextSub = segment.sub(offset);
      if (
        !Number.isSafeInteger(nextMain) || nextMain < main || (nextMain === main && nextSub <= sub)
      ) throw new CorruptedSnapshotError(id, `revisions out of order at ${offset}`);
      main = nextMain;
      sub = nextSub;
      segment.#enter(main, offset);
      segment.length = end;
    }
    return segment;
  }

  /** Reserves space for a record at the end, adds it to the directory, and returns its offset. */
  allocate(byteCount: number, main: number, capacityBytesMax: number): number {
    assert(this.#id === "", "A sealed segment cannot take another record");
    const offset = this.length;
    if (offset + byteCount > this.bytes.length) this.#grow(offset + byteCount, capacityBytesMax);
    this.#enter(main, offset);
    this.length = offset + byteCount;
    return offset;
  }

  #grow(neededBytes: number, capacityBytesMax: number): void {
    let capacity = this.bytes.length * 2;
    while (capacity < neededBytes) capacity *= 2;
    if (capacity > capacityBytesMax) capacity = Math.max(capacityBytesMax, neededBytes);
    this.#reallocate(capacity);
  }

  #reallocate(capacityBytes: number): void {
    const bytes = new Uint8Array(capacityBytes);
    bytes.set(this.bytes.subarray(0, this.length));
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }

  #enter(main: number, offset: number): void {
    if (this.count === this.#mains.length) {
      const mains = new Float64Array(this.count * 2);
      mains.set(this.#mains);
      this.#mains = mains;
      const offsets = new Uint32Array(this.count * 2);
      offsets.set(this.#offsets);
      this.#offsets = offsets;
    }
    this.#mains[this.count] = main;
    this.#offsets[this.count++] = offset;
  }

  /**
   * Makes the segment immutable and releases spare capacity. Computes the ID unless it is given.
   */
  seal(id = ""): void {
    if (this.bytes.length - this.length > this.length / 8) this.#reallocate(this.length);
    this.#mains = this.#mains.slice(0, this.count);
    this.#offsets = this.#offsets.slice(0, this.count);
    this.#id = id === "" ? this.id : id;
  }

  /** Records that a compaction at `revision` or later can remove one of the records. */
  becomesGarbage(revision: number): void {
    if (revision < this.garbageFrom) this.garbageFrom = revision;
  }

  /** Whether the segment is immutable. */
  get sealed(): boolean {
    return this.#id !== "";
  }

  /** The segment's name in snapshots. Equal IDs mean equal bytes. */
  get id(): string {
    if (this.#id !== "") return this.#id;
    const name = contentName(this.bytes.subarray(0, this.length));
    return `${this.firstMain}.${this.firstSub}-${name}`;
  }

  /** The main revision of the first record. */
  get firstMain(): number {
    return this.#mains[0];
  }

  /** The sub-revision of the first record. */
  get firstSub(): number {
    return this.sub(this.#offsets[0]);
  }

  /** The main revision of the last record. */
  get lastMain(): number {
    return this.#mains[this.count - 1];
  }

  /** The sub-revision of the last record. */
  get lastSub(): number {
    return this.sub(this.#offsets[this.count - 1]);
  }

  /** The offset of the record with this ordinal. */
  offsetAt(ordinal: number): number {
    return this.#offsets[ordinal];
  }

  /** The ordinal of the first record at or after a revision; `count` when all are before it. */
  ordinalFrom(main: number, sub: number): number {
    const mains = this.#mains;
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const here = mains[middle];
      if (here < main || (here === main && this.sub(this.#offsets[middle]) < sub)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The offset of the record with exactly this revision, or -1. */
  find(main: number, sub: number): number {
    const ordinal = this.ordinalFrom(main, sub);
    if (ordinal === this.count || this.#mains[ordinal] !== main) return -1;
    const offset = this.#offsets[ordinal];
    return this.sub(offset) === sub ? offset : -1;
  }

  main(offset: number): number {
    return this.view.getFloat64(offset + at.AT_MAIN, true);
  }

  sub(offset: number): number {
    return this.view.getUint32(offset + at.AT_SUB, true);
  }

  isTombstone(offset: number): boolean {
    return (this.view.getUint32(offset, true) & at.TOMBSTONE_BIT) !== 0;
  }

  createRevision(offset: number): number {
    return this.view.getFloat64(offset + at.AT_CREATE, true);
  }

  version(offset: number): number {
    return this.view.getFloat64(offset + at.AT_VERSION, true);
  }

  keyBytes(offset: number): number {
    return this.view.getUint32(offset, true) & at.KEY_BYTES_MASK;
  }

  valueBytes(offset: number): number {
    return this.view.getUint32(offset + at.AT_VALUE_BYTES, true);
  }

  /** The offset of the record's value in `bytes`. */
  valueStart(offset: number): number {
    return offset + at.RECORD_HEADER_BYTES + this.keyBytes(offset);
  }

  keyValueBytes(offset: number): number {
    return this.keyBytes(offset) + this.valueBytes(offset);
  }

  recordBytes(offset: number): number {
    return at.recordBytes(this.view, offset);
  }

  hasLease(offset: number): boolean {
    return (this.view.getUint32(offset, true) & at.LEASE_BIT) !== 0;
  }

  lease(offset: number): bigint {
    if (!this.hasLease(offset)) return NO_LEASE;
    return this.view.getBigInt64(this.valueStart(offset) + this.valueBytes(offset), true);
  }

  key(offset: number): Uint8Array {
    return this.part(offset + at.RECORD_HEADER_BYTES, this.keyBytes(offset));
  }

  value(offset: number): Uint8Array {
    const byteCount = this.valueBytes(offset);
    if (byteCount === 0) return EMPTY_BYTES;
    return this.part(this.valueStart(offset), byteCount);
  }

  /**
   * A view of part of the segment. This is several times faster than `subarray` or reading
   * `bytes.buffer`.
   */
  part(start: number, byteCount: number): Uint8Array {
    const { view } = this;
    return new Uint8Array(view.buffer, view.byteOffset + start, byteCount);
  }
}

/** The content part of a segment ID: the length and two checksums. */
function contentName(bytes: Uint8Array): string {
  return `${bytes.length}-${contentSums(bytes)}`;
}
