import { assert, assertEquals, assertThrows } from "@std/assert";
import { InvariantError } from "../../../src/base/assert.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { AT_JUMP_MAIN, AT_PREV_MAIN } from "../../../src/core/mvcc/record.ts";
import { bytesOf, text } from "../../simulator/model/kv_model.ts";
import { collectGarbage } from "../../support/heap.ts";
import { StoreHarness } from "./store_harness.ts";

/** The number of links that `seek` follows from a key's newest record to `revision`. */
function stepsTo(h: StoreHarness, key: string, revision: number): number {
  const { log, table } = h.store;
  const entry = table.find(bytesOf(key));
  let segment = table.segment(entry);
  let offset = table.offset(entry);
  let steps = 0;
  for (; segment.main(offset) > revision; steps++) {
    const jump = segment.view.getFloat64(offset + AT_JUMP_MAIN, true);
    const previous = segment.view.getFloat64(offset + AT_PREV_MAIN, true);
    assert(log.find(jump > revision ? jump : previous, 0));
    segment = log.segment;
    offset = log.offset;
  }
  return steps;
}

Deno.test("RevisionLog.link() keeps every old revision of a key within O(log n) steps", () => {
  const h = new StoreHarness(10_000);
  const longest = (from: number) => {
    let longest = 0;
    for (let revision = from; revision <= h.store.revision; revision++) {
      longest = Math.max(longest, stepsTo(h, "hot", revision));
    }
    return longest;
  };
  for (let i = 0; i < 3000; i++) h.put("hot", `${i}`);
  // Myers: at most 3 log2(n + 1) - 2 steps in a chain of n.
  assert(longest(2) <= 3 * Math.log2(3001) - 2);
  h.compact(2500);
  for (let i = 0; i < 3000; i++) h.put("hot", `${i}`);
  assert(longest(2500) <= 3 * Math.log2(6001) - 2, "the bound holds across a compaction");
  for (const revision of [2500, 2501, 3001, 3002, 4000, 6001]) {
    assertEquals(h.all(revision), [`hot=${(revision - 2) % 3000}`]);
  }
});

Deno.test("RevisionLog writes the same records regardless of scrub progress", () => {
  const prng = new SeededPrng(11);
  for (let round = 0; round < 30; round++) {
    const eager = new StoreHarness(500);
    const lazy = new StoreHarness(500);
    for (let i = 0; i < 200; i++) {
      const key = `k${prng.between(0, 6)}`;
      const choice = prng.next();
      for (const h of [eager, lazy]) {
        if (choice < 0.6) h.put(key, `${i}`);
        else if (choice < 0.9) h.delete(key);
        else h.store.compact(h.store.revision - Math.floor((choice - 0.9) * 100));
      }
      while (!eager.store.compactStep(1));
      if (prng.chance(0.02)) lazy.store.compactStep(1);
    }
    for (const h of [eager, lazy]) {
      h.put("last");
      h.compact(h.store.revision);
    }
    assertEquals(recordsOf(lazy), recordsOf(eager));
  }
});

/** The bytes of all records, ignoring segment boundaries. */
function recordsOf(h: StoreHarness): string {
  return h.store.snapshot().segments.map(({ bytes }) => text(bytes)).join("");
}

Deno.test("RevisionLog stores an oversized record in its own segment", () => {
  const h = new StoreHarness(1000);
  const large = "x".repeat(5000);
  for (const [key, value] of [["a", "1"], ["b", large], ["c", "2"], ["d", large], ["b", "3"]]) {
    h.put(key, value);
  }
  assertEquals(h.all(), ["a=1", "b=3", "c=2", `d=${large}`]);
  assertEquals(h.all(4), ["a=1", `b=${large}`, "c=2"]);
  assertEquals(h.store.log.segments.map(({ count }) => count), [1, 1, 1, 1, 1]);
  h.compact(6);
  assertEquals(h.all(), ["a=1", "b=3", "c=2", `d=${large}`]);
  assert(h.store.bytesTotal < 7000 + 1000);
});

Deno.test("RevisionLog releases the segments that compaction replaces", () => {
  const h = new StoreHarness();
  const slots = () => h.store.log.segments.map(({ slot }) => slot);
  for (let round = 0; round < 20; round++) {
    for (let i = 0; i < 50; i++) h.put("a", "v");
    const before = slots();
    h.compact(h.store.revision);
    const left = new Set(slots());
    for (const slot of before) {
      if (!left.has(slot)) assertThrows(() => h.store.log.slot(slot), InvariantError);
    }
    assert(Math.max(...before) < 20, "slots are reused");
  }
});

Deno.test("RevisionLog.bytesTotal covers all segments but reads only the tail", () => {
  const prng = new SeededPrng(5);
  const h = new StoreHarness(500);
  for (let i = 0; i < 2_000; i++) {
    h.put(`k${prng.between(0, 40)}`, "x".repeat(prng.between(0, 60)));
    if (i % 300 === 299) h.compact(h.store.revision - prng.between(0, 200));
  }
  const { header, segments } = h.store.snapshot();
  const restored = new StoreHarness(500);
  restored.store.restore(header, segments.map(({ bytes }) => bytes));
  for (const { store } of [h, restored]) {
    assert(store.log.segments.length > 20);
    let sum = 0;
    let looks = 0;
    for (const segment of store.log.segments) {
      const { bytes } = segment;
      sum += bytes.length;
      Object.defineProperty(segment, "bytes", { get: () => (looks++, bytes) });
    }
    assertEquals(store.bytesTotal, sum);
    assertEquals(looks, 1);
  }
});

Deno.test("RevisionLog uses an empty tail for an oversized record", () => {
  const h = new StoreHarness(1_000);
  h.put("large", "x".repeat(5_000));
  h.put("a", "1");
  assertEquals(h.store.log.segments.map(({ count }) => count), [1, 1]);
});

Deno.test("RevisionLog frees compacted history although an older result is still in use", async () => {
  const h = new StoreHarness();
  h.put("hot", "first");
  const [held] = h.range("hot").kvs;
  const segments = [];
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 50; i++) h.put("hot", `${i}`);
    segments.push(new WeakRef(h.store.log.tail));
    for (let i = 0; i < 50; i++) h.put("hot", `${i}`);
    h.compact(h.store.revision);
  }
  await collectGarbage();
  assertEquals(segments.filter((segment) => segment.deref() !== undefined).length, 0);
  assertEquals(text(held.value), "first");
});

Deno.test("RevisionLog.readFrom() reads each kept record once, wherever a scrub interrupts it", () => {
  for (let readCount = 0; readCount <= 60; readCount++) {
    const h = new StoreHarness();
    for (let i = 0; i < 60; i++) h.put(i % 7 === 0 ? `kept${i}` : "hot");
    const reader = h.store.log.readFrom(0);
    const read = [];
    const readOne = () => reader.next() && read.push(reader.segment.main(reader.offset));
    for (let i = 0; i < readCount; i++) readOne();
    h.compact(50);
    for (let i = 0; i < 20; i++) h.put("hot");
    while (readOne());
    const kept = h.records().map((line) => parseInt(line));
    assertEquals(read.filter((revision) => kept.includes(revision)), kept);
    assertEquals(read, [...new Set(read)].sort((a, b) => a - b));
  }
});
