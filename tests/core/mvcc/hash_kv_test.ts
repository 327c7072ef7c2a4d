import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { type HashPass, KeptHashes, type KvHash } from "../../../src/core/mvcc/hash_kv.ts";
import type { HashedStore } from "../../../src/core/mvcc/hashed_store.ts";
import { StoreHarness } from "./store_harness.ts";

// The expected hashes are from etcd 3.4.23 (etcdctl endpoint hashkv) after the same commands.
Deno.test("HashedStore.hashKv() matches etcd's hashes", () => {
  const h = new StoreHarness();
  const sum = (revision = 0) => {
    const result = h.store.hashKv(revision);
    return typeof result === "string" ? result : result.hash;
  };
  h.put("a", "1");
  assertEquals(sum(), 2587454935);
  h.put("b", "2");
  h.put("a", "3");
  assertEquals(sum(), 2069675932);
  h.delete("b");
  assertEquals(sum(), 1125682900);
  assertEquals(sum(3), 1827592406);
  h.put("b");
  h.put("c", "x".repeat(200));
  assertEquals(sum(), 1555916179);
  h.compact(5);
  assertEquals(sum(), 1917853594, "the tombstone at the compact revision does not count");
  h.put("a", "9");
  assertEquals(sum(), 4037175796, "nor does a value before it that was replaced");
  h.compact(7);
  assertEquals(sum(), 4037175796);
  h.delete("a", "z");
  assertEquals(sum(), 2462177115, "without keys alive, what compaction left counts");
  assertEquals(sum(8), 4037175796);
  h.compact(9);
  assertEquals(sum(), 1084519789);
  h.put("k", "v", 0x0f14a2025e8ad210n);
  assertEquals(sum(), 1179470958);
});

Deno.test("HashedStore.hashKv() does not depend on scrub progress", () => {
  const h = new StoreHarness(200);
  for (let i = 0; i < 30; i++) h.put(`k${i % 5}`, `${i}`);
  h.delete("k2");
  h.store.compact(20);
  const before = h.store.hashKv(0);
  while (!h.store.compactStep(1)) assertEquals(h.store.hashKv(0), before);
  assertEquals(h.store.hashKv(0), before);
});

Deno.test("HashedStore.hashKv() rejects compacted and future revisions", () => {
  const h = new StoreHarness();
  for (let i = 0; i < 5; i++) h.put("a");
  h.compact(4);
  assertEquals(h.store.hashKv(3), "compacted");
  assertEquals(h.store.hashKv(7), "future revision");
  assertEquals(typeof h.store.hashKv(4), "object");
});

/** Runs a hash pass one record at a time, calling `work` between steps. */
function hashBetween(store: HashedStore, revision: number, work: () => void): KvHash | string {
  const pass = store.beginHash(revision);
  for (;;) {
    const result = pass.step(1);
    if (result !== null) return result;
    work();
  }
}

Deno.test("HashPass.step() returns the same hash while the store changes", async () => {
  await fc.assert(fc.property(fc.nat(), (seed) => {
    const prng = new SeededPrng(seed);
    const h = new StoreHarness(300);
    const write = () => {
      const key = `k${prng.between(0, 6)}`;
      if (prng.chance(0.2)) h.delete(key);
      else h.put(key, "v".repeat(prng.between(0, 40)));
    };
    for (let i = 0; i < 40; i++) write();
    h.store.compact(prng.between(2, h.store.revision));
    const revision = prng.between(h.store.compactRevision, h.store.revision + 1);
    const before = h.store.hashKv(revision);
    const during = hashBetween(h.store, revision, () => {
      if (prng.chance(0.5)) write();
      if (prng.chance(0.5)) h.store.compactStep(1);
    });
    assertEquals(during, before);
  }));
});

Deno.test("HashPass.step() restarts after a compaction, a bounded number of times", () => {
  const h = new StoreHarness(300);
  for (let i = 0; i < 200; i++) h.put(`k${i % 7}`, `${i}`);
  let compactions = 0;
  const revision = h.store.revision;
  const compact = () => h.compact(++compactions + 1);
  const during = hashBetween(h.store, revision, () => compactions < 5 && compact());
  assertEquals(during, h.store.hashKv(revision));
  assertEquals(hashBetween(h.store, revision, compact), "compacted");
  assert(compactions < 20, `${compactions} compactions`);
  assertEquals(hashBetween(h.store, 150, () => h.store.compact(160)), "compacted");
});

Deno.test("HashPass.step() restarts when a snapshot replaces the store", () => {
  const [h, other] = [new StoreHarness(300), new StoreHarness(300)];
  for (let i = 0; i < 20; i++) h.put(`k${i}`);
  for (let i = 0; i < 30; i++) other.put(`o${i}`);
  let restored = false;
  const during = hashBetween(h.store, 0, () => {
    if (restored) return;
    restored = true;
    const { header, segments } = other.store.snapshot();
    h.store.restore(header, segments.map(({ bytes }) => bytes));
  });
  assertEquals(during, other.store.hashKv(0));
});

Deno.test("HashPass.step() searches for a live key in bounded steps", () => {
  const h = new StoreHarness(300);
  for (let i = 0; i < 50; i++) h.put("gone");
  h.delete("gone");
  const dead = h.store.revision;
  for (let i = 0; i < 20; i++) h.put(`later${i}`);
  h.store.compact(dead - 20);
  let steps = 0;
  const during = hashBetween(h.store, dead, () => steps++);
  assertEquals(during, h.store.hashKv(dead));
  assert(steps >= 2 * 51, `${steps} steps`);
});

Deno.test("HashedStore.onCompaction receives a pass that hashes the history before the compaction", async () => {
  let sumCount = 0;
  await fc.assert(fc.property(fc.nat(), (seed) => {
    const prng = new SeededPrng(seed);
    const h = new StoreHarness(300);
    const write = () => {
      const key = `k${prng.between(0, 6)}`;
      if (prng.chance(0.3)) h.delete(key);
      else h.put(key, "v".repeat(prng.between(0, 40)));
    };
    let pass: HashPass | null = null;
    h.store.onCompaction = (hash) => pass = hash;
    for (let round = 0; round < 3; round++) {
      for (let i = 0; i < 30; i++) write();
      const revision = prng.between(Math.max(2, h.store.compactRevision + 1), h.store.revision + 1);
      const before = h.store.hashKv(revision);
      h.store.compact(revision);
      const keysThen = h.all(revision);
      assert(pass !== null);
      let result = null;
      while ((result = (pass as HashPass).step(1)) === null) {
        if (prng.chance(0.5)) write();
        if (prng.chance(0.5)) h.store.compactStep(1);
      }
      if (keysThen.length === 0) assertEquals(result, "compacted");
      else {
        assertEquals(result, before);
        sumCount++;
      }
    }
  }));
  assert(sumCount > 100);
});

Deno.test("HashedStore.onCompaction's pass fails if another compaction happens first", () => {
  const h = new StoreHarness(300);
  const passes: HashPass[] = [];
  h.store.onCompaction = (hash) => passes.push(hash);
  for (let i = 0; i < 30; i++) h.put(`k${i % 5}`, `${i}`);
  h.store.compact(10);
  assertEquals(passes[0].step(1), null);
  h.store.compact(20);
  assertEquals(passes[0].step(1), "compacted");
  assertEquals(typeof passes[1].step(Infinity), "object");
});

Deno.test("KeptHashes.clear() also discards hashes in progress", () => {
  const kept = new KeptHashes();
  kept.begin(5);
  assertEquals(kept.hasBegun(5), true);
  kept.clear();
  assertEquals(kept.hasBegun(5), false);
});

Deno.test("HashedStore.compact(0) starts no hash pass", () => {
  const { store } = new StoreHarness();
  const hashed: unknown[] = [];
  store.onCompaction = (pass) => hashed.push(pass);
  assertEquals(store.compact(0), null);
  assertEquals(hashed, []);
});
