import { ByteReader } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import type { JournalReach } from "../../../proto/journal.ts";
import { type EntryHead, EntryKind, readHead, UNKNOWN_TIME } from "./entry.ts";
import { EntryCursor } from "./entry_cursor.ts";

/**
 * Servers' clocks differ, so a time up to this far behind the last one is raised to it. A larger
 * step is kept, or one wrong clock would falsify every later time.
 */
const CLOCK_SKEW_MS_MAX = 60_000;

/**
 * The undo log of one prefix: an entry for each revision that changed a key under it. The oldest
 * entries are evicted to keep it within its budget.
 *
 * Invariant: stored bytes are never overwritten, so a response may refer to them.
 */
export class Journal {
  readonly prefix: Uint8Array;
  #budgetBytes: number;
  /** Every later revision that changed a key has an entry. */
  #start: JournalReach;
  /** The later of `#start` and the newest entry that was too large. */
  #reach: JournalReach;
  #lastMs: number;
  /** The entries from `#offset` on, each with its length. */
  #entries = new ByteWriter();
  #offset = 0;

  constructor(prefix: Uint8Array, budgetBytes: number, start: JournalReach) {
    this.prefix = prefix;
    this.#budgetBytes = budgetBytes;
    this.#start = this.#reach = start;
    this.#lastMs = start.sinceMs;
  }

  /** The most that the entries may take. */
  get budgetBytes(): number {
    return this.#budgetBytes;
  }

  /** The size of the entries. */
  get usedBytes(): number {
    return this.#entries.length - this.#offset;
  }

  /** The point from which each changing revision has an entry, though perhaps without its keys. */
  get start(): JournalReach {
    return this.#start;
  }

  /** The point from which the journal has every change. */
  get reach(): JournalReach {
    return this.#reach;
  }

  /** The time to record for a change that was stamped with `atMs`. */
  timeFor(atMs: number): number {
    const isSkew = atMs !== UNKNOWN_TIME && this.#lastMs - atMs <= CLOCK_SKEW_MS_MAX;
    return isSkew ? Math.max(atMs, this.#lastMs) : atMs;
  }

  /** Whether an entry of this size fits the budget, with its length. */
  fits(entryBytes: number): boolean {
    return entryBytes + 4 <= this.#budgetBytes;
  }

  /** Adds the encoded entry that starts with `head`. */
  append({ kind, revision, atMs }: EntryHead, entry: Uint8Array): void {
    this.#entries.bytes(entry);
    if (atMs !== UNKNOWN_TIME) this.#lastMs = atMs;
    if (kind === EntryKind.TooLarge) this.#reach = { since: revision, sinceMs: atMs };
    if (this.usedBytes > this.#budgetBytes) this.#evict();
  }

  /** Changes the budget. A smaller one evicts entries. */
  resize(budgetBytes: number): void {
    this.#budgetBytes = budgetBytes;
    this.#evict();
  }

  #evict(): void {
    const reader = new ByteReader(this.#entries.view(), this.#offset);
    while (this.usedBytes > this.#budgetBytes) {
      const entryBytes = reader.varint();
      const end = reader.offset + entryBytes;
      const { kind, revision, atMs } = readHead(reader);
      this.#offset = reader.offset = end;
      // A restore changes no key, so the earlier time still holds.
      const sinceMs = kind === EntryKind.Skip ? this.#start.sinceMs : atMs;
      this.#start = { since: revision, sinceMs };
    }
    if (this.#start.since > this.#reach.since) this.#reach = this.#start;
    if (this.#offset > this.#budgetBytes / 2) this.#adopt(this.#stored());
  }

  #stored(): Uint8Array {
    return this.#entries.view().subarray(this.#offset);
  }

  #adopt(entries: Uint8Array): void {
    this.#entries = new ByteWriter(Math.max(256, 2 * entries.length));
    this.#entries.raw(entries);
    this.#offset = 0;
  }

  /** A cursor that starts after the newest entry. */
  newestFirst(): EntryCursor {
    return new EntryCursor(this.#stored());
  }

  /** Appends the journal to a snapshot's header. */
  write(writer: ByteWriter): void {
    writer.bytes(this.prefix);
    writer.varint(this.#budgetBytes);
    for (const { since, sinceMs } of [this.#start, this.#reach]) {
      writer.varint(since);
      writer.varint(sinceMs);
    }
    writer.varint(this.#lastMs);
    writer.bytes(this.#stored());
  }

  /** Reads what `write` wrote. */
  static read(reader: ByteReader): Journal {
    const readReach = () => ({ since: reader.varint(), sinceMs: reader.varint() });
    const journal = new Journal(reader.bytes().slice(), reader.varint(), readReach());
    journal.#reach = readReach();
    journal.#lastMs = reader.varint();
    journal.#adopt(reader.bytes());
    return journal;
  }
}
