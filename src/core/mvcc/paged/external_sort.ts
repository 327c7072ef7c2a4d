import { assert } from "../../../base/assert.ts";
import { ByteReader } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import { compareBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { KeyRun } from "../index/key_run.ts";
import type { PageRef } from "./page_format.ts";
import { type Pager, PLAIN_PAGE } from "./pager.ts";

/** The entries sorted in memory at once, in pages: 1 MB by default, some 10 ms of work. */
const RUN_PAGES = 128;
/** The pages that one merge holds. With more runs than that, some are merged into one first. */
const MERGE_PAGES = 384;
/** The most that the two length prefixes of an entry take. */
const LENGTHS_BYTES = 6;
/** The entries that a preliminary merge moves in one step. */
const STEP_ENTRIES = 4_096;

/** A sorted entry. Its views are valid for as long as they are held. */
export interface SortedEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Sorted entries in temporary pages. */
interface Run {
  readonly pages: PageRef[];
  /** The memory that reading the run takes: the size of its largest page. */
  heldBytes: number;
}

/**
 * Sorts any number of entries by key in bounded memory, through temporary pages.
 *
 * Why: inserting keys into a large tree in random order reads and writes a page for each key. In
 * key order, each page is written once.
 */
export class ExternalSort {
  readonly #pager: Pager;
  readonly #runs: Run[] = [];
  #keys = new KeyRun();
  readonly #values = new ByteWriter();
  #valueEnds: number[] = [0];
  #bufferedBytes = 0;

  constructor(pager: Pager) {
    this.#pager = pager;
  }

  /** Adds a copy of an entry. */
  add(key: Uint8Array, value: Uint8Array): void {
    this.#keys.add(0, key, 0, key.length);
    this.#values.raw(value);
    this.#valueEnds.push(this.#values.length);
    this.#bufferedBytes += LENGTHS_BYTES + key.length + value.length;
    if (this.#bufferedBytes >= RUN_PAGES * this.#pager.pageBytes) this.#spill();
  }

  #spill(): void {
    const [values, ends] = [this.#values.view(), this.#valueEnds];
    const writer = new RunWriter(this.#pager);
    for (const i of this.#keys.sorted()) {
      writer.add(this.#keys.key(i), values.subarray(ends[i], ends[i + 1]));
    }
    this.#runs.push(writer.end());
    this.#keys = new KeyRun();
    this.#values.reset();
    this.#valueEnds = [0];
    this.#bufferedBytes = 0;
  }

  /**
   * Yields all entries by key, those with equal keys in any order, and frees the temporary pages.
   * It yields null after each step of work that has no entry to show.
   */
  *sorted(): Generator<SortedEntry | null, void> {
    if (this.#keys.count > 0) this.#spill();
    for (let runs = this.#takeRuns();; runs = this.#takeRuns()) {
      const merged = merge(runs.map((run) => new RunReader(this.#pager, run)));
      if (this.#runs.length === 0) return yield* merged;
      const writer = new RunWriter(this.#pager);
      let count = 0;
      for (const { key, value } of merged) {
        writer.add(key, value);
        if (++count % STEP_ENTRIES === 0) yield null;
      }
      this.#runs.push(writer.end());
    }
  }

  /** Removes as many runs as one merge can hold, and at least two. */
  #takeRuns(): Run[] {
    let count = 0;
    for (let heldBytes = 0; count < this.#runs.length; count++) {
      heldBytes += this.#runs[count].heldBytes;
      if (count >= 2 && heldBytes > MERGE_PAGES * this.#pager.pageBytes) break;
    }
    return this.#runs.splice(0, count);
  }
}

class RunWriter {
  readonly #pager: Pager;
  readonly #run: Run = { pages: [], heldBytes: 0 };
  readonly #writer = new ByteWriter();

  constructor(pager: Pager) {
    this.#pager = pager;
  }

  add(key: Uint8Array, value: Uint8Array): void {
    const entryBytes = LENGTHS_BYTES + key.length + value.length;
    if (this.#writer.length + entryBytes > this.#pager.pageBytes) this.#endPage();
    this.#writer.bytes(key);
    this.#writer.bytes(value);
  }

  #endPage(): void {
    if (this.#writer.length === 0) return;
    this.#run.heldBytes = Math.max(this.#run.heldBytes, this.#writer.length);
    this.#run.pages.push(this.#pager.add(PLAIN_PAGE.decode(this.#writer.copy())));
    this.#writer.reset();
  }

  end(): Run {
    this.#endPage();
    return this.#run;
  }
}

class RunReader {
  /** The entry that `next` read last. */
  entry: SortedEntry = { key: EMPTY_BYTES, value: EMPTY_BYTES };
  readonly #pager: Pager;
  readonly #pages: Iterator<PageRef>;
  #reader = new ByteReader(EMPTY_BYTES);

  constructor(pager: Pager, { pages }: Run) {
    this.#pager = pager;
    this.#pages = pages.values();
  }

  next(): boolean {
    if (this.#reader.remaining === 0) {
      const { done, value: ref } = this.#pages.next();
      if (done === true) return false;
      const { bytes } = this.#pager.get(ref, PLAIN_PAGE);
      this.#pager.release(ref, bytes.length);
      this.#reader = new ByteReader(bytes);
    }
    this.entry = { key: this.#reader.bytes(), value: this.#reader.bytes() };
    return true;
  }
}

/** Merges runs through a binary heap. */
function* merge(readers: readonly RunReader[]): Generator<SortedEntry, void> {
  const order = (a: RunReader, b: RunReader) => compareBytes(a.entry.key, b.entry.key);
  // A sorted array is a valid heap.
  const heap = readers.filter((reader) => reader.next()).sort(order);
  while (heap.length > 0) {
    yield heap[0].entry;
    const sinking = heap[0].next() ? heap[0] : heap.pop();
    assert(sinking !== undefined, "A heap with a top has a last element");
    if (heap.length === 0) return;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && order(heap[child + 1], heap[child]) < 0) child++;
      if (order(heap[child], sinking) >= 0) break;
      heap[at] = heap[child];
      at = child;
    }
    heap[at] = sinking;
  }
}
