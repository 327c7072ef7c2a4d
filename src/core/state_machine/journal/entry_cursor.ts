import { ByteReader } from "../../../base/byte_reader.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import type { KeyInterval } from "../../mvcc/key_interval.ts";
import { EntryKind, readChange, readHead, skipChange, type StoredChange } from "./entry.ts";

/**
 * Walks through a journal's entries, from the newest to the oldest.
 *
 * Why it decodes on demand: a journal may have 200,000 entries, and a query runs in one turn.
 */
export class EntryCursor {
  kind: EntryKind = EntryKind.Write;
  revision = 0;
  atMs = 0;
  readonly #bytes: Uint8Array;
  readonly #reader: ByteReader;
  /** The offsets of the entries that are left. */
  readonly #starts: number[] = [];
  #authorOffset = 0;
  #end = 0;

  constructor(entries: Uint8Array) {
    this.#bytes = entries;
    const reader = this.#reader = new ByteReader(entries);
    for (; reader.remaining > 0; reader.skip(reader.varint())) this.#starts.push(reader.offset);
  }

  /** Moves to the next older entry. Returns false if there is none. */
  next(): boolean {
    const reader = this.#reader;
    if (this.#starts.length === 0) return false;
    reader.offset = this.#starts.pop()!;
    const entryBytes = reader.varint();
    this.#end = reader.offset + entryBytes;
    ({ kind: this.kind, revision: this.revision, atMs: this.atMs } = readHead(reader));
    this.#authorOffset = reader.offset;
    return true;
  }

  /** The entry's author. */
  author(): string {
    this.#reader.offset = this.#authorOffset;
    return decodeUtf8(this.#reader.bytes());
  }

  /** The number that an entry without keys holds. */
  number(): number {
    return this.#body().varint();
  }

  /** The entry's changes of the keys in an interval, which is null if it is empty. */
  changesIn(interval: KeyInterval | null): StoredChange[] {
    const changes: StoredChange[] = [];
    const hasKeys = this.kind === EntryKind.Write || this.kind === EntryKind.Expiry;
    if (interval === null || !hasKeys) return changes;
    const isInside = (start: number, end: number) =>
      this.#compare(start, end, interval.start) >= 0 &&
      (interval.end === null || this.#compare(start, end, interval.end) < 0);
    for (const reader = this.#body(); reader.offset < this.#end;) {
      const { offset } = reader;
      if (!skipChange(reader, isInside)) continue;
      reader.offset = offset;
      changes.push(readChange(reader, this.revision));
    }
    return changes;
  }

  #body(): ByteReader {
    const reader = this.#reader;
    reader.offset = this.#authorOffset;
    reader.skip(reader.varint());
    return reader;
  }

  /** Compares the stored key between two offsets with another key. */
  #compare(start: number, end: number, other: Uint8Array): number {
    const length = Math.min(end - start, other.length);
    for (let i = 0; i < length; i++) {
      if (this.#bytes[start + i] !== other[i]) return this.#bytes[start + i] - other[i];
    }
    return end - start - other.length;
  }
}
