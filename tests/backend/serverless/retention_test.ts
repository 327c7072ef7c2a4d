/** The default history of a serverless store. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { compactionDue } from "../../../src/backend/serverless/log/retention.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { CompactedError, op, openStore } from "../../../src/entries/serverless.ts";
import { fullSizeTest } from "../../support/size.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

/** More than the 10,000 revisions of a small store, plus the slack between compactions. */
const KEY_COUNT = 24_000;
const KEYS = Array.from({ length: KEY_COUNT }, (_, i) => `users/${i}`);
const BATCH = 120;
const LONG = "x".repeat(100);

/** The value that each pass gives to each key in turn. Null deletes the key. */
const PASSES = { lengthens: LONG, shortens: "", deletes: null };

/** A store in memory that compacts as an instance would. */
class RetainingStore extends MvccStore {
  quotaBytes = 128 * 1_048_576;

  /** Writes each key in a revision of its own. */
  write(keys: readonly string[], value: string | null): void {
    const engine = { machine: { store: this }, compactionRevisionsMin: 0, isShortOfSpace: false };
    const bytes = encodeUtf8(value ?? "");
    for (const key of keys) {
      const txn = this.begin();
      if (value === null) txn.deleteRange(encodeUtf8(key), new Uint8Array());
      else txn.put(encodeUtf8(key), bytes, 0n);
      txn.end();
      const revision = compactionDue(engine, this);
      if (revision !== null && this.compact(revision) === null) this.compactStep(Infinity);
    }
  }

  get retainedCount(): number {
    return this.revision - Math.max(1, this.compactRevision);
  }
}

Deno.test("compactionDue() keeps the start of a pass that writes or deletes each key", () => {
  const store = new RetainingStore();
  store.write(KEYS, "old");
  for (const [name, value] of Object.entries(PASSES)) {
    const start = store.revision;
    store.write(KEYS, value);
    assert(store.compactRevision <= start, `The pass that ${name} is compacted`);
  }
});

Deno.test("compactionDue() keeps little more history than a store has live data", () => {
  const store = new RetainingStore();
  for (let pass = 0; pass < 4; pass++) store.write(KEYS, "value");
  const { retainedCount } = store;
  assert(retainedCount >= KEY_COUNT && retainedCount <= 1.5 * KEY_COUNT, `${retainedCount}`);
});

Deno.test("compactionDue() keeps 10,000 revisions of a small store", () => {
  const store = new RetainingStore();
  store.write(Array(15_000).fill("key"), "value");
  assertEquals(store.retainedCount, 10_000);
});

Deno.test("compactionDue() keeps a pass only within its share of the quota", () => {
  const store = new RetainingStore();
  store.quotaBytes = 8 * 1_048_576;
  store.write(KEYS, LONG);
  assert(store.retainedCount < KEY_COUNT);
});

fullSizeTest("each loop over entries() of a paged store fits into its history", async () => {
  const database = sqliteDatabase(`${tempDirectory()}/db`, { paged: true });
  await using store = await openStore({ database });
  const { client } = store;
  for (let at = 0; at < KEY_COUNT; at += BATCH) {
    await client.txn().do(...KEYS.slice(at, at + BATCH).map((key) => op.put(key, "old"))).commit();
  }
  for (const [passName, value] of Object.entries(PASSES)) {
    let count = 0;
    const pending = [];
    for await (const { name } of client.entries({ prefix: "users/" })) {
      pending.push(value === null ? client.delete(name) : client.put(name, value));
      if (++count % BATCH === 0) await Promise.all(pending.splice(0));
    }
    assertEquals(count, KEY_COUNT, passName);
  }
  await assertRejects(() => client.get(KEYS[0], { revision: 2 }), CompactedError);
});
