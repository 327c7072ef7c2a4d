import { assert, assertEquals } from "@std/assert";
import { ByteReader } from "../../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../../src/base/byte_writer.ts";
import { EMPTY_BYTES, latin1, latin1Bytes } from "../../../../src/base/bytes.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { ExternalSort } from "../../../../src/core/mvcc/paged/external_sort.ts";
import { PagedCursor, PagedTree } from "../../../../src/core/mvcc/paged/paged_tree.ts";
import { Pager } from "../../../../src/core/mvcc/paged/pager.ts";
import { COUNT, SIZE } from "../../../../src/core/mvcc/paged/tree_node.ts";
import { SEED } from "../../../support/seed.ts";
import { sized } from "../../../support/size.ts";
import { MemoryPages } from "./memory_pages.ts";

/** A tree that can be saved and opened again. */
class StoredTree {
  readonly medium = new MemoryPages();
  pager: Pager;
  tree: PagedTree;

  constructor(readonly pageBytes: number, readonly cacheBytes: number) {
    this.pager = new Pager({ medium: this.medium, pageBytes, cacheBytes });
    this.tree = new PagedTree(this.pager);
  }

  /** Afterwards, the medium holds only the pages in use. */
  reopen(): void {
    const { medium, pageBytes, cacheBytes } = this;
    const writer = new ByteWriter();
    this.tree.save(writer);
    this.pager.published(this.pager.checkpoint(writer), false);
    const reader = new ByteReader(writer.view());
    this.pager = new Pager({ medium, pageBytes, cacheBytes });
    this.tree = new PagedTree(this.pager);
    this.tree.load(reader);
    this.pager.restore(reader);
  }
}

const numbered = (n: number) => latin1Bytes(`key/${String(n).padStart(7, "0")}`);

Deno.test("PagedTree agrees with a sorted map, for short and long keys, and leaks no page", () => {
  for (let seed = SEED; seed < SEED + sized(2, 16); seed++) {
    const prng = new SeededPrng(seed);
    const stored = new StoredTree(256, seed % 2 === 0 ? 1 : 100_000);
    const model = new Map<string, [value: number, count: number, size: number]>();
    // Keys around the inline limit of 16 bytes, and keys that differ only after a page's length.
    const anyKey = () => {
      const n = prng.between(0, 600);
      return `${"k".repeat([0, 0, 13, 14, 15, 16, 400][n % 7])}${n}`;
    };
    for (let step = 0; step < sized(2_500, 5_000); step++) {
      const { tree } = stored;
      const key = anyKey();
      if (prng.chance(step % 2_500 < 1_200 ? 0.8 : 0.1)) {
        const entry = [step & 255, prng.between(0, 2), prng.between(0, 3) * 2 ** 31] as const;
        model.set(key, [...entry]);
        tree.set(latin1Bytes(key), Uint8Array.of(entry[0]), entry[1], entry[2]);
      } else assertEquals(tree.remove(latin1Bytes(key)), model.delete(key));
      if (step % 25 > 0) continue;
      const [probe, keys] = [anyKey(), [...model.keys()].sort()];
      const bytes = latin1Bytes(probe);
      const keyOf = (entry) => entry === null ? undefined : latin1(entry.leaf.key(entry.at));
      const counted = keys.filter((key) => model.get(key)![1] > 0);
      const sum = (field: number) =>
        keys.reduce((sum, key) => key < probe ? sum + model.get(key)![field] : sum, 0);
      const found = tree.find(bytes);
      assertEquals(found?.leaf.value(found.at)[0], model.get(probe)?.[0]);
      assertEquals(keyOf(tree.floor(bytes)), keys.findLast((key) => key <= probe));
      assertEquals(keyOf(tree.ceiling(bytes, true)), counted.find((key) => key >= probe));
      assertEquals([tree.sumBefore(bytes, COUNT), tree.sumBefore(bytes, SIZE)], [sum(1), sum(2)]);
      const rank = counted.length >> 1;
      if (counted.length > 0) assertEquals(keyOf(tree.entryAtSum(rank, COUNT)), counted[rank]);
      const listed: string[] = [];
      for (const cursor = new PagedCursor(tree, bytes, null); cursor.next() !== null;) {
        listed.push(latin1(cursor.key));
      }
      assertEquals(listed, keys.filter((key) => key >= probe));
      if (prng.chance(0.2)) stored.reopen();
    }
    for (const key of model.keys()) assert(stored.tree.remove(latin1Bytes(key)));
    stored.reopen();
    assertEquals([stored.tree.byteLength, stored.medium.pages.size], [0, 0]);
  }
});

Deno.test("PagedTree fills its pages in either key order, and merges them as they empty", () => {
  for (const [order, pagesMax] of [[1, 1.1], [-1, 2.2]]) {
    const stored = new StoredTree(8_000, 1e6);
    const [keyCount, entryBytes] = [20_000, 15 + 11];
    for (let i = 0; i < keyCount; i++) {
      stored.tree.set(numbered(order > 0 ? i : keyCount - 1 - i), EMPTY_BYTES, 1, 0);
    }
    stored.reopen();
    const fullPages = keyCount * entryBytes / 8_000;
    assert(stored.medium.pages.size <= fullPages * pagesMax, `${stored.medium.pages.size} pages`);
    for (let i = 0; i < keyCount; i++) if (i % 20 > 0) stored.tree.remove(numbered(i));
    stored.reopen();
    assert(stored.medium.pages.size <= fullPages / 20 * 4, `${stored.medium.pages.size} pages`);
  }
});

Deno.test("ExternalSort sorts more runs than one merge holds, and frees its pages", () => {
  const prng = new SeededPrng(SEED);
  const stored = new StoredTree(256, 50_000);
  const sort = new ExternalSort(stored.pager);
  // A run with a key this large takes a third of a merge's memory.
  const keys = Array.from(
    { length: 4_000 },
    (_, i) => `${prng.between(0, 1_000)}${i % 400 === 0 ? "x".repeat(33_000) : ""}`,
  );
  for (const key of keys) sort.add(latin1Bytes(key), latin1Bytes(key.slice(0, 3)));
  const sorted = [...sort.sorted()].filter((entry) => entry !== null);
  assertEquals(sorted.map(({ key }) => latin1(key)), keys.sort());
  assert(sorted.every(({ key, value }) => latin1(key.subarray(0, 3)) === latin1(value)));
  stored.reopen();
  assertEquals(stored.medium.pages.size, 0);
});
