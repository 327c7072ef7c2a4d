import { assert } from "../../../base/assert.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { equalBytes } from "../../../base/bytes.ts";
import type { KeyValue } from "../../../proto/kv.ts";
import { AT_PREV_MAIN, AT_PREV_SUB } from "../../mvcc/record.ts";
import { RecordKeyValue } from "../../mvcc/record_key_value.ts";
import { NO_LEASE } from "../../mvcc/results.ts";
import type { Segment } from "../../mvcc/segment.ts";
import type { MvccStore } from "../../mvcc/store.ts";
import { type EntryHead, EntryKind, writeChange, writeHead } from "./entry.ts";
import type { Journal } from "./journal.ts";

/** Encodes the net effect of the store's newest revision on the keys of one journal. */
export class EntryDraft {
  readonly journal: Journal;
  readonly #store: MvccStore;
  readonly #head: EntryHead;
  readonly #writer: ByteWriter;
  #keyCount = 0;
  #isTooLarge = false;

  constructor(store: MvccStore, journal: Journal, head: EntryHead, writer: ByteWriter) {
    this.journal = journal;
    this.#store = store;
    this.#head = head;
    this.#writer = writer;
    writer.reset();
    writeHead(writer, head);
  }

  /**
   * Adds one of the revision's records. Call it in their order.
   * @param isOnly Whether the revision has no other record, which could replace this one.
   */
  add(segment: Segment, offset: number, isOnly: boolean): void {
    const { revision } = this.#head;
    // A transaction can delete a key and then put it. The first record stands for both.
    if (segment.view.getFloat64(offset + AT_PREV_MAIN, true) === revision) return;
    if (this.#isTooLarge) return void this.#keyCount++;
    const key = segment.key(offset);
    const written = segment.isTombstone(offset) ? null : new RecordKeyValue(segment, offset);
    const before = written?.version === 1 ? null : this.#replacedBy(segment, offset);
    const after = isOnly ? written : this.#store.get(key);
    if (isUnchanged(before, after)) return;
    this.#keyCount++;
    const writer = this.#writer;
    // A huge value is not copied just to measure it.
    const mayFit = this.journal.fits(writer.length + (before?.value.length ?? 0));
    if (mayFit) writeChange(writer, revision, { key, before, after });
    this.#isTooLarge = !mayFit || !this.journal.fits(writer.length);
  }

  /** Appends the entry to the journal, unless no key has changed. */
  finish(): void {
    if (this.#keyCount === 0) return;
    const writer = this.#writer;
    if (!this.#isTooLarge) return this.journal.append(this.#head, writer.view());
    const head = { ...this.#head, kind: EntryKind.TooLarge };
    writer.reset();
    writeHead(writer, head);
    writer.varint(this.#keyCount);
    this.journal.append(head, writer.view());
  }

  /** The version that was live until a record. The write has read it, also in a paged store. */
  #replacedBy({ view }: Segment, offset: number): KeyValue {
    const { log } = this.#store;
    const main = view.getFloat64(offset + AT_PREV_MAIN, true);
    const isFound = log.find(main, view.getUint32(offset + AT_PREV_SUB, true));
    assert(isFound, "Compaction must keep a record until the revision that replaces it");
    return new RecordKeyValue(log.segment, log.offset);
  }
}

/** A key that only moves to another lease is unchanged, or each renewal would fill the journal. */
function isUnchanged(before: KeyValue | null, after: KeyValue | null): boolean {
  if (before === null || after === null) return before === after;
  return equalBytes(before.value, after.value) &&
    (before.lease === NO_LEASE) === (after.lease === NO_LEASE);
}
