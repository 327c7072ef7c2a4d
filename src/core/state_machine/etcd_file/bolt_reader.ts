import { MalformedBytesError } from "../../../base/byte_reader.ts";
import { compareBytes, latin1, viewOf } from "../../../base/bytes.ts";
import {
  BUCKET_BYTES,
  ELEMENT_BYTES,
  MAGIC,
  META,
  metaChecksum,
  PAGE_HEADER_BYTES,
  PageKind,
  type Pair,
  VERSION,
} from "./bolt_format.ts";

/** Random access to a file, so that it need not fit in memory. */
export interface ByteSource {
  readonly byteLength: number;
  /** Returns new bytes. The range is within the file. */
  read(offset: number, byteLength: number): Uint8Array;
}

/** bbolt uses the page size of the machine that created the file. */
const PAGE_SIZES: readonly number[] = [4_096, 8_192, 16_384, 32_768, 65_536];
/** Far deeper than the tree of any real database. */
const DEPTH_MAX = 64;

/** Whether a file starts like a bbolt database. */
export function isBoltFile(source: ByteSource): boolean {
  return source.byteLength >= META.end &&
    viewOf(source.read(META.magic, 4)).getUint32(0, true) === MAGIC;
}

/**
 * Reads the top-level buckets of a bbolt file. Every method throws `MalformedBytesError` for a bad
 * file.
 */
export class BoltReader {
  readonly #source: ByteSource;
  readonly #pageBytes: number;
  readonly #buckets = new Map<string, Uint8Array>();
  /** No page is in a tree twice, so this bounds the work on a file with cycles. */
  #pagesLeft: number;

  constructor(source: ByteSource) {
    const meta = newestMeta(source);
    this.#source = source;
    this.#pageBytes = meta.getUint32(META.pageBytes, true);
    this.#pagesLeft = Number(meta.getBigUint64(META.pageCount, true));
    if (this.#pagesLeft * this.#pageBytes > source.byteLength) fail("the file is truncated");
    const root = this.#page(meta.getBigUint64(META.root, true));
    for (const [name, value] of this.#walk(root, 0)) this.#buckets.set(latin1(name), value);
  }

  has(bucket: string): boolean {
    return this.#buckets.has(bucket);
  }

  /** The pairs of a bucket in key order; none if it does not exist. Read each bucket once. */
  *pairs(bucket: string): Generator<Pair> {
    const value = this.#buckets.get(bucket);
    if (value === undefined) return;
    if (value.length < BUCKET_BYTES) fail(`"${bucket}" is not a bucket`);
    const root = viewOf(value).getBigUint64(0, true);
    let previous: Uint8Array | null = null;
    for (
      const pair of this.#walk(root === 0n ? value.subarray(BUCKET_BYTES) : this.#page(root), 0)
    ) {
      if (previous !== null && compareBytes(previous, pair[0]) >= 0) {
        fail(`the keys of bucket "${bucket}" are out of order`);
      }
      previous = pair[0];
      yield pair;
    }
  }

  /** A page with its overflow pages. */
  #page(id: bigint): Uint8Array {
    const offset = Number(id) * this.#pageBytes;
    const read = (pageCount: number) => {
      if (offset + pageCount * this.#pageBytes > this.#source.byteLength) {
        fail(`page ${id} is beyond the end of the file`);
      }
      return this.#source.read(offset, pageCount * this.#pageBytes);
    };
    const first = read(1);
    const header = viewOf(first);
    if (header.getBigUint64(0, true) !== id) fail(`page ${id} has a wrong ID`);
    const pageCount = 1 + header.getUint32(12, true);
    if ((this.#pagesLeft -= pageCount) < 0) fail(`page ${id} is too long or used twice`);
    return pageCount === 1 ? first : read(pageCount);
  }

  *#walk(page: Uint8Array, depth: number): Generator<Pair> {
    if (page.length < PAGE_HEADER_BYTES || depth > DEPTH_MAX) fail("a tree is malformed");
    const view = viewOf(page);
    const kind = view.getUint16(8, true);
    const end = PAGE_HEADER_BYTES + view.getUint16(10, true) * ELEMENT_BYTES;
    if (end > page.length || (kind !== PageKind.Branch && kind !== PageKind.Leaf)) {
      fail(`page ${view.getBigUint64(0, true)} has a bad header`);
    }
    for (let at = PAGE_HEADER_BYTES; at < end; at += ELEMENT_BYTES) {
      if (kind === PageKind.Branch) {
        yield* this.#walk(this.#page(view.getBigUint64(at + 8, true)), depth + 1);
        continue;
      }
      const keyStart = at + view.getUint32(at + 4, true);
      const valueStart = keyStart + view.getUint32(at + 8, true);
      const valueEnd = valueStart + view.getUint32(at + 12, true);
      if (valueEnd > page.length) fail(`page ${view.getBigUint64(0, true)} has a bad element`);
      yield [page.subarray(keyStart, valueStart), page.subarray(valueStart, valueEnd)];
    }
  }
}

/**
 * Returns the meta page of the latest transaction. Commits alternate between the first two pages.
 */
function newestMeta(source: ByteSource): DataView {
  const valid = [0, ...PAGE_SIZES].filter((offset) => offset + META.end <= source.byteLength)
    .flatMap((offset) => {
      const page = source.read(offset, META.end);
      const view = viewOf(page);
      const pageBytes = view.getUint32(META.pageBytes, true);
      const isValid = view.getUint32(META.magic, true) === MAGIC &&
        view.getUint32(META.version, true) === VERSION &&
        view.getBigUint64(META.checksum, true) === metaChecksum(page) &&
        PAGE_SIZES.includes(pageBytes) && (offset === 0 || offset === pageBytes);
      return isValid ? [view] : [];
    });
  // Safety: bbolt would fall back to the other page, and so silently drop the last commit.
  if (valid.length !== 2) fail("a meta page is corrupted or missing");
  const [first, second] = valid.map((view) => view.getBigUint64(META.transaction, true));
  return valid[first >= second ? 0 : 1];
}

/** Rejects the file. */
export function fail(reason: string): never {
  throw new MalformedBytesError(`invalid etcd database: ${reason}`);
}
