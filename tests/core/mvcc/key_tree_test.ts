import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { keyInterval } from "../../../src/core/mvcc/key_interval.ts";
import { KeyOrdering } from "../../../src/core/mvcc/index/key_ordering.ts";
import { KeyTable } from "../../../src/core/mvcc/index/key_table.ts";
import { KeyTree } from "../../../src/core/mvcc/index/key_tree.ts";
import { RevisionLog } from "../../../src/core/mvcc/revision_log.ts";
import { TableLoad } from "../../../src/core/mvcc/index/table_load.ts";
import { bytesOf, text } from "../../simulator/model/kv_model.ts";
import { sized } from "../../support/size.ts";

const NO_LINKS = { prevMain: 0, prevSub: 0, jumpMain: 0, jumpSub: 0, depth: 0 };
const DRAFT = { sub: 0, createRevision: 2, version: 1, lease: 0n, ...NO_LINKS };

/** A key table and tree, checked against a plain map of the same keys. */
class IndexFixture {
  table: KeyTable;
  tree: KeyTree;
  readonly alive = new Map<string, boolean>();
  readonly #log = new RevisionLog();
  #main = 1;

  constructor(seed = 0) {
    this.table = new KeyTable(this.#log, seed);
    this.tree = new KeyTree(this.table);
  }

  #append(key: Uint8Array, tombstone: boolean): void {
    this.#log.append({ ...DRAFT, main: ++this.#main, tombstone }, key, EMPTY_BYTES);
  }

  put(name: string): void {
    const key = bytesOf(name);
    this.#append(key, false);
    const { segment, offset } = this.#log;
    let entry = this.table.find(key);
    if (entry >= 0) {
      this.table.set(entry, segment, offset, true);
      if (this.alive.get(name) === false) this.tree.adjustAlive(key, entry, 1);
    } else {
      entry = this.table.insert(key);
      this.table.set(entry, segment, offset, true);
      this.tree.insert(key, entry);
    }
    this.alive.set(name, true);
  }

  /** Deletes a live key, or removes a deleted one from the index. */
  remove(name: string): void {
    if (!this.alive.has(name)) return;
    const key = bytesOf(name);
    const entry = this.table.find(key);
    if (this.alive.get(name) === true) {
      this.#append(key, true);
      this.table.set(entry, this.#log.segment, this.#log.offset, false);
      this.tree.adjustAlive(key, entry, -1);
      this.alive.set(name, false);
    } else {
      this.tree.remove(key);
      this.table.remove(key, entry);
      this.alive.delete(name);
    }
  }

  /** Rebuilds the table and tree from the log. No key may have been removed from the index yet. */
  rebuild(): void {
    this.table = new KeyTable(this.#log, 7);
    const load = new TableLoad(this.table);
    const segments = this.#log.segments.filter(({ count }) => count > 0);
    for (const segment of segments) load.add(segment);
    while (!load.step());
    this.tree = new KeyTree(this.table, new KeyOrdering(this.table, segments, load.entries, 7));
  }

  check(start: string, end: string): void {
    const interval = keyInterval(bytesOf(start), bytesOf(end));
    const expected = [...this.alive.keys()].sort()
      .filter((name) => name >= start && (end === "\0" || name < end));
    const found: string[] = [];
    if (interval !== null) {
      const cursor = this.tree.range(interval);
      for (let entry = cursor.next(); entry >= 0; entry = cursor.next()) {
        found.push(text(this.table.key(entry)));
      }
      const alive = expected.filter((name) => this.alive.get(name));
      assertEquals(this.tree.countAlive(interval), alive.length);
      const entries = new Uint32Array(alive.length + 1);
      const count = this.tree.range(interval).fill(entries, true);
      const names = Array.from(entries.subarray(0, count), (entry) => text(this.table.key(entry)));
      assertEquals(names.join(), alive.join());
      const before = this.tree.rank(interval.start);
      alive.forEach((name, i) => assertEquals(text(this.tree.keyAtRank(before + i)), name));
    }
    assertEquals(found.join(), expected.join());
    assertEquals(this.table.size, this.alive.size);
  }
}

/**
 * Keys over a four-byte alphabet that includes the extremes, so that shared prefixes are common.
 */
const name = fc.array(fc.constantFrom("\0", "a", "b", "\xff"), { minLength: 1, maxLength: 7 })
  .map((chars) => chars.join(""));

Deno.test("KeyTree keeps keys in order and counts the live ones", async () => {
  const step = fc.tuple(fc.constantFrom("put", "put", "remove"), name);
  await fc.assert(
    fc.property(
      fc.array(step, { maxLength: 600, size: "max" }),
      name,
      name,
      (steps, start, end) => {
        const fixture = new IndexFixture();
        for (const [what, name] of steps) {
          if (what === "put") fixture.put(name);
          else fixture.remove(name);
        }
        fixture.check("\0", "\0");
        fixture.check(start, end);
        fixture.check(start, "\0");
      },
    ),
    { numRuns: sized(10, 60) },
  );
});

Deno.test("KeyTree grows to several levels and shrinks again", () => {
  for (const order of sized(["random"], ["ascending", "descending", "random"])) {
    const fixture = new IndexFixture();
    const names = Array.from({ length: 4_000 }, (_, i) => `/registry/pods/${i}/state`);
    const prng = new SeededPrng(4);
    if (order === "random") names.sort(() => prng.next() - 0.5);
    if (order === "descending") names.reverse();
    for (const name of names) fixture.put(name);
    fixture.check("/registry/pods/7", "/registry/pods/71");
    fixture.check("\0", "\0");
    for (let i = 0; i < names.length; i++) {
      if (i % 97 === 0) continue;
      fixture.remove(names[i]);
      fixture.remove(names[i]);
    }
    fixture.check("\0", "\0");
    fixture.check("/registry/pods/3", "/registry/pods/8");
    for (const name of names) fixture.put(name);
    fixture.check("\0", "\0");
    for (const name of names) {
      fixture.remove(name);
      fixture.remove(name);
    }
    fixture.check("\0", "\0");
    fixture.put("again");
    fixture.check("\0", "\0");
  }
});

Deno.test("KeyTable finds keys with any hash seed", () => {
  for (const seed of [0, 1, 0xffffffff]) {
    const fixture = new IndexFixture(seed);
    for (let i = 0; i < 500; i++) fixture.put(`${i}`);
    for (let i = 0; i < 500; i += 2) fixture.remove(`${i}`);
    for (let i = 0; i < 500; i += 2) fixture.remove(`${i}`);
    for (let i = 0; i < 500; i++) {
      const entry = fixture.table.find(bytesOf(`${i}`));
      assertEquals(entry >= 0, i % 2 === 1);
      if (entry >= 0) assertEquals(text(fixture.table.key(entry)), `${i}`);
    }
  }
});

Deno.test("TreeCursor skips runs of deleted keys", () => {
  const fixture = new IndexFixture();
  const name = (i: number) => `queue/${String(i).padStart(6, "0")}`;
  for (let i = 0; i < 20_000; i++) fixture.put(name(i));
  for (let i = 0; i < 19_000; i++) if (i !== 5_000) fixture.remove(name(i));
  for (const [start, first] of [["queue/", 5_000], [name(5_001), 19_000]] as const) {
    const cursor = fixture.tree.range({ start: bytesOf(start), end: null });
    assertEquals(text(fixture.table.key(cursor.nextAlive())), name(first));
    assert(cursor.visited < 300, `${cursor.visited} entries`);
  }
  const dead = fixture.tree.range({ start: bytesOf(name(5_001)), end: bytesOf(name(18_000)) });
  assertEquals(dead.nextAlive(), -1);
  assert(dead.visited < 300, `${dead.visited} entries`);
});

Deno.test("KeyOrdering builds a tree equivalent to inserting the keys one by one", async () => {
  const names = fc.array(name, { maxLength: 400 });
  await fc.assert(
    fc.property(names, names, name, name, fc.nat(3), (first, second, start, end, steps) => {
      const fixture = new IndexFixture();
      for (const each of first) fixture.put(each);
      for (const each of second) if (fixture.alive.get(each) === true) fixture.remove(each);
      fixture.rebuild();
      for (; steps > 0; steps--) fixture.tree.order();
      for (const each of second) fixture.put(each);
      for (const each of first) if (fixture.alive.get(each) === true) fixture.remove(each);
      fixture.check(start, end);
      for (const each of second) fixture.put(each);
      for (const each of first) fixture.remove(each);
      for (const each of first) fixture.remove(each);
      fixture.check("\0", "\0");
      fixture.check(start, end);
    }),
  );
});

Deno.test("KeyOrdering tolerates inserts, deletes and recreations while it sorts", () => {
  const fixture = new IndexFixture();
  const prng = new SeededPrng(5);
  const names = Array.from({ length: 40_000 }, (_, i) => `/${prng.between(0, 90)}/${i}`);
  const [known, late] = [names.slice(0, 30_000), names.slice(30_000)];
  for (const name of known) fixture.put(name);
  for (const name of known) if (prng.chance(0.2)) fixture.remove(name);
  fixture.rebuild();
  let stepCount = 1;
  for (; !fixture.tree.order(); stepCount++) {
    for (let i = 0; i < 300; i++) {
      const name = (prng.chance(0.2) ? late : known)[prng.between(0, 10_000)];
      if (fixture.alive.get(name) === true) fixture.remove(name);
      else fixture.put(name);
    }
  }
  assert(stepCount > 8, `${stepCount} steps`);
  fixture.check("\0", "\0");
  fixture.check("/3", "/7");
});

Deno.test("KeySort sorts several runs of keys with long common prefixes", () => {
  const fixture = new IndexFixture();
  const prng = new SeededPrng(3);
  const places = [
    "",
    "/registry/pods/",
    "/registry/pods/kube-system/",
    "/registry/events/default/",
  ];
  for (let i = 0; i < 30_000; i++) {
    const number = prng.between(0, 1_000_000);
    fixture.put(places[number % places.length] + number.toString(2 + number % 30));
  }
  fixture.rebuild();
  fixture.check("\0", "\0");
  fixture.check("/registry/pods/", "/registry/pods0");
});
