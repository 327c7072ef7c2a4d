import { NO_LEASE } from "./results.ts";
import * as at from "./record.ts";
import type { Segment } from "./segment.ts";

/** The header fields of a record to append. One object is reused for all appends. */
export interface RecordDraft {
  main: number;
  sub: number;
  tombstone: boolean;
  createRevision: number;
  version: number;
  lease: bigint;
  prevMain: number;
  prevSub: number;
  jumpMain: number;
  jumpSub: number;
  depth: number;
}

/** Returns a draft of a record with no lease and no links. */
export function emptyDraft(): RecordDraft {
  return {
    main: 0,
    sub: 0,
    tombstone: false,
    createRevision: 0,
    version: 0,
    lease: NO_LEASE,
    prevMain: 0,
    prevSub: 0,
    jumpMain: 0,
    jumpSub: 0,
    depth: 0,
  };
}

/** Reads records in revision order, to the current end of the log. */
export interface RecordReader {
  readonly segment: Segment;
  /** The offset of the current record in `segment`. */
  readonly offset: number;
  /** Advances to the next record. Returns false at the end; a later append makes more available. */
  next(): boolean;
}

/**
 * All records of a store, in ascending order of revision (main, sub), and the links between the
 * records of each key. `RevisionLog` keeps them in memory, and `PagedLog` in pages.
 */
export abstract class RecordLog {
  /** The total size of the records that compaction has not removed. */
  bytesInUse = 0;
  /**
   * The address of the record last appended or found. Returning it in fields avoids an allocation.
   */
  segment: Segment;
  offset = 0;

  constructor(segment: Segment) {
    this.segment = segment;
  }

  /** The last segment, which receives appends. */
  abstract get tail(): Segment;

  /** The space that the records take, including unused parts. */
  abstract get bytesTotal(): number;

  /** The part of `bytesTotal` that is allocated ahead, for the next records. */
  get spareBytes(): number {
    return 0;
  }

  /** Reserves space for a record at the end of the log, and sets `segment` and `offset` to it. */
  abstract allocate(byteCount: number, main: number): void;

  /**
   * Finds the record with exactly this revision. If it exists, sets `segment` and `offset` and
   * returns true.
   */
  abstract find(main: number, sub: number): boolean;

  /** Returns a reader positioned before the first record at or after a revision. */
  abstract readFrom(main: number, sub?: number): RecordReader;

  /**
   * The oldest revision, not before `floor`, after which the records take at most about `bytesMax`.
   */
  abstract revisionWithin(bytesMax: number, floor: number): number;

  /** A recent revision, not before `floor`, after which the records take at least `bytesMin`. */
  abstract revisionKeeping(bytesMin: number, floor: number): number;

  /** Appends a record, and sets `segment` and `offset` to it. */
  append(draft: RecordDraft, key: Uint8Array, value: Uint8Array): void {
    const leaseBytes = draft.lease === NO_LEASE ? 0 : at.LEASE_BYTES;
    const byteCount = at.RECORD_HEADER_BYTES + key.length + value.length + leaseBytes;
    this.allocate(byteCount, draft.main);
    const { view, bytes } = this.segment;
    const offset = this.offset;
    const flags = (draft.tombstone ? at.TOMBSTONE_BIT : 0) | (leaseBytes > 0 ? at.LEASE_BIT : 0);
    view.setUint32(offset + at.AT_KEY_BYTES, key.length | flags, true);
    view.setUint32(offset + at.AT_VALUE_BYTES, value.length, true);
    view.setFloat64(offset + at.AT_MAIN, draft.main, true);
    view.setFloat64(offset + at.AT_CREATE, draft.createRevision, true);
    view.setFloat64(offset + at.AT_VERSION, draft.version, true);
    view.setFloat64(offset + at.AT_PREV_MAIN, draft.prevMain, true);
    view.setFloat64(offset + at.AT_JUMP_MAIN, draft.jumpMain, true);
    view.setUint32(offset + at.AT_SUB, draft.sub, true);
    view.setUint32(offset + at.AT_PREV_SUB, draft.prevSub, true);
    view.setUint32(offset + at.AT_JUMP_SUB, draft.jumpSub, true);
    view.setUint32(offset + at.AT_DEPTH, draft.depth, true);
    const keyStart = offset + at.RECORD_HEADER_BYTES;
    bytes.set(key, keyStart);
    if (value.length > 0) bytes.set(value, keyStart + key.length);
    if (leaseBytes > 0) view.setBigInt64(keyStart + key.length + value.length, draft.lease, true);
  }

  /**
   * Links a draft to its key's previous record.
   *
   * Invariant: links depend only on the history and the compact revision, never on scrub progress,
   * so all members write identical bytes.
   */
  link(draft: RecordDraft, segment: Segment, offset: number, compactRevision: number): void {
    const view = segment.view;
    draft.prevMain = draft.jumpMain = segment.main(offset);
    draft.prevSub = draft.jumpSub = segment.sub(offset);
    // Anything older than a record at or before the compact revision is unreachable, so the chain
    // restarts at that record.
    const rooted = draft.prevMain <= compactRevision;
    const prevDepth = rooted ? 0 : view.getUint32(offset + at.AT_DEPTH, true);
    draft.depth = prevDepth + 1;
    const length = at.jumpLength(draft.depth);
    if (length === 1) return;
    // Follow the jump link twice from the previous record.
    const jumpMain = view.getFloat64(offset + at.AT_JUMP_MAIN, true);
    draft.jumpMain = draft.jumpSub = 0;
    if (jumpMain <= compactRevision) return;
    if (!this.find(jumpMain, view.getUint32(offset + at.AT_JUMP_SUB, true))) return;
    draft.jumpMain = this.segment.view.getFloat64(this.offset + at.AT_JUMP_MAIN, true);
    draft.jumpSub = this.segment.view.getUint32(this.offset + at.AT_JUMP_SUB, true);
  }

  /**
   * Walks back from a record to its key's newest record at or before `revision`, which may be a
   * tombstone. If there is one, sets `segment` and `offset` and returns true.
   *
   * Invariant: every record after the compact revision exists, and a jump is taken only if it lands
   * after `revision`. So only the last step can reach a record that compaction has removed.
   */
  seek(segment: Segment, offset: number, revision: number): boolean {
    for (;;) {
      if (segment.main(offset) <= revision) {
        this.segment = segment;
        this.offset = offset;
        return true;
      }
      const view = segment.view;
      const jumpMain = view.getFloat64(offset + at.AT_JUMP_MAIN, true);
      const jumps = jumpMain > revision;
      const main = jumps ? jumpMain : view.getFloat64(offset + at.AT_PREV_MAIN, true);
      if (main === 0) return false;
      const sub = view.getUint32(offset + (jumps ? at.AT_JUMP_SUB : at.AT_PREV_SUB), true);
      if (!this.find(main, sub)) return false;
      segment = this.segment;
      offset = this.offset;
    }
  }

  /**
   * Like `seek`, but ignores the records of `revision` from sub-revision `subBefore` on. With a
   * finite `subBefore`, the store must not be compacted at `revision`.
   */
  seekWithin(segment: Segment, offset: number, revision: number, subBefore: number): boolean {
    if (!this.seek(segment, offset, revision)) return false;
    while (this.segment.main(this.offset) === revision) {
      const { view } = this.segment;
      if (this.segment.sub(this.offset) < subBefore) return true;
      const prevMain = view.getFloat64(this.offset + at.AT_PREV_MAIN, true);
      if (!this.find(prevMain, view.getUint32(this.offset + at.AT_PREV_SUB, true))) return false;
    }
    return true;
  }
}
