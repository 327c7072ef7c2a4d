import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { latin1, latin1Bytes } from "../../../base/bytes.ts";
import { AT_PREV_MAIN, AT_PREV_SUB } from "../record.ts";
import type { Segment } from "../segment.ts";
import { type CorruptedPageError, unlessCorrupted } from "./page_format.ts";
import type { PagedIndex } from "./paged_index.ts";
import type { LogPage, PagedLog } from "./paged_log.ts";

/**
 * A page is rewritten once this share of it is dead. Each rewritten byte then frees half a byte,
 * and dead records add at most half to the store's size.
 */
const DEAD_SHARE = 1 / 3;
/** The least that one access to a record or key costs in a step's budget: reading a page. */
export const ACCESS_BYTES = 8_192;

/**
 * Removes compacted records from a paged log, at a cost in proportion to the history and not to the
 * store. It walks the records that compaction has passed: each makes its predecessor dead, and a
 * tombstone also itself.
 *
 * Invariant: a record is dead only if all earlier records of its key are. The records that are not
 * dead therefore always form a valid store, in which no deleted key reappears.
 */
export class PagedScrub {
  /**
   * The unreadable page at which the scrub waits, until the next compaction or start tries again.
   * Safety: skipping the page would break the invariant. The store serves all other pages
   * meanwhile.
   */
  blockedBy: CorruptedPageError | null = null;
  readonly #log: PagedLog;
  readonly #index: PagedIndex;
  readonly #onBlocked: (error: Error) => void;
  /** The records before this revision have been walked. */
  #main = 0;
  #sub = 0;
  #isWalking = false;
  /** Whether to rewrite every page that has a dead record. */
  #isPurging = false;
  /** The rest of the current step's budget. */
  #budgetBytes = 0;

  constructor(log: PagedLog, index: PagedIndex, onBlocked: (error: Error) => void) {
    this.#onBlocked = onBlocked;
    this.#log = log;
    this.#index = index;
  }

  /** Whether `step` has work to do. */
  get isPending(): boolean {
    return (this.#isWalking || this.#isPurging) && this.blockedBy === null;
  }

  /** Whether records that compaction has made unreachable may not be marked as dead yet. */
  get isWalking(): boolean {
    return this.#isWalking;
  }

  /** A record that was replaced before this revision is dead. */
  get walkedBefore(): number {
    return this.#main;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#main);
    writer.varint(this.#sub);
    writer.byte(this.#isWalking ? 1 : 0);
    writer.byte(this.#isPurging ? 1 : 0);
  }

  load(reader: ByteReader): void {
    this.#main = reader.varint();
    this.#sub = reader.varint();
    this.#isWalking = reader.byte() === 1;
    this.#isPurging = reader.byte() === 1;
  }

  /** Starts or extends the walk after the compact revision has advanced. */
  begin(previousRevision: number): void {
    // Safety: the compaction is already committed, so a corrupted page must not fail it. The later
    // cleanup pass retries this step, and reports the corruption.
    unlessCorrupted(() => this.#log.sealTail());
    this.blockedBy = null;
    // The previous compact revision kept all its records, so it is walked again.
    if (this.#main === previousRevision) this.#sub = 0;
    this.#isWalking = true;
  }

  /** Declares that an imported log has no unreachable records at this compact revision. */
  skipTo(compactRevision: number): void {
    this.#main = Math.max(0, compactRevision);
  }

  /** Makes the scrub continue until no dead record is left. */
  purge(): void {
    this.#isPurging = this.#isWalking || this.#log.deadBytes > 0;
  }

  /** Reads about `budgetBytes` of pages, and makes some progress even if that is 0. */
  step(compactRevision: number, budgetBytes: number): void {
    if (!this.isPending) return;
    this.#budgetBytes = Math.max(1, budgetBytes);
    // Each change below reads its pages first, and may be repeated.
    unlessCorrupted(() => this.#advance(compactRevision), (error) => this.blockedBy = error);
    if (this.blockedBy !== null) this.#onBlocked(this.blockedBy);
  }

  #advance(compactRevision: number): void {
    if (this.#isWalking) this.#walk(compactRevision);
    while (this.#isPurging && !this.#isWalking && this.#budgetBytes > 0) {
      const page = this.#log.firstPageWithDead();
      if (page !== null) this.#rewrite(page);
      this.#isPurging = this.#log.deadBytes > 0;
    }
  }

  #walk(compactRevision: number): void {
    if (this.#log.isInTail(compactRevision, Infinity)) this.#log.sealTail();
    // Rewriting waits until the end of the step, by which time more of the page is often dead.
    const due = new Set<string>();
    const reader = this.#log.readFrom(this.#main, this.#sub);
    while (this.#budgetBytes > 0) {
      this.#isWalking = reader.next() && reader.segment.main(reader.offset) <= compactRevision;
      if (!this.#isWalking) break;
      const { segment, offset } = reader;
      this.#visit(segment, offset, compactRevision, due);
      this.#main = segment.main(offset);
      this.#sub = segment.sub(offset) + 1;
    }
    // In log order, so that each page can join the one rewritten before it.
    for (const position of [...due].sort()) {
      this.#rewrite(this.#log.pageWith(latin1Bytes(position)));
    }
  }

  #visit(segment: Segment, offset: number, compactRevision: number, due: Set<string>): void {
    const markDead = (main: number, sub: number) => {
      const page = this.#log.markDead(main, sub);
      this.#budgetBytes -= Math.max(ACCESS_BYTES, page?.byteLength ?? 0);
      if (page === null || page.deadBytes < page.byteLength * DEAD_SHARE) return;
      const position = latin1(page.position);
      if (!due.has(position)) this.#budgetBytes -= ACCESS_BYTES;
      due.add(position);
    };
    this.#budgetBytes -= segment.recordBytes(offset);
    const previousMain = segment.view.getFloat64(offset + AT_PREV_MAIN, true);
    // Every record of the compact revision itself stays, for a watch that starts there.
    if (previousMain !== 0 && previousMain < compactRevision) {
      markDead(previousMain, segment.view.getUint32(offset + AT_PREV_SUB, true));
    }
    if (!segment.isTombstone(offset) || segment.main(offset) === compactRevision) return;
    this.#index.removeIfNewest(segment, offset);
    this.#budgetBytes -= ACCESS_BYTES;
    markDead(segment.main(offset), segment.sub(offset));
  }

  #rewrite(page: LogPage): void {
    this.#log.rewrite(page);
    this.#budgetBytes -= 2 * ACCESS_BYTES;
  }
}
