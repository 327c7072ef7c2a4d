/**
 * The file format of bbolt, etcd's database: pages that form one B+tree per bucket. Numbers are
 * little-endian. Ref: bbolt internal/common/page.go and meta.go.
 *
 *   page            8 id, 2 kind, 2 element count, 4 count of overflow pages
 *   leaf element    4 flags, 4 distance to the key, 4 key length, 4 value length
 *   branch element  4 distance to the key, 4 key length, 8 child page
 *   bucket          8 root page, 8 sequence; with root page 0 a leaf page follows inline
 */

export const PAGE_HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
export const BUCKET_BYTES = 16;
/** The kinds of pages. */
export const PageKind = { Branch: 0x01, Leaf: 0x02, Meta: 0x04, Freelist: 0x10 } as const;
/** The flag of a leaf element whose value is a bucket. */
export const IS_BUCKET = 1;

export const MAGIC = 0xed0c_daed;
export const VERSION = 2;
/** The offsets of fields in a meta page. */
export const META = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freelist: 48,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
} as const;

/** A key and its value. */
export type Pair = readonly [key: Uint8Array, value: Uint8Array];

/** The checksum of a meta page: 64-bit FNV-1a of its fields. */
export function metaChecksum(page: Uint8Array): bigint {
  let hash = 0xcbf2_9ce4_8422_2325n;
  for (const byte of page.subarray(META.magic, META.checksum)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100_0000_01b3n);
  }
  return hash;
}
