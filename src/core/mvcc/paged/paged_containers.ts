import { InvariantError } from "../../../base/assert.ts";
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { keyAfter } from "../../../base/bytes.ts";
import { UNIT_BYTES } from "../../../base/step_budget.ts";
import type { Containers, ReadBounds } from "../containers.ts";
import type { KeyInterval } from "../key_interval.ts";
import { ReplacedRecords } from "../replaced_records.ts";
import { PagedIndex } from "./paged_index.ts";
import { PagedLog } from "./paged_log.ts";
import { PagedScrub } from "./paged_scrub.ts";
import type { Pager } from "./pager.ts";

/** Reading a key from its page costs about as much as reading this many bytes in order. */
const KEY_READ_BYTES = 4_096;

/** Every record that a read visits is loaded from a page, and its result holds copies. */
export const PAGED_BOUNDS: ReadBounds = {
  unitBytes: UNIT_BYTES,
  surplusBytesMax: 1_048_576,
  // Each key may read a page as large as a request.
  shortTxnKeysMax: 4,
  // Either takes about 0.1 s.
  searchedKeysMax: 2_000,
  searchedBytesMax: 16 * 1_048_576,
  watchStepBytes: 2 * 1_048_576,
  watchHeldBytes: 16 * 1_048_576,
  // Both cover the largest delete and revocation that a paged store applies itself.
  revisionEventsMax: 524_288,
  revisionBytesMax: 40 * 1_048_576,
  feedCacheBytes: 1_048_576,
};

/** The records and keys of a store, in the pages of one pager. */
export class PagedContainers implements Containers {
  readonly log: PagedLog;
  readonly table: PagedIndex;
  readonly tree: PagedIndex;
  readonly bounds = PAGED_BOUNDS;
  readonly scrub: PagedScrub;

  constructor(pager: Pager) {
    this.log = new PagedLog(pager);
    this.table = this.tree = new PagedIndex(pager, this.log);
    this.scrub = new PagedScrub(this.log, this.table, (error) => pager.warn(error));
  }

  get indexBytes(): number {
    return this.table.keys.byteLength;
  }

  get isScrubbing(): boolean {
    return this.scrub.isPending;
  }

  beginScrub(_revision: number, previous: number): void {
    this.scrub.begin(previous);
  }

  scrubStep(compactRevision: number, budgetBytes: number): void {
    this.scrub.step(compactRevision, budgetBytes);
  }

  rangeCost(keyCount: number, start: Uint8Array): number {
    if (keyCount === 0) return 0;
    const end = keyAfter(this.tree.keyAtRank(this.tree.rank(start) + keyCount - 1));
    return Math.max(keyCount, keysIn(this.tree.aliveBytes({ start, end })));
  }

  valueCost(key: Uint8Array, revision: number): number {
    const { table, log } = this;
    // The index knows the size of the newest value.
    if (revision <= 0) return keysIn(table.aliveBytesOf(key) - key.length);
    if (table.find(key) < 0 || !log.seek(table.foundSegment, table.foundOffset, revision)) return 1;
    return keysIn(log.segment.valueBytes(log.offset));
  }

  isHistoryCheaper(revision: number, interval: KeyInterval): boolean {
    return this.log.bytesFrom(revision + 1) < this.tree.countAlive(interval) * KEY_READ_BYTES;
  }

  findReplaced(through: number, compactRevision: number): ReplacedRecords {
    return new ReplacedRecords(this.log, this.scrub.walkedBefore, through, compactRevision);
  }

  isReadFailure(error: unknown): boolean {
    return !(error instanceof InvariantError);
  }

  /**
   * Writes the state that is not in pages. It may add a page, so it precedes a checkpoint or pin.
   */
  save(writer: ByteWriter): void {
    this.log.sealOversizedTail();
    this.log.save(writer);
    this.table.keys.save(writer);
    this.scrub.save(writer);
  }

  /** Loads what `save` wrote into empty containers. */
  load(reader: ByteReader): void {
    this.log.load(reader);
    this.table.keys.load(reader);
    this.scrub.load(reader);
  }
}

function keysIn(byteCount: number): number {
  return Math.max(1, Math.floor(byteCount / KEY_READ_BYTES));
}
