import { assert } from "../../base/assert.ts";
import { MalformedBytesError } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { crc32 } from "../../base/crc32.ts";
import type { ScrubState } from "./compaction.ts";
import { CorruptedSnapshotError, type Segment } from "./segment.ts";
import { KeyOrdering } from "./index/key_ordering.ts";
import { KeyTable } from "./index/key_table.ts";
import { KeyTree } from "./index/key_tree.ts";
import { NO_LEASE } from "./results.ts";
import { RevisionLog } from "./revision_log.ts";
import { TableLoad } from "./index/table_load.ts";
import { WireReader } from "../../proto/wire_reader.ts";

/** A serialized store. */
export interface Snapshot {
  /** All state except the records, including the ordered list of segment IDs. */
  readonly header: Uint8Array;
  readonly segments: readonly SnapshotSegment[];
}

/** A segment of the revision log. */
export interface SnapshotSegment {
  /** Identifies the content: first revision, length and two checksums. */
  readonly id: string;
  readonly byteLength: number;
  readonly bytes: Uint8Array;
}

/** The revisions and scrub progress of a restored store. */
export interface RestoredHeader {
  readonly revision: number;
  readonly compactRevision: number;
  readonly scrub: ScrubState | null;
}

/** The parts of a restored store, for `MvccStore.endRestore`. */
export interface RestoredParts {
  readonly log: RevisionLog;
  readonly table: KeyTable;
  readonly tree: KeyTree;
  readonly header: RestoredHeader;
}

/** A decoded snapshot header. */
export interface Header extends RestoredHeader {
  /** Whether the last listed segment is sealed, so that the next record starts a new one. */
  readonly tailIsEmpty: boolean;
  readonly ids: readonly string[];
}

const HEADER_VERSION = 1;
const SCRUBS = 1;
const TAIL_IS_EMPTY = 2;
/** A longer segment ID indicates corruption. */
const ID_BYTES_MAX = 128;

/** Encodes a header: version, fields, and a checksum at the end. */
export function encodeHeader(header: Header): Uint8Array {
  const writer = new ByteWriter();
  writer.byte(HEADER_VERSION);
  writer.varint(header.revision);
  // Offset by one, because a store that was never compacted has -1.
  writer.varint(header.compactRevision + 1);
  writer.byte((header.scrub === null ? 0 : SCRUBS) | (header.tailIsEmpty ? TAIL_IS_EMPTY : 0));
  if (header.scrub !== null) {
    writer.varint(header.scrub.endMain);
    writer.varint(0); // Reserved for a sub-revision.
    writer.varint(header.scrub.done);
  }
  writer.varint(header.ids.length);
  for (const id of header.ids) {
    writer.varint(id.length);
    for (let i = 0; i < id.length; i++) writer.byte(id.charCodeAt(i));
  }
  writer.uint32(crc32(writer.view()));
  return writer.copy();
}

/**
 * Decodes a header.
 *
 * @throws {CorruptedSnapshotError} If it is corrupted.
 */
export function decodeHeader(bytes: Uint8Array): Header {
  try {
    const end = Math.max(0, bytes.length - 4);
    if (
      new WireReader(bytes.subarray(end)).fixed(4).getUint32(0, true) !== crc32(bytes, 0, 0, end)
    ) {
      throw new CorruptedSnapshotError("header", "wrong checksum");
    }
    return readHeader(new WireReader(bytes.subarray(0, end)));
  } catch (error) {
    if (!(error instanceof MalformedBytesError)) throw error;
    throw new CorruptedSnapshotError("header", error.message);
  }
}

function readHeader(reader: WireReader): Header {
  const version = reader.byte();
  if (version !== HEADER_VERSION) {
    throw new CorruptedSnapshotError("header", `version ${version}, not ${HEADER_VERSION}`);
  }
  const revision = reader.uint64();
  const compactRevision = reader.uint64() - 1;
  const flags = reader.byte();
  let scrub: ScrubState | null = null;
  if ((flags & SCRUBS) !== 0) {
    const [endMain, , done] = [reader.uint64(), reader.uint64(), reader.uint64()];
    scrub = { endMain, done };
  }
  const ids: string[] = [];
  for (let count = reader.uint64(); count > 0; count--) {
    const id = reader.bytes();
    if (id.length > ID_BYTES_MAX) {
      throw new CorruptedSnapshotError("header", "invalid segment name");
    }
    ids.push(String.fromCharCode(...id));
  }
  return { revision, compactRevision, scrub, tailIsEmpty: (flags & TAIL_IS_EMPTY) !== 0, ids };
}

/** A key and the lease that it is attached to. */
export interface LeasedKey {
  readonly key: Uint8Array;
  readonly lease: bigint;
}

/** Options of a {@linkcode RestorePass}. */
interface RestoreOptions {
  readonly hashSeed: number;
  readonly segmentBytes: number | undefined;
  /** Whether the caller has already verified the segments against checksums. */
  readonly areVerified: boolean;
}

/**
 * Builds a store's log and indexes from a snapshot, in steps, while the current store keeps
 * serving.
 */
export class RestorePass {
  /** The decoded header. */
  readonly header: Header;
  /** The records. */
  readonly log: RevisionLog;
  /** The hash index from key to newest record. */
  readonly table: KeyTable;
  readonly #load: TableLoad;
  #tree: KeyTree | null = null;
  /** The keys attached to leases, in revision order. Complete after the last step. */
  readonly leased: LeasedKey[] = [];
  /** Segments with leased records that have not been scanned yet. */
  readonly #segmentsWithLeases: Segment[] = [];
  readonly #segments: readonly { readonly bytes: Uint8Array }[];
  readonly #options: RestoreOptions;
  #segmentsDone = 0;

  /** @throws {CorruptedSnapshotError} If the header is corrupted or does not match the segments. */
  constructor(
    header: Uint8Array,
    segments: readonly { readonly bytes: Uint8Array }[],
    options: RestoreOptions,
  ) {
    this.header = decodeHeader(header);
    const { ids } = this.header;
    if (ids.length !== segments.length) {
      throw new CorruptedSnapshotError(
        "header",
        `${ids.length} segments, ${segments.length} given`,
      );
    }
    this.#segments = segments;
    this.log = new RevisionLog(options.segmentBytes);
    this.table = new KeyTable(this.log, options.hashSeed);
    this.#load = new TableLoad(this.table);
    this.#options = options;
  }

  /**
   * The ordered index, available after the last step. It may still be sorting in the background.
   */
  get tree(): KeyTree {
    assert(this.#tree !== null, "The tree is available only after the restore has finished");
    return this.#tree;
  }

  /**
   * Runs one step of the three phases: adopting the segments, loading the key table, and collecting
   * leased keys. Returns whether the restore is complete.
   *
   * @throws {CorruptedSnapshotError} If a segment is corrupted.
   */
  step(): boolean {
    if (this.#segmentsDone < this.#segments.length) {
      this.#takeSegment(this.#segmentsDone++);
      return false;
    }
    if (this.#tree !== null) return this.#findLeased();
    if (!this.#load.step()) return false;
    const { log, table } = this;
    const { hashSeed } = this.#options;
    const ordering = new KeyOrdering(table, log.segments, this.#load.entries, hashSeed);
    this.#tree = new KeyTree(table, ordering);
    return false;
  }

  /**
   * Collects one segment's leased keys. Log order reads memory sequentially; key order would miss
   * the cache on every record.
   */
  #findLeased(): boolean {
    const { table } = this;
    const segment = this.#segmentsWithLeases.shift();
    if (segment === undefined) return true;
    for (let i = 0; i < segment.count; i++) {
      const offset = segment.offsetAt(i);
      const lease = segment.lease(offset);
      if (lease === NO_LEASE) continue;
      table.findRecord(segment, offset);
      const isNewest = table.foundSegment === segment && table.foundOffset === offset;
      if (isNewest) this.leased.push({ key: segment.key(offset), lease });
    }
    return false;
  }

  #takeSegment(ordinal: number): void {
    const { ids, tailIsEmpty } = this.header;
    const isLast = ordinal === ids.length - 1;
    const { bytes } = this.#segments[ordinal];
    const grows = isLast && !tailIsEmpty;
    const segment = this.log.adopt(ids[ordinal], bytes, grows, this.#options.areVerified);
    this.#load.add(segment);
    for (let i = 0; i < segment.count; i++) {
      if (!segment.hasLease(segment.offsetAt(i))) continue;
      this.#segmentsWithLeases.push(segment);
      break;
    }
    if (isLast && tailIsEmpty) this.log.sealTail();
  }
}
