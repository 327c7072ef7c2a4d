import { assert } from "../../../base/assert.ts";
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { EMPTY_BYTES, keyAfter } from "../../../base/bytes.ts";
import { shortestSeparator } from "../index/key_tree_nodes.ts";
import type { KeyInterval } from "../key_interval.ts";
import { LongKeys } from "./long_keys.ts";
import {
  type CorruptedPageError,
  type PageRef,
  REF_BYTES,
  unlessCorrupted,
} from "./page_format.ts";
import type { PageKind, Pager } from "./pager.ts";
import { COUNT, ENTRY_HEADER_BYTES, SIZE, TreeNode, type Weight } from "./tree_node.ts";

/** A node below this share of a page is merged with a sibling. */
const UNDERFULL_SHARE = 1 / 4;
/** A merged node leaves room, so that the next inserts do not split it again. */
const MERGED_SHARE_MAX = 3 / 4;
/** The bytes that a tree takes per byte of entries. Random inserts leave nodes about 2/3 full. */
const STORED_PER_ENTRY_BYTE = 3 / 2;
/** Even the smallest pages hold several entries with such values. */
const VALUE_BYTES_MAX = 32;
const NO_REF = new Uint8Array(REF_BYTES);

/** An entry of a leaf. It is valid until the tree changes. */
export interface TreeEntry {
  readonly leaf: TreeNode;
  readonly at: number;
}

/** The nodes from the root down to a leaf, and the index followed or found in each. */
interface Step {
  readonly ref: PageRef;
  readonly node: TreeNode;
  readonly at: number;
}

/**
 * A counted, copy-on-write B+tree from keys of any length to short values. Each entry has two
 * weights, a count and a size, whose sums over any interval take two descents.
 */
export class PagedTree {
  /** Changes whenever the tree does. */
  version = 0;
  readonly #pager: Pager;
  readonly #longKeys: LongKeys;
  readonly #kind: PageKind<TreeNode>;
  #root: PageRef | null = null;
  #count = 0;
  #size = 0;
  #entryBytes = 0;

  constructor(pager: Pager) {
    this.#pager = pager;
    const longKeys = this.#longKeys = new LongKeys(pager);
    this.#kind = {
      decode: (content) => new TreeNode(content, longKeys),
      is: (page) => page instanceof TreeNode,
    };
  }

  /** The sum of all counts. */
  get count(): number {
    return this.#count;
  }

  /** The sum of all sizes. */
  get size(): number {
    return this.#size;
  }

  /** The estimated bytes of the tree's pages. It depends only on the entries. */
  get byteLength(): number {
    return Math.ceil(this.#entryBytes * STORED_PER_ENTRY_BYTE);
  }

  /** Writes the root and the totals. */
  save(writer: ByteWriter): void {
    const { id, epoch } = this.#root ?? { id: 0, epoch: 0 };
    for (const number of [id, epoch, this.#count, this.#size, this.#entryBytes]) {
      writer.varint(number);
    }
  }

  /** Loads what `save` wrote into an empty tree. */
  load(reader: ByteReader): void {
    assert(this.#root === null, "Only an empty tree can be loaded");
    const root = { id: reader.varint(), epoch: reader.varint() };
    this.#root = root.id === 0 ? null : root;
    this.#count = reader.varint();
    this.#size = reader.varint();
    this.#entryBytes = reader.varint();
  }

  #node(ref: PageRef): TreeNode {
    return this.#pager.get(ref, this.#kind);
  }

  /** The entry with this key, or null. */
  find(key: Uint8Array): TreeEntry | null {
    if (this.#root === null) return null;
    let node = this.#node(this.#root);
    while (!node.isLeaf) node = this.#node(node.ref(node.floor(key)));
    const at = node.floor(key);
    return at >= 0 && node.compare(at, key) === 0 ? { leaf: node, at } : null;
  }

  /** The last entry at or before `key`, or null. */
  floor(key: Uint8Array): TreeEntry | null {
    return this.#root === null ? null : this.#floor(this.#root, key);
  }

  #floor(ref: PageRef, key: Uint8Array): TreeEntry | null {
    const node = this.#node(ref);
    for (let at = node.floor(key); at >= 0; at--) {
      const entry = node.isLeaf ? { leaf: node, at } : this.#floor(node.ref(at), key);
      if (entry !== null) return entry;
    }
    return null;
  }

  /**
   * The first entry at or after `key`, or null.
   *
   * @param onlyCounted Whether to skip entries, and whole subtrees, whose count is 0.
   */
  ceiling(key: Uint8Array, onlyCounted = false): TreeEntry | null {
    return this.#root === null ? null : this.#ceiling(this.#root, key, onlyCounted);
  }

  #ceiling(ref: PageRef, key: Uint8Array, onlyCounted: boolean): TreeEntry | null {
    const node = this.#node(ref);
    for (let at = node.isLeaf ? node.ceiling(key) : node.floor(key); at < node.entryCount; at++) {
      if (onlyCounted && node.weight(at, COUNT) === 0) continue;
      const entry = node.isLeaf
        ? { leaf: node, at }
        : this.#ceiling(node.ref(at), key, onlyCounted);
      if (entry !== null) return entry;
    }
    return null;
  }

  /** The sum of a weight over the entries before `key`, or over all if it is null. */
  sumBefore(key: Uint8Array | null, weight: Weight): number {
    if (key === null || this.#root === null) return weight === COUNT ? this.#count : this.#size;
    let sum = 0;
    let node = this.#node(this.#root);
    while (!node.isLeaf) {
      const at = node.floor(key);
      sum += node.sum(weight, at);
      node = this.#node(node.ref(at));
    }
    return sum + node.sum(weight, node.ceiling(key));
  }

  /** The first entry at which the running sum of a weight exceeds `sum`. It must exist. */
  entryAtSum(sum: number, weight: Weight): TreeEntry {
    const isWithin = sum >= 0 && sum < this.sumBefore(null, weight);
    assert(isWithin && this.#root !== null, "A rank must be within the tree");
    for (let node = this.#node(this.#root);;) {
      let at = 0;
      while (sum >= node.weight(at, weight)) sum -= node.weight(at++, weight);
      if (node.isLeaf) return { leaf: node, at };
      node = this.#node(node.ref(at));
    }
  }

  /**
   * Yields the entries in key order, and reports each interval that it skips for an unreadable
   * page.
   */
  *readableEntries(
    onLost: (error: CorruptedPageError, interval: KeyInterval) => void,
    ref: PageRef | null = this.#root,
    interval: KeyInterval = { start: EMPTY_BYTES, end: null },
  ): Generator<TreeEntry & { readonly key: Uint8Array }> {
    const report = (error: CorruptedPageError) => onLost(error, interval);
    const node = ref && unlessCorrupted(() => this.#node(ref), report);
    if (!node) return;
    // A long key has a page of its own.
    const keys = Array.from(
      { length: node.entryCount },
      (_, at) => unlessCorrupted(() => node.key(at), report),
    );
    for (const [at, key] of keys.entries()) {
      if (!node.isLeaf) {
        const start = at > 0 && key || interval.start;
        yield* this.readableEntries(onLost, node.ref(at), {
          start,
          end: keys[at + 1] ?? interval.end,
        });
      } else if (key !== undefined) yield { key, leaf: node, at };
    }
  }

  #pathTo(root: PageRef, key: Uint8Array): Step[] {
    const path: Step[] = [];
    for (let ref = root;;) {
      const node = this.#node(ref);
      const at = node.floor(key);
      path.push({ ref, node, at });
      if (node.isLeaf) return path;
      ref = node.ref(at);
    }
  }

  /** Inserts an entry, or overwrites one whose value has the same length. */
  set(key: Uint8Array, value: Uint8Array, count: number, size: number): void {
    assert(value.length <= VALUE_BYTES_MAX, "A tree's value must be short");
    this.version++;
    this.#root ??= this.#pager.add(TreeNode.empty(true, this.#longKeys));
    const path = this.#pathTo(this.#root, key);
    const { node: leaf, at } = path[path.length - 1];
    if (at < 0 || leaf.compare(at, key) !== 0) {
      leaf.insert(at + 1, this.#longKeys.store(key), value, count, size);
      this.#entryBytes += ENTRY_HEADER_BYTES + key.length + value.length;
      this.#splitUpward(path, at + 1);
      return this.#storeUpward(path, count, size);
    }
    const [addedCount, addedSize] = [count - leaf.weight(at, COUNT), size - leaf.weight(at, SIZE)];
    leaf.setValue(at, value);
    leaf.setWeights(at, count, size);
    this.#storeUpward(path, addedCount, addedSize);
  }

  /**
   * Splits the last node of a path if the entry at `inserted` has overfilled it, and then each
   * ancestor that overflows in turn. It stores the split nodes and removes them from the path.
   */
  #splitUpward(path: Step[], inserted: number): void {
    const { ref, node } = path[path.length - 1];
    const right = this.#splitIfFull(node, inserted);
    if (right === null) return;
    path.pop();
    const { node: parent, at } = path.at(-1) ?? this.#newRoot();
    const separator = this.#separate(node, right);
    parent.setRef(at, this.#pager.replace(ref, node));
    parent.setWeights(at, node.sum(COUNT), node.sum(SIZE));
    parent.insert(at + 1, separator, NO_REF, right.sum(COUNT), right.sum(SIZE));
    parent.setRef(at + 1, this.#pager.add(right));
    if (path.length > 0) this.#splitUpward(path, at + 1);
    else this.#root = this.#pager.add(parent);
  }

  /** Stores the last node of a path, which has gained these weights, and updates its ancestors. */
  #storeUpward(path: readonly Step[], count: number, size: number): void {
    this.#count += count;
    this.#size += size;
    for (let depth = path.length - 1; depth > 0; depth--) {
      const { node: parent, at } = path[depth - 1];
      parent.setRef(at, this.#pager.replace(path[depth].ref, path[depth].node));
      addWeights(parent, at, count, size);
    }
    if (path.length > 0) this.#root = this.#pager.replace(path[0].ref, path[0].node);
  }

  #newRoot(): Omit<Step, "ref"> {
    const node = TreeNode.empty(false, this.#longKeys);
    node.insert(0, EMPTY_BYTES, NO_REF, 0, 0);
    return { node, at: 0 };
  }

  /** Returns the right part of a node that has outgrown its page by the entry at `inserted`. */
  #splitIfFull(node: TreeNode, inserted: number): TreeNode | null {
    const isAscending = inserted === node.lastInserted + 1;
    node.lastInserted = inserted;
    if (node.length <= this.#pager.pageBytes) return null;
    // Ascending keys never return to the left part, so it stays as full as it is.
    const at = isAscending ? Math.max(inserted, node.middle) : node.middle;
    const right = node.split(at);
    right.lastInserted = Math.max(-1, inserted - at);
    return right;
  }

  /** The stored key that divides two new siblings. */
  #separate(left: TreeNode, right: TreeNode): Uint8Array {
    if (!right.isLeaf) return right.swapFirstKey(EMPTY_BYTES);
    const [before, after] = [left.key(left.entryCount - 1), right.key(0)];
    return this.#longKeys.store(shortestSeparator(before, after));
  }

  /** Removes an entry. Returns whether it existed. */
  remove(key: Uint8Array): boolean {
    if (this.#root === null) return false;
    const path = this.#pathTo(this.#root, key);
    const { node: leaf, at } = path[path.length - 1];
    if (at < 0 || leaf.compare(at, key) !== 0) return false;
    this.version++;
    const [count, size] = [leaf.weight(at, COUNT), leaf.weight(at, SIZE)];
    this.#count -= count;
    this.#size -= size;
    this.#entryBytes -= ENTRY_HEADER_BYTES + key.length + leaf.valueBytes(at);
    this.#longKeys.release(leaf.remove(at));
    for (let depth = path.length - 1; depth > 0; depth--) {
      const parent = path[depth - 1];
      addWeights(parent.node, parent.at, -count, -size);
      this.#storeShrunk(parent, path[depth]);
    }
    this.#storeRoot(path[0]);
    return true;
  }

  /** Stores a child that may have lost an entry, and drops or merges it if it is too small. */
  #storeShrunk({ node: parent, at }: Step, { ref, node }: Step): void {
    const { pageBytes } = this.#pager;
    if (node.entryCount === 0) {
      this.#pager.release(ref, 0);
      this.#longKeys.release(parent.remove(at));
      if (at > 0 || parent.entryCount === 0) return;
      return this.#longKeys.release(parent.swapFirstKey(EMPTY_BYTES));
    }
    parent.setRef(at, this.#pager.replace(ref, node));
    if (node.length >= pageBytes * UNDERFULL_SHARE) return;
    for (const other of [at - 1, at + 1]) {
      if (other < 0 || other === parent.entryCount) continue;
      // Merging is optional, and a failure here would leave the tree half changed.
      const sibling = unlessCorrupted(() => this.#node(parent.ref(other)));
      if (!sibling || node.length + sibling.length > pageBytes * MERGED_SHARE_MAX) continue;
      if (other < at) return this.#merge(parent, other, sibling, node);
      return this.#merge(parent, at, node, sibling);
    }
  }

  /** Merges the children at `at` and after it. */
  #merge(parent: TreeNode, at: number, left: TreeNode, right: TreeNode): void {
    addWeights(parent, at, parent.weight(at + 1, COUNT), parent.weight(at + 1, SIZE));
    this.#pager.release(parent.ref(at + 1), 0);
    const separator = parent.remove(at + 1);
    if (right.isLeaf) this.#longKeys.release(separator);
    else right.swapFirstKey(separator);
    left.append(right);
    parent.setRef(at, this.#pager.replace(parent.ref(at), left));
  }

  #storeRoot({ ref, node }: Step): void {
    if (node.entryCount > (node.isLeaf ? 0 : 1)) {
      this.#root = this.#pager.replace(ref, node);
      return;
    }
    this.#root = node.entryCount === 0 ? null : node.ref(0);
    this.#pager.release(ref, 0);
    assert(this.#root !== null || this.#entryBytes === 0, "A tree without a root has no entries");
  }
}

function addWeights(node: TreeNode, at: number, count: number, size: number): void {
  node.setWeights(at, node.weight(at, COUNT) + count, node.weight(at, SIZE) + size);
}

/** Iterates over the entries of a tree in key order. The tree may change between calls. */
export class PagedCursor {
  /** The key of the last entry returned. */
  key: Uint8Array = EMPTY_BYTES;
  readonly #tree: PagedTree;
  readonly #start: Uint8Array;
  readonly #end: Uint8Array | null;
  #last: TreeEntry | null = null;
  #version = 0;

  /** @param end The first key to exclude, or null for none. */
  constructor(tree: PagedTree, start: Uint8Array, end: Uint8Array | null) {
    this.#tree = tree;
    this.#start = start;
    this.#end = end;
  }

  /** The next entry, optionally skipping those whose count is 0; null at the end. */
  next(onlyCounted = false): TreeEntry | null {
    const entry = this.#nextInLeaf(onlyCounted) ??
      this.#tree.ceiling(this.#last === null ? this.#start : keyAfter(this.key), onlyCounted);
    if (entry === null) return null;
    if (this.#end !== null && entry.leaf.compare(entry.at, this.#end) >= 0) return null;
    this.key = entry.leaf.key(entry.at);
    this.#last = entry;
    this.#version = this.#tree.version;
    return entry;
  }

  #nextInLeaf(onlyCounted: boolean): TreeEntry | null {
    if (this.#last === null || this.#version !== this.#tree.version) return null;
    const { leaf } = this.#last;
    for (let at = this.#last.at + 1; at < leaf.entryCount; at++) {
      if (!onlyCounted || leaf.weight(at, COUNT) > 0) return { leaf, at };
    }
    return null;
  }
}
