import { assert } from "../../../base/assert.ts";
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type RecordDraft, RecordLog, type RecordReader } from "../record_log.ts";
import { Segment } from "../segment.ts";
import {
  type CorruptedPageError,
  type PageRef,
  REF_BYTES,
  unlessCorrupted,
  writeRef,
} from "./page_format.ts";
import { PagedTree, type TreeEntry } from "./paged_tree.ts";
import type { PageKind, Pager } from "./pager.ts";
import { ArenaCopier, copyRecord } from "./record_copier.ts";
import { COUNT, SIZE } from "./tree_node.ts";

/** A page has one bit for each record. A record has at least 65 bytes, so 128 bits are enough. */
const MASK_BYTES = 16;
const POSITION_BYTES = 12;

/** A page of records as the directory lists it. */
export class LogPage {
  /** A lower bound of its records' revisions, as a key that sorts as they do. */
  readonly position: Uint8Array;
  /** The page's reference, then a bit for each dead record. */
  readonly value: Uint8Array;
  readonly ref: PageRef;
  readonly byteLength: number;
  deadBytes: number;

  constructor({ leaf, at }: TreeEntry) {
    this.position = leaf.key(at);
    this.value = leaf.value(at);
    this.ref = leaf.ref(at);
    this.byteLength = leaf.weight(at, SIZE);
    this.deadBytes = leaf.weight(at, COUNT);
  }

  isDead(ordinal: number): boolean {
    return (this.value[REF_BYTES + (ordinal >> 3)] & (1 << (ordinal & 7))) !== 0;
  }
}

/**
 * The records of a store in page-sized segments, with a directory from revision to page. Only the
 * tail is always in memory. A record larger than a page has an oversized page of its own.
 *
 * A record that compaction has made unreachable is first marked _dead_ in the directory, and
 * removed when its page is rewritten. Readers skip it, but `find` does not.
 */
export class PagedLog extends RecordLog {
  /** The number of records appended since the log was created or loaded. */
  appendedCount = 0;
  readonly #pager: Pager;
  /** Position → {@linkcode LogPage}. The count is the dead bytes, and the size all bytes. */
  readonly #directory: PagedTree;
  readonly #copier = new ArenaCopier();
  readonly #kind: PageKind<Segment>;
  readonly #position = new Uint8Array(POSITION_BYTES);
  readonly #positionView = new DataView(this.#position.buffer);
  #tail: Segment;

  constructor(pager: Pager) {
    super(new Segment(0, 0));
    this.#pager = pager;
    this.#directory = new PagedTree(pager);
    this.#kind = {
      decode: (content) => this.#asPage(Segment.of(content, "page")),
      is: (page) => page instanceof Segment,
    };
    this.#tail = this.#newPage(pager.pageBytes);
  }

  #asPage(segment: Segment): Segment {
    segment.copier = this.#copier;
    return segment;
  }

  #newPage(capacityBytes: number): Segment {
    return this.#asPage(new Segment(0, capacityBytes));
  }

  /** @inheritdoc */
  override get tail(): Segment {
    return this.#tail;
  }

  /** The size of all records, dead or not, and of the directory. */
  override get bytesTotal(): number {
    return this.#directory.size + this.#directory.byteLength + this.#tail.length;
  }

  /** The size of the dead records. */
  get deadBytes(): number {
    return this.#directory.count;
  }

  /** Writes the directory's root and the tail, which `sealOversizedTail` keeps small. */
  save(writer: ByteWriter): void {
    this.#directory.save(writer);
    writer.bytes(this.#tail.bytes.subarray(0, this.#tail.length));
  }

  /** Loads what `save` wrote into an empty log. */
  load(reader: ByteReader): void {
    this.#directory.load(reader);
    const tail = Segment.of(reader.bytes(), "tail");
    for (let i = 0; i < tail.count; i++) copyRecord(this.#tail, tail, tail.offsetAt(i));
    this.bytesInUse = this.#directory.size - this.deadBytes + tail.length;
  }

  /** A revision as a directory key. It is valid until the next call. */
  #positionOf(main: number, sub: number): Uint8Array {
    // Doubles that are not negative sort as their big-endian bytes do.
    this.#positionView.setFloat64(0, main > 0 ? main : 0);
    this.#positionView.setUint32(8, sub);
    return this.#position;
  }

  #store(position: Uint8Array, page: Segment): void {
    assert(page.count <= MASK_BYTES * 8, "Each record of a page must have a bit in its mask");
    const value = new Uint8Array(REF_BYTES + MASK_BYTES);
    writeRef(new DataView(value.buffer), 0, this.#pager.add(page));
    this.#directory.set(position, value, 0, page.length);
  }

  /**
   * Checks that a page can be appended.
   * @throws {CorruptedPageError} if the end of the directory is unreadable
   */
  requireAppendable(): void {
    this.#directory.find(this.#positionOf(Infinity, 0));
  }

  /**
   * Moves the tail's records to a page. If the directory is corrupted, it throws before any change.
   */
  sealTail(): void {
    const tail = this.#tail;
    if (tail.count === 0) return;
    this.requireAppendable();
    this.#store(this.#positionOf(tail.firstMain, tail.firstSub), tail);
    this.#tail = this.#newPage(this.#pager.pageBytes);
  }

  /** Seals a tail that holds one large record. */
  sealOversizedTail(): void {
    if (this.#tail.length > this.#pager.pageBytes) this.sealTail();
  }

  /** @inheritdoc */
  override allocate(byteCount: number, main: number): void {
    const { pageBytes } = this.#pager;
    if (this.#tail.length + byteCount > pageBytes) this.sealTail();
    this.segment = this.#tail;
    this.offset = this.#tail.allocate(byteCount, main, pageBytes);
    this.bytesInUse += byteCount;
    this.appendedCount++;
  }

  /** Whether no page holds a record at or after this revision. */
  isInTail(main: number, sub: number): boolean {
    const tail = this.#tail;
    if (tail.count === 0) return false;
    return tail.firstMain < main || (tail.firstMain === main && tail.firstSub <= sub);
  }

  /** The segment that holds the record with this revision, if there is such a record. */
  segmentAt(main: number, sub: number): Segment | null {
    if (this.isInTail(main, sub)) return this.#tail;
    const entry = this.#directory.floor(this.#positionOf(main, sub));
    return entry === null ? null : this.#pager.get(entry.leaf.ref(entry.at), this.#kind);
  }

  /** @inheritdoc */
  override find(main: number, sub: number): boolean {
    const segment = this.segmentAt(main, sub);
    const offset = segment?.find(main, sub) ?? -1;
    if (segment === null || offset < 0) return false;
    this.segment = segment;
    this.offset = offset;
    return true;
  }

  /** A jump link only shortens searches, so a record gets none if that needs an unreadable page. */
  override link(
    draft: RecordDraft,
    segment: Segment,
    offset: number,
    compactRevision: number,
  ): void {
    unlessCorrupted(() => super.link(draft, segment, offset, compactRevision));
  }

  /** The records of a page. */
  read(page: LogPage): Segment {
    return this.#pager.get(page.ref, this.#kind);
  }

  /** Yields the records of every readable page in order, including the dead ones. */
  *readablePages(onLost: (error: CorruptedPageError) => void): Generator<Segment> {
    for (const entry of this.#directory.readableEntries(onLost)) {
      const segment = unlessCorrupted(() => this.read(new LogPage(entry)), onLost);
      if (segment !== undefined) yield segment;
    }
    yield this.#tail;
  }

  /** The last page that starts at or before a revision, or null. */
  pageAt(main: number, sub: number): LogPage | null {
    return pageOf(this.#directory.floor(this.#positionOf(main, sub)));
  }

  /** The first page that starts at or after a revision, or null. */
  pageFrom(main: number, sub: number): LogPage | null {
    return pageOf(this.#directory.ceiling(this.#positionOf(main, sub)));
  }

  /** The current entry of the page at this position, which must exist. */
  pageWith(position: Uint8Array): LogPage {
    const page = pageOf(this.#directory.find(position));
    assert(page !== null, "A page must be in the directory");
    return page;
  }

  /** The first page with a dead record, or null. */
  firstPageWithDead(): LogPage | null {
    return pageOf(this.#directory.ceiling(EMPTY_BYTES, true));
  }

  /** @inheritdoc */
  override readFrom(main: number, sub = 0): RecordReader {
    return new PagedReader(this, main, sub);
  }

  /** The approximate size of the records from a revision on. */
  bytesFrom(main: number): number {
    const before = this.#directory.sumBefore(this.#positionOf(main, 0), SIZE);
    return this.#directory.size - before + this.#tail.length;
  }

  /** @inheritdoc */
  override revisionWithin(bytesMax: number, floor: number): number {
    const excessBytes = this.#directory.size + this.#tail.length - bytesMax;
    if (excessBytes <= 0) return floor;
    if (excessBytes >= this.#directory.size) return Math.max(floor, this.#tail.firstMain);
    const { leaf, at } = this.#directory.entryAtSum(excessBytes, SIZE);
    return Math.max(floor, new DataView(leaf.key(at).buffer).getFloat64(0));
  }

  /** @inheritdoc */
  override revisionKeeping(bytesMin: number, floor: number): number {
    return Math.max(floor, this.revisionWithin(bytesMin, floor) - 1);
  }

  /**
   * Marks a record as dead, unless it is already dead or removed. It must not be in the tail.
   * Returns the page that it read, or null.
   */
  markDead(main: number, sub: number): LogPage | null {
    assert(!this.isInTail(main, sub), "The tail must be sealed before its records die");
    const page = this.pageAt(main, sub);
    if (page === null) return null;
    const segment = this.read(page);
    const offset = segment.find(main, sub);
    const ordinal = segment.ordinalFrom(main, sub);
    if (offset < 0 || page.isDead(ordinal)) return page;
    page.value[REF_BYTES + (ordinal >> 3)] |= 1 << (ordinal & 7);
    page.deadBytes += segment.recordBytes(offset);
    this.bytesInUse -= segment.recordBytes(offset);
    this.#directory.set(page.position, page.value, page.deadBytes, page.byteLength);
    return page;
  }

  /**
   * Removes a page's dead records, and joins the rest to the previous page if both fit in one. It
   * reads all that it needs before it changes anything, so an unreadable page leaves the log as it
   * was.
   */
  rewrite(page: LogPage): void {
    const keptBytes = page.byteLength - page.deadBytes;
    if (keptBytes === 0) {
      this.#directory.remove(page.position);
      return this.#pager.release(page.ref, page.byteLength);
    }
    const bytesBefore = this.#directory.sumBefore(page.position, SIZE);
    const before = bytesBefore === 0
      ? null
      : new LogPage(this.#directory.entryAtSum(bytesBefore - 1, SIZE));
    const joinedBytes = before === null
      ? Infinity
      : keptBytes + before.byteLength - before.deadBytes;
    const joins = before !== null && joinedBytes <= this.#pager.pageBytes;
    const sources = joins ? [before, page] : [page];
    const target = this.#newPage(joins ? joinedBytes : keptBytes);
    for (const source of sources) {
      const segment = this.read(source);
      for (let i = 0; i < segment.count; i++) {
        if (!source.isDead(i)) copyRecord(target, segment, segment.offsetAt(i));
      }
    }
    assert(target.length === target.bytes.length, "A page's dead bytes must match its mask");
    try {
      for (const source of sources) this.#pager.release(source.ref, source.byteLength);
      this.#store(sources[0].position, target);
      if (joins) this.#directory.remove(page.position);
    } catch (error) {
      // A page of the directory was readable only from the cache, and the log is now half changed.
      this.#pager.fail(error);
      throw error;
    }
  }
}

function pageOf(entry: TreeEntry | null): LogPage | null {
  return entry === null ? null : new LogPage(entry);
}

/**
 * Holds one page at a time, and finds the next by revision, so pages may be rewritten meanwhile.
 */
class PagedReader implements RecordReader {
  segment: Segment;
  offset = 0;
  readonly #log: PagedLog;
  /** The directory's entry for `segment`; null if that was the tail when the reader reached it. */
  #page: LogPage | null = null;
  #ordinal = 0;

  constructor(log: PagedLog, main: number, sub: number) {
    this.#log = log;
    this.segment = log.tail;
    this.#seek(main, sub);
  }

  #seek(main: number, sub: number): void {
    const log = this.#log;
    const isInTail = log.isInTail(main, sub);
    if (!isInTail && this.#enter(log.pageAt(main, sub), main, sub)) return;
    if (!isInTail && this.#enter(log.pageFrom(main, sub), main, sub)) return;
    this.#page = null;
    this.segment = log.tail;
    this.#ordinal = log.tail.ordinalFrom(main, sub);
  }

  /** Returns whether the page has a record at or after the revision. */
  #enter(page: LogPage | null, main: number, sub: number): boolean {
    if (page === null) return false;
    this.segment = this.#log.read(page);
    this.#page = page;
    this.#ordinal = this.segment.ordinalFrom(main, sub);
    return this.#ordinal < this.segment.count;
  }

  next(): boolean {
    for (;;) {
      const { segment } = this;
      if (this.#ordinal < segment.count) {
        if (this.#page?.isDead(this.#ordinal) === true) this.#ordinal++;
        else break;
      } else if (segment === this.#log.tail) return false;
      else this.#seek(segment.lastMain, segment.lastSub + 1);
    }
    this.offset = this.segment.offsetAt(this.#ordinal++);
    return true;
  }
}
