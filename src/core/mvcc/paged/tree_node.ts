/**
 * A node of a `PagedTree`: one byte that is 1 in a leaf, then entries in key order. Numbers are
 * little-endian.
 *
 *      0  u16  bytes of the stored key (see `LongKeys`)
 *      2  u8   bytes of the value
 *      3  u48  count
 *      9  u48  size
 *     15  stored key, then value
 *
 * In an inner node the value refers to a child, the two weights are the child's sums, and the key
 * is a lower bound of the child's keys. The first entry's key is empty.
 */
import { assert } from "../../../base/assert.ts";
import type { LongKeys } from "./long_keys.ts";
import { type PageRef, readRef, writeRef } from "./page_format.ts";
import type { Page } from "./pager.ts";

/** The size of an entry without its key and value. */
export const ENTRY_HEADER_BYTES = 15;
const AT_VALUE_BYTES = 2;
/** The first weight of an entry. */
export const COUNT = 3;
/** The second weight of an entry. */
export const SIZE = 9;
/** One of the two numbers that a tree sums over its entries. */
export type Weight = typeof COUNT | typeof SIZE;

const TWO_32 = 0x1_0000_0000;
/** A node grows by this much more than it needs, so that few inserts copy it. */
const SPARE_BYTES = 1_024;

/** A decoded node, which changes in place. */
export class TreeNode implements Page {
  bytes: Uint8Array;
  view: DataView;
  length: number;
  readonly isLeaf: boolean;
  /** The index of the last inserted entry, or -1. It is not stored. */
  lastInserted = -1;
  readonly #offsets: number[] = [];
  readonly #longKeys: LongKeys;

  /** Takes ownership of `bytes`. */
  constructor(bytes: Uint8Array, longKeys: LongKeys) {
    this.bytes = bytes;
    this.length = bytes.length;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.isLeaf = bytes[0] === 1;
    this.#longKeys = longKeys;
    this.#index(1);
  }

  /** Returns a node without entries. */
  static empty(isLeaf: boolean, longKeys: LongKeys): TreeNode {
    return new TreeNode(Uint8Array.of(isLeaf ? 1 : 0), longKeys);
  }

  #index(from: number): void {
    const { bytes, view } = this;
    let at = from;
    while (at < this.length) {
      this.#offsets.push(at);
      at += ENTRY_HEADER_BYTES + view.getUint16(at, true) + bytes[at + AT_VALUE_BYTES];
    }
    assert(at === this.length, "A node must end with its last entry");
  }

  /** The number of entries. */
  get entryCount(): number {
    return this.#offsets.length;
  }

  weight(i: number, weight: Weight): number {
    const at = this.#offsets[i] + weight;
    return this.view.getUint32(at, true) + this.view.getUint16(at + 4, true) * TWO_32;
  }

  /** The sum of a weight over the entries before index `end`. */
  sum(weight: Weight, end: number = this.entryCount): number {
    let sum = 0;
    for (let i = 0; i < end; i++) sum += this.weight(i, weight);
    return sum;
  }

  setWeights(i: number, count: number, size: number): void {
    assert(count >= 0 && size >= 0, "A weight must not be negative");
    const { view } = this;
    const at = this.#offsets[i];
    view.setUint32(at + COUNT, count >>> 0, true);
    view.setUint16(at + COUNT + 4, Math.floor(count / TWO_32), true);
    view.setUint32(at + SIZE, size >>> 0, true);
    view.setUint16(at + SIZE + 4, Math.floor(size / TWO_32), true);
  }

  /** The offset of an entry's value in `bytes` and `view`. */
  valueAt(i: number): number {
    const at = this.#offsets[i];
    return at + ENTRY_HEADER_BYTES + this.view.getUint16(at, true);
  }

  valueBytes(i: number): number {
    return this.bytes[this.#offsets[i] + AT_VALUE_BYTES];
  }

  /** A copy of an entry's value. */
  value(i: number): Uint8Array {
    const at = this.valueAt(i);
    return this.bytes.slice(at, at + this.valueBytes(i));
  }

  /** Overwrites a value with one of the same length. */
  setValue(i: number, value: Uint8Array): void {
    assert(value.length === this.valueBytes(i), "A value must keep its length");
    this.bytes.set(value, this.valueAt(i));
  }

  /** The page that an entry's value starts with. */
  ref(i: number): PageRef {
    return readRef(this.view, this.valueAt(i));
  }

  setRef(i: number, ref: PageRef): void {
    writeRef(this.view, this.valueAt(i), ref);
  }

  /** A copy of the stored form of an entry's key. */
  storedKey(i: number): Uint8Array {
    return this.bytes.slice(this.#offsets[i] + ENTRY_HEADER_BYTES, this.valueAt(i));
  }

  /** An entry's key. It stays valid when the node changes. */
  key(i: number): Uint8Array {
    return this.#longKeys.load(this.storedKey(i));
  }

  /** Compares an entry's key with `key`. */
  compare(i: number, key: Uint8Array): number {
    const { bytes } = this;
    const start = this.#offsets[i] + ENTRY_HEADER_BYTES;
    const storedBytes = this.view.getUint16(start - ENTRY_HEADER_BYTES, true);
    const inlineBytes = Math.min(storedBytes, this.#longKeys.inlineBytes);
    const shorter = Math.min(inlineBytes, key.length);
    for (let j = 0; j < shorter; j++) {
      const difference = bytes[start + j] - key[j];
      if (difference !== 0) return difference;
    }
    if (storedBytes === inlineBytes || key.length < inlineBytes) return storedBytes - key.length;
    return this.#longKeys.compare(this.storedKey(i), key);
  }

  /** The index of the last entry at or before `key`, or -1. */
  floor(key: Uint8Array): number {
    let low = 0;
    let high = this.entryCount;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** The index of the first entry at or after `key`, or `entryCount`. */
  ceiling(key: Uint8Array): number {
    const i = this.floor(key);
    return i >= 0 && this.compare(i, key) === 0 ? i : i + 1;
  }

  #reserve(byteCount: number): void {
    if (this.length + byteCount <= this.bytes.length) return;
    const bytes = new Uint8Array(this.length + byteCount + SPARE_BYTES);
    bytes.set(this.bytes.subarray(0, this.length));
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }

  insert(i: number, storedKey: Uint8Array, value: Uint8Array, count: number, size: number): void {
    const offsets = this.#offsets;
    const entryBytes = ENTRY_HEADER_BYTES + storedKey.length + value.length;
    this.#reserve(entryBytes);
    const { bytes } = this;
    const at = i < offsets.length ? offsets[i] : this.length;
    bytes.copyWithin(at + entryBytes, at, this.length);
    this.length += entryBytes;
    for (let j = offsets.length; j > i; j--) offsets[j] = offsets[j - 1] + entryBytes;
    offsets[i] = at;
    this.view.setUint16(at, storedKey.length, true);
    bytes[at + AT_VALUE_BYTES] = value.length;
    bytes.set(storedKey, at + ENTRY_HEADER_BYTES);
    bytes.set(value, at + ENTRY_HEADER_BYTES + storedKey.length);
    this.setWeights(i, count, size);
  }

  /** Removes an entry and returns its stored key, which the caller must reuse or release. */
  remove(i: number): Uint8Array {
    const offsets = this.#offsets;
    const storedKey = this.storedKey(i);
    const entryBytes = ENTRY_HEADER_BYTES + storedKey.length + this.valueBytes(i);
    this.bytes.copyWithin(offsets[i], offsets[i] + entryBytes, this.length);
    this.length -= entryBytes;
    for (let j = i; j + 1 < offsets.length; j++) offsets[j] = offsets[j + 1] - entryBytes;
    offsets.pop();
    return storedKey;
  }

  /** Replaces the first entry's stored key and returns the old one. */
  swapFirstKey(storedKey: Uint8Array): Uint8Array {
    const [value, count, size] = [this.value(0), this.weight(0, COUNT), this.weight(0, SIZE)];
    const old = this.remove(0);
    this.insert(0, storedKey, value, count, size);
    return old;
  }

  /** The index that divides the bytes most evenly. */
  get middle(): number {
    const half = this.length / 2;
    return Math.max(1, this.#offsets.findLastIndex((offset) => offset <= half));
  }

  /** Moves the entries from index `i` on to a new node. */
  split(i: number): TreeNode {
    assert(i > 0 && i < this.entryCount, "Both parts of a split must have entries");
    const bytes = this.bytes.slice(this.#offsets[i] - 1, this.length);
    bytes[0] = this.bytes[0];
    this.length = this.#offsets[i];
    this.#offsets.length = i;
    return new TreeNode(bytes, this.#longKeys);
  }

  /** Appends all entries of the next node. */
  append(right: TreeNode): void {
    assert(right.isLeaf === this.isLeaf, "Merged nodes must be at the same depth");
    const from = this.length;
    this.#reserve(right.length - 1);
    this.bytes.set(right.bytes.subarray(1, right.length), from);
    this.length += right.length - 1;
    this.#index(from);
  }
}
