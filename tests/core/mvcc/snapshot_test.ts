import { assert, assertEquals, assertThrows } from "@std/assert";
import { ImportPass } from "../../../src/core/mvcc/import_pass.ts";
import { CorruptedSnapshotError } from "../../../src/core/mvcc/segment.ts";
import { encodeHeader } from "../../../src/core/mvcc/snapshot.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { plainKeyValue } from "../state_machine/plain_result.ts";
import { StoreHarness } from "./store_harness.ts";
import { fullSizeTest } from "../../support/size.ts";

function filled(): StoreHarness {
  const h = new StoreHarness(500);
  for (let i = 0; i < 40; i++) h.put(`key ${i % 7}`, `${i}`, i % 3 === 0 ? 5n : 0n);
  h.delete("key 2", "key 4");
  return h;
}

Deno.test("MvccStore.snapshot() shares sealed segments with the next snapshot", () => {
  const h = filled();
  const first = h.store.snapshot().segments;
  h.put("more", "x".repeat(300));
  const second = h.store.snapshot().segments;
  assert(second.length > first.length);
  for (let i = 0; i < first.length - 1; i++) {
    assertEquals(first[i].id, second[i].id);
    assert(first[i].bytes.buffer === second[i].bytes.buffer, "not copied");
  }
});

Deno.test("MvccStore.snapshot() is unaffected by later writes and compaction", () => {
  const h = filled();
  const snapshot = h.store.snapshot();
  const before = h.all();
  for (let i = 0; i < 100; i++) h.put(`key ${i % 7}`, "later");
  h.compact(h.store.revision);
  const restored = new StoreHarness(500);
  restored.store.restore(snapshot.header, snapshot.segments.map(({ bytes }) => bytes));
  assertEquals(restored.all(), before);
  assertEquals(restored.store.revision, 42);
});

Deno.test("MvccStore.restore() rejects any corrupted byte and keeps its state", () => {
  const { header, segments } = filled().store.snapshot();
  const victim = new StoreHarness(500);
  victim.put("mine");
  const restore = (header: Uint8Array, parts: Uint8Array[]) =>
    assertThrows(() => victim.store.restore(header, parts), CorruptedSnapshotError);
  const parts = segments.map(({ bytes }) => bytes.slice());
  for (let i = 0; i < header.length; i++) {
    const corrupted = header.slice();
    corrupted[i] ^= 0x10;
    restore(corrupted, parts);
  }
  for (const [i, part] of parts.entries()) {
    for (let at = 0; at < part.length; at += 3) {
      for (const bit of [0x01, 0x80]) {
        const corrupted = part.slice();
        corrupted[at] ^= bit;
        restore(header, parts.with(i, corrupted));
      }
    }
    for (const length of [0, 1, 63, 64, 65, part.length - 1]) {
      restore(header, parts.with(i, part.slice(0, length)));
    }
  }
  restore(header, parts.slice(1));
  restore(header, parts.toReversed());
  const ids = segments.map(({ id }) => id).toReversed();
  const place = { revision: 42, compactRevision: -1, scrub: null, tailIsEmpty: false };
  restore(encodeHeader({ ...place, ids }), parts.toReversed());
  restore(new Uint8Array(0), []);
  assertEquals(victim.all(), ["mine="]);
});

Deno.test("MvccStore.restore() of an empty store gives an empty store", () => {
  const { header, segments } = new MvccStore().snapshot();
  assertEquals(segments, []);
  const h = filled();
  h.store.restore(header, []);
  assertEquals([h.store.revision, h.store.compactRevision, h.store.keyCount], [1, -1, 0]);
  assertEquals(h.put("a"), 2);
});

fullSizeTest("MvccStore.restore() handles keys that are all prefixes of each other", () => {
  const store = new MvccStore();
  // At this size, a sort that is cubic in the number of keys takes minutes.
  const longest = new Uint8Array(12_000).fill(97);
  for (let byteCount = longest.length; byteCount > 0; byteCount -= 6) {
    const txn = store.begin();
    txn.put(longest.subarray(0, byteCount), new Uint8Array(0), 0n);
    txn.end();
  }
  const { header, segments } = store.snapshot();
  const restored = new StoreHarness();
  restored.store.restore(header, segments.map(({ bytes }) => bytes));
  const { kvs } = restored.range("\0", "\0");
  assertEquals(kvs.map(({ key }) => key.length / 6), Array.from(kvs, (_, i) => i + 1));
  assertEquals(kvs.length, 2_000);
});

Deno.test("MvccStore.restore() resumes a pending compaction", () => {
  const h = filled();
  h.store.compact(30);
  h.store.compactStep(1);
  assert(h.store.compacting);
  const { header, segments } = h.store.snapshot();
  const other = new StoreHarness(500);
  other.store.restore(header, segments.map(({ bytes }) => bytes));
  assert(other.store.compacting);
  while (!h.store.compactStep(1));
  while (!other.store.compactStep(1e9));
  assertEquals(other.store.snapshot(), h.store.snapshot());
});

Deno.test("ImportPass builds a store from another's keys in steps", () => {
  const h = filled();
  for (let i = 0; i < 1_000; i++) h.put(`more ${i}`, `${i}`);
  const { revision } = h.store;
  const { kvs } = h.range("\0", "\0");
  const pass = new ImportPass(kvs.toReversed(), revision, 0);
  let slices = 1;
  for (; !pass.step({ units: 1_000 }); slices++);
  assert(slices > 13, `${slices} slices`);
  const copy = new StoreHarness();
  copy.store.endRestore(pass);
  assertEquals([copy.store.revision, copy.store.compactRevision], [revision, revision]);
  assertEquals(copy.range("\0", "\0").kvs.map(plainKeyValue), kvs.map(plainKeyValue));
});
