import { assert } from "../../../base/assert.ts";
import { ByteReader, MalformedBytesError } from "../../../base/byte_reader.ts";
import { crc32 } from "../../../base/crc32.ts";
import { LEVEL, LEVEL_FIRST, PAGED_LEVEL, UnknownLevelError } from "../../../base/level.ts";
import { REQUEST_BYTES_LIMIT, SEGMENT_BYTES } from "../../../base/limits.ts";
import { SHA256_BYTES } from "../../../base/sha256.ts";
import { readLease } from "../../lease/lease_table.ts";
import { Pager, type PagingOptions } from "../../mvcc/paged/pager.ts";
import { CorruptedSnapshotError, Segment } from "../../mvcc/segment.ts";
import { decodeHeader, type Header } from "../../mvcc/snapshot.ts";
import { ByteQueue } from "../byte_queue.ts";
import type { MachineOptions } from "../machine.ts";
import { CHECKSUM_BYTES, type MachineSnapshot, PART_NAME } from "../machine_snapshot.ts";
import {
  encodeSnapshotFile,
  FIELD_BYTES,
  paddingBytes,
  readFileStart,
  readSegmentListing,
} from "../snapshot_file.ts";
import { BulkLoad } from "./bulk_load.ts";
import { emptyState, PagedMachine, type PagedState } from "./paged_machine.ts";

/**
 * No part of a valid file is larger, so a corrupt length cannot make the import buffer without
 * bound.
 */
const PART_BYTES_MAX = 2 * REQUEST_BYTES_LIMIT;
/** Longer chunks are split, so that the queue stays small. */
const CHUNK_BYTES = SEGMENT_BYTES / 4;

/** The machine's header without its leases. */
interface Tables {
  readonly level: number;
  readonly store: Header;
  readonly tables: ByteReader;
}

/**
 * Builds a paged machine from the stream of a snapshot file, in bounded memory. Its pages mean
 * nothing until a checkpoint of the machine is published, so an import can be abandoned at any
 * point.
 */
export class PagedImport {
  readonly #options: MachineOptions;
  readonly #state: PagedState;
  readonly #load: BulkLoad;
  readonly #queue = new ByteQueue();
  readonly #steps: Generator<void, PagedMachine> = this.#run();
  #isEnded = false;
  #isDone = false;
  /** The CRC-32 of the machine's header so far. */
  #checksum = 0;

  /** The import overwrites any pages that the medium holds. */
  constructor(paging: PagingOptions, options: MachineOptions = {}) {
    this.#options = options;
    this.#state = emptyState(new Pager(paging));
    this.#load = new BulkLoad(this.#state);
  }

  /** The size that the records so far count against a quota. The index adds to it in `finish`. */
  get bytesTotal(): number {
    return this.#state.parts.log.bytesTotal;
  }

  /**
   * Takes the next bytes of the file, including its digest, which the caller verifies.
   *
   * @throws {MalformedBytesError} If it is not a snapshot file.
   * @throws {CorruptedSnapshotError} If it is corrupted.
   * @throws {UnknownLevelError} If its feature level is too high.
   */
  write(chunk: Uint8Array): void {
    assert(!this.#isEnded, "An import takes no bytes after the end of its file");
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES) {
      this.#queue.push(chunk.subarray(at, at + CHUNK_BYTES));
      this.#step();
    }
  }

  /**
   * Ends the file, and runs some milliseconds of the remaining work. Returns the machine, or null
   * if more calls are needed.
   *
   * @throws As `write` does, also if the file is truncated.
   */
  finish(): PagedMachine | null {
    this.#isEnded = true;
    return this.#step();
  }

  #step(): PagedMachine | null {
    assert(!this.#isDone, "An import cannot continue after it has finished or failed");
    this.#isDone = true;
    const step = this.#steps.next();
    if (step.done === true) return step.value;
    this.#isDone = false;
    return null;
  }

  /** Waits for `byteCount` bytes or the end of the file. Reading past that end throws. */
  *#waitFor(byteCount: number): Generator<void, void> {
    if (byteCount < 0 || byteCount > PART_BYTES_MAX) {
      throw new MalformedBytesError(`Cannot read a part of ${byteCount} bytes`);
    }
    while (this.#queue.length < byteCount && !this.#isEnded) yield;
  }

  *#read<T>(byteCount: number, read: (reader: ByteReader) => T): Generator<void, T> {
    yield* this.#waitFor(byteCount);
    return this.#queue.read(read)[0];
  }

  *#readInHeader<T>(byteCount: number, read: (reader: ByteReader) => T): Generator<void, T> {
    yield* this.#waitFor(byteCount);
    const [result, bytes] = this.#queue.read(read);
    this.#checksum = crc32(bytes, this.#checksum);
    return result;
  }

  *#run(): Generator<void, PagedMachine> {
    const { headerBytes } = yield* this.#read(FIELD_BYTES, readFileStart);
    const { level, store, tables } = yield* this.#readHeader(this.#queue.position + headerBytes);
    yield* this.#readSegments(store.ids);
    const endBytes = paddingBytes(this.#queue.position) + SHA256_BYTES;
    yield* this.#waitFor(endBytes + 1);
    if (this.#queue.length !== endBytes) {
      const what = this.#queue.length < endBytes ? "is truncated" : "has trailing bytes";
      throw new MalformedBytesError(`the file ${what}`);
    }
    yield* this.#load.finish();
    const { revision, compactRevision } = store;
    const { scrub } = this.#state.parts;
    if (store.scrub === null) scrub.skipTo(compactRevision);
    else scrub.begin(0);
    const start = {
      ...this.#state,
      level: Math.max(level, PAGED_LEVEL),
      revision,
      compactRevision,
    };
    return new PagedMachine(start, this.#options, { tables, level });
  }

  /** @param end The position in the file at which the header ends. */
  *#readHeader(end: number): Generator<void, Tables> {
    const varint = () => this.#readInHeader(FIELD_BYTES, (reader) => reader.varint());
    const copy = (byteCount: number) =>
      this.#readInHeader(byteCount, (reader) => reader.raw(byteCount).slice());
    const [level] = yield* copy(1);
    const { levelMax = LEVEL } = this.#options;
    if (level > levelMax) throw new UnknownLevelError(level, levelMax);
    if (level < LEVEL_FIRST) {
      throw new CorruptedSnapshotError(PART_NAME, `invalid feature level ${level}`);
    }
    const store = decodeHeader(yield* copy(yield* varint()));
    this.#state.leases.advance(yield* varint());
    for (let left = yield* varint(); left > 0; left--) {
      if (this.#queue.position >= end) {
        throw new CorruptedSnapshotError(PART_NAME, "too many leases");
      }
      this.#load.addLease(yield* this.#readInHeader(FIELD_BYTES, readLease));
    }
    const tables = new ByteReader(yield* copy(end - CHECKSUM_BYTES - this.#queue.position));
    if (this.#checksum !== (yield* this.#read(CHECKSUM_BYTES, (reader) => reader.uint32()))) {
      throw new CorruptedSnapshotError(PART_NAME, "wrong checksum");
    }
    return { level, store, tables };
  }

  *#readSegments(ids: readonly string[]): Generator<void, void> {
    const count = yield* this.#read(FIELD_BYTES, (reader) => reader.varint());
    if (count !== ids.length) {
      throw new CorruptedSnapshotError("header", `${ids.length} segments, ${count} given`);
    }
    const sizes: number[] = [];
    while (sizes.length < count) {
      sizes.push((yield* this.#read(FIELD_BYTES, readSegmentListing)).byteLength);
    }
    for (const [i, id] of ids.entries()) {
      const bytes = yield* this.#read(sizes[i], (reader) => reader.raw(sizes[i]));
      this.#load.addSegment(Segment.adopt(0, bytes, id, false), id);
    }
  }
}

/** Copies a machine's snapshot into pages, in steps of some milliseconds. */
export function* convertToPaged(
  snapshot: MachineSnapshot,
  paging: PagingOptions,
  options?: MachineOptions,
): Generator<void, PagedMachine> {
  const load = new PagedImport(paging, options);
  const file = encodeSnapshotFile({ ...snapshot, clusterId: 0n, index: 0, term: 0 });
  for (const part of [...file, new Uint8Array(SHA256_BYTES)]) yield load.write(part);
  for (;; yield) {
    const machine = load.finish();
    if (machine !== null) return machine;
  }
}
