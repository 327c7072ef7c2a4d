import { EMPTY_BYTES, viewOf } from "../../../base/bytes.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";
import {
  BUCKET_BYTES,
  ELEMENT_BYTES,
  IS_BUCKET,
  MAGIC,
  META,
  metaChecksum,
  PAGE_HEADER_BYTES,
  PageKind,
  type Pair,
  VERSION,
} from "./bolt_format.ts";

const PAGE_BYTES = 4_096;
/** A leaf spans several pages, so that rounding it up to whole ones wastes little. */
const LEAF_BYTES = 32_768;
const BRANCH_CHILDREN_MAX = 100;
/** After the two meta pages come the empty freelist and the root, which lists the buckets. */
const FREELIST_PAGE = 2;
const ROOT_PAGE = 3;

/**
 * Buckets by name. Each function is called twice, and yields the same pairs in key order both
 * times.
 */
export type Buckets = Readonly<Record<string, () => Iterable<Pair>>>;

/** A bbolt file that has been laid out and is produced as it is read. */
export interface BoltFile {
  readonly byteLength: number;
  readonly parts: Iterable<Uint8Array>;
}

/** A page as its parent refers to it. */
interface Child {
  readonly key: Uint8Array;
  readonly id: number;
}

/** The pages of one bucket: its leaves from `firstId` on, then its branches. */
interface Tree {
  readonly name: string;
  readonly firstId: number;
  readonly branches: readonly Uint8Array[];
  readonly rootId: number;
}

/**
 * Lays out a bbolt file, yielding after each leaf so that the caller can pause. Layout is a
 * separate pass because the first pages refer to the last ones, and the file is never held in
 * memory as a whole.
 */
export function* layOutBoltFile(buckets: Buckets): Generator<void, BoltFile> {
  let nextId = ROOT_PAGE + 1;
  const trees: Tree[] = [];
  for (const name of Object.keys(buckets).sort()) {
    const firstId = nextId;
    let level: Child[] = [];
    for (const pairs of leavesOf(buckets[name]())) {
      // Copied, because a view would retain the buffer that it shares with other pairs.
      level.push({ key: pairs[0]?.[0].slice() ?? EMPTY_BYTES, id: nextId });
      nextId += pageCountOf(pairs);
      yield;
    }
    const branches: Uint8Array[] = [];
    while (level.length > 1) {
      level = evenGroups(level).map((children) => {
        const id = nextId;
        branches.push(branchPage(id, children));
        nextId += branches[branches.length - 1].length / PAGE_BYTES;
        return { key: children[0].key, id };
      });
    }
    trees.push({ name, firstId, branches, rootId: level[0].id });
  }
  const roots = trees.map(({ name, rootId }): Pair => {
    const value = new Uint8Array(BUCKET_BYTES);
    viewOf(value).setBigUint64(0, BigInt(rootId), true);
    return [encodeUtf8(name), value];
  });
  const head = [
    metaPage(0, nextId),
    metaPage(1, nextId),
    newPage(FREELIST_PAGE, PageKind.Freelist, 0, 1),
    leafPage(ROOT_PAGE, roots, IS_BUCKET),
  ];
  const parts = function* (): Generator<Uint8Array> {
    yield* head;
    for (const { name, firstId, branches } of trees) {
      let id = firstId;
      for (const pairs of leavesOf(buckets[name]())) {
        const page = leafPage(id, pairs, 0);
        id += page.length / PAGE_BYTES;
        yield page;
      }
      yield* branches;
    }
  };
  return { byteLength: nextId * PAGE_BYTES, parts: parts() };
}

/** Groups pairs into leaves. An empty bucket has one empty leaf. */
function* leavesOf(pairs: Iterable<Pair>): Generator<Pair[]> {
  let leaf: Pair[] = [];
  let byteLength = PAGE_HEADER_BYTES;
  for (const pair of pairs) {
    if (leaf.length > 0 && byteLength + elementBytes(pair) > LEAF_BYTES) {
      yield leaf;
      [leaf, byteLength] = [[], PAGE_HEADER_BYTES];
    }
    leaf.push(pair);
    byteLength += elementBytes(pair);
  }
  yield leaf;
}

/**
 * Splits children into groups of nearly equal size, because bbolt asserts that a branch has at
 * least two.
 */
function evenGroups(children: readonly Child[]): Child[][] {
  const count = Math.ceil(children.length / BRANCH_CHILDREN_MAX);
  const start = (group: number) => Math.floor(group * children.length / count);
  return Array.from({ length: count }, (_, i) => children.slice(start(i), start(i + 1)));
}

function elementBytes([key, value]: Pair): number {
  return ELEMENT_BYTES + key.length + value.length;
}

function pageCountOf(pairs: readonly Pair[]): number {
  const byteLength = pairs.reduce((sum, pair) => sum + elementBytes(pair), PAGE_HEADER_BYTES);
  return Math.ceil(byteLength / PAGE_BYTES);
}

function newPage(id: number, kind: number, elementCount: number, pageCount: number): Uint8Array {
  const page = new Uint8Array(pageCount * PAGE_BYTES);
  const view = viewOf(page);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint16(8, kind, true);
  view.setUint16(10, elementCount, true);
  view.setUint32(12, pageCount - 1, true);
  return page;
}

function leafPage(id: number, pairs: readonly Pair[], flags: number): Uint8Array {
  const page = newPage(id, PageKind.Leaf, pairs.length, pageCountOf(pairs));
  const view = viewOf(page);
  let dataAt = PAGE_HEADER_BYTES + pairs.length * ELEMENT_BYTES;
  pairs.forEach(([key, value], i) => {
    const at = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
    view.setUint32(at, flags, true);
    view.setUint32(at + 4, dataAt - at, true);
    view.setUint32(at + 8, key.length, true);
    view.setUint32(at + 12, value.length, true);
    page.set(key, dataAt);
    page.set(value, dataAt + key.length);
    dataAt += key.length + value.length;
  });
  return page;
}

function branchPage(id: number, children: readonly Child[]): Uint8Array {
  const pageCount = pageCountOf(children.map(({ key }) => [key, EMPTY_BYTES]));
  const page = newPage(id, PageKind.Branch, children.length, pageCount);
  const view = viewOf(page);
  let dataAt = PAGE_HEADER_BYTES + children.length * ELEMENT_BYTES;
  children.forEach((child, i) => {
    const at = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
    view.setUint32(at, dataAt - at, true);
    view.setUint32(at + 4, child.key.length, true);
    view.setBigUint64(at + 8, BigInt(child.id), true);
    page.set(child.key, dataAt);
    dataAt += child.key.length;
  });
  return page;
}

function metaPage(id: number, pageCount: number): Uint8Array {
  const page = newPage(id, PageKind.Meta, 0, 1);
  const view = viewOf(page);
  view.setUint32(META.magic, MAGIC, true);
  view.setUint32(META.version, VERSION, true);
  view.setUint32(META.pageBytes, PAGE_BYTES, true);
  view.setBigUint64(META.root, BigInt(ROOT_PAGE), true);
  view.setBigUint64(META.freelist, BigInt(FREELIST_PAGE), true);
  view.setBigUint64(META.pageCount, BigInt(pageCount), true);
  view.setBigUint64(META.transaction, BigInt(id), true);
  view.setBigUint64(META.checksum, metaChecksum(page), true);
  return page;
}
