import { assertEquals } from "@std/assert";
import { HashedStore } from "../../../src/core/mvcc/hashed_store.ts";
import { countToSkip, revisionAfterSkip } from "../../../src/core/mvcc/skipped_revisions.ts";
import { executePut } from "../../../src/core/mvcc/txn.ts";
import { create } from "../../../src/proto/codec.ts";
import { PutRequest, RangeRequest } from "../../../src/proto/kv.ts";

const KEY = Uint8Array.of(1);

function put(store: HashedStore, value: number): void {
  const request = create(PutRequest, { key: KEY, value: Uint8Array.of(value) });
  executePut(store, request, () => false);
}

/** The key's value and `modRevision` at a revision. */
function at(store: HashedStore, revision: number): unknown {
  const result = store.range(create(RangeRequest, { key: KEY, revision }));
  if (typeof result === "string") return result;
  return result.kvs.map(({ value, modRevision }) => [value[0], modRevision])[0];
}

Deno.test("HashedStore.skipRevisions() advances the revision and changes no key", () => {
  const store = new HashedStore({ segmentBytes: 512 });
  for (let i = 1; i <= 40; i++) put(store, i);
  store.skipRevisions(1_000);
  assertEquals(store.revision, 1_041);
  assertEquals([at(store, 0), at(store, 1_041), at(store, 500)], [[40, 41], [40, 41], [40, 41]]);
  assertEquals([at(store, 20), at(store, 1_042)], [[19, 20], "future revision"]);
  put(store, 50);
  assertEquals([at(store, 1_041), at(store, 1_042)], [[40, 41], [50, 1_042]]);
});

Deno.test("HashedStore.skipRevisions() survives compaction and snapshots", () => {
  const store = new HashedStore({ segmentBytes: 512 });
  for (let i = 1; i <= 40; i++) put(store, i);
  store.skipRevisions(1_000);
  assertEquals(store.compact(1_041), null);
  while (!store.compactStep(100));
  assertEquals([at(store, 1_040), at(store, 1_041)], ["compacted", [40, 41]]);
  const copy = new HashedStore({ segmentBytes: 512 });
  const { header, segments } = store.snapshot();
  copy.restore(header, segments.map(({ bytes }) => bytes.slice()));
  for (const one of [store, copy]) put(one, 60);
  assertEquals([at(copy, 0), at(copy, 1_041)], [[60, 1_042], [40, 41]]);
  assertEquals(copy.hashKv(0), store.hashKv(0));
  assertEquals(copy.snapshot().header, store.snapshot().header);
});

Deno.test("countToSkip() reaches the microseconds since 2026, or a billion if they are behind", () => {
  const at = (time: string) => Date.parse(time);
  assertEquals(countToSkip(7, 0), 1e9);
  assertEquals(countToSkip(7, at("2026-01-02T00:00:00Z")), 86_400e6 - 7);
  assertEquals(countToSkip(86_400e6, at("2026-01-02T00:00:00Z")), 1e9);
  assertEquals(countToSkip(86_400e6, at("2026-01-02T00:00:00.001Z")), 1e6);
  assertEquals(countToSkip(86_400e6, at("2026-01-02T00:01:00Z")), 60e6);
  assertEquals(countToSkip(7, at("9999-01-01T00:00:00Z")), 2 ** 52 - 7);
});

Deno.test("revisionAfterSkip() finds only an uncompacted run of a million revisions", () => {
  const write = (store: HashedStore) => {
    const txn = store.begin();
    txn.put(Uint8Array.of(1), Uint8Array.of(1), 0n);
    txn.end();
  };
  for (const count of [999_999, 1_000_000]) {
    const store = new HashedStore();
    write(store);
    store.skipRevisions(count);
    const last = store.revision;
    const found = () => [2, 3, last - 1, last].map((each) => revisionAfterSkip(store, each));
    const expected = count < 1_000_000 ? [null, null, null, null] : [null, last, last, null];
    assertEquals(found(), expected);
    write(store);
    assertEquals(found(), expected);
    store.compact(3);
    assertEquals(found(), [null, null, null, null]);
  }
});
