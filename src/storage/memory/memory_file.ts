import type { Prng } from "../../base/prng.ts";

const SECTOR_BYTES = 512;
/** The unit in which the page cache is written back. */
const PAGE_BYTES = 4_096;

interface UnsyncedWrite {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** A growable byte buffer. */
class Content {
  #bytes = new Uint8Array(0);
  byteLength = 0;

  constructor(initial: Uint8Array = new Uint8Array(0)) {
    this.write(initial, 0);
  }

  write(bytes: Uint8Array, offset: number): void {
    const end = offset + bytes.length;
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(end, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, this.byteLength));
      this.#bytes = grown;
    }
    this.#bytes.set(bytes, offset);
    this.byteLength = Math.max(this.byteLength, end);
  }

  copy(): Uint8Array {
    return this.#bytes.slice(0, this.byteLength);
  }
}

/** An in-memory file, with its visible contents and its durable contents. */
export class MemoryFile {
  #visible = new Content();
  #durable = new Content();
  #unsynced: UnsyncedWrite[] = [];
  /** Pieces of writes, each within a page, that a failed sync marked clean without storing them. */
  #refused: UnsyncedWrite[] = [];

  /** How many bytes a reader sees. */
  get byteLength(): number {
    return this.#visible.byteLength;
  }

  /** Writes that no sync has made durable. */
  get unsyncedCount(): number {
    return this.#unsynced.length;
  }

  /** A copy of the visible contents. */
  read(): Uint8Array {
    return this.#visible.copy();
  }

  /** Writes without making it durable. */
  write(bytes: Uint8Array, offset: number): void {
    this.#visible.write(bytes, offset);
    const [firstPage, lastPage] = [pageOf(offset), pageOf(offset + bytes.length - 1)];
    const isWithin = (part: UnsyncedWrite) =>
      pageOf(part.offset) >= firstPage && pageOf(part.offset) <= lastPage;
    this.#unsynced.push(...this.#refused.filter(isWithin), { offset, bytes: bytes.slice() });
    this.#refused = this.#refused.filter((part) => !isWithin(part));
  }

  /** Makes the oldest `count` unsynced writes durable. */
  sync(count: number): void {
    for (const { offset, bytes } of this.#unsynced.splice(0, count)) {
      this.#durable.write(bytes, offset);
    }
  }

  /**
   * Fails the sync of the oldest `count` unsynced writes. As on Linux, they stay visible, and a
   * later sync stores them only if their pages are written again.
   */
  refuse(count: number): void {
    for (const { offset, bytes } of this.#unsynced.splice(0, count)) {
      for (let at = 0; at < bytes.length;) {
        const end = at + PAGE_BYTES - ((offset + at) % PAGE_BYTES);
        this.#refused.push({ offset: offset + at, bytes: bytes.subarray(at, end) });
        at = end;
      }
    }
  }

  /**
   * Simulates a power loss. Unsynced writes are lost; with a `prng`, each may survive whole, as a
   * prefix, or as a random subset of its sectors.
   */
  crash(prng: Prng | null): void {
    for (const write of this.#unsynced) if (prng !== null) this.#keepSome(write, prng);
    this.#unsynced = this.#refused = [];
    this.#visible = new Content(this.#durable.copy());
  }

  #keepSome(write: UnsyncedWrite, prng: Prng): void {
    const { offset, bytes } = write;
    switch (prng.between(0, 4)) {
      case 0:
        return;
      case 1:
        this.#durable.write(bytes, offset);
        return;
      case 2: {
        let end = offset + prng.between(0, bytes.length + 1);
        // Another write of these bytes may keep later sectors, and no disk leaves a gap within one.
        const isRewritten = this.#unsynced.some((other) =>
          other !== write && other.offset < end && end < other.offset + other.bytes.length
        );
        if (isRewritten) end = Math.max(offset, end - end % SECTOR_BYTES);
        this.#durable.write(bytes.subarray(0, end - offset), offset);
        return;
      }
      default:
        for (let at = 0; at < bytes.length;) {
          const end = Math.min(bytes.length, at + SECTOR_BYTES - ((offset + at) % SECTOR_BYTES));
          if (prng.chance(0.5)) this.#durable.write(bytes.subarray(at, end), offset + at);
          at = end;
        }
    }
  }

  /** Corrupts the durable contents, as a failing disk does. */
  corrupt(change: (bytes: Uint8Array) => Uint8Array): void {
    const changed = change(this.#durable.copy());
    this.#unsynced = this.#refused = [];
    this.#durable = new Content(changed);
    this.#visible = new Content(changed);
  }
}

function pageOf(offset: number): number {
  return Math.floor(offset / PAGE_BYTES);
}
