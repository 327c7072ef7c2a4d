/**
 * Runs reads in many steps while the store is written, compacted and restored, and compares each
 * with the model's result at the moment when it began.
 */
import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { keyInterval } from "../../../src/core/mvcc/key_interval.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { bytesOf, text } from "../../simulator/model/kv_model.ts";
import { action, placed } from "./arbitraries.ts";
import { SteppedReader } from "./stepped_reader.ts";
import { rangeRequest, StoreHarness } from "./store_harness.ts";
import { sized } from "../../support/size.ts";

Deno.test("Pass returns the state at its start, whatever happens between its steps", async () => {
  const step = fc.tuple(action, fc.constantFrom(0, 0, 0, 0, 0, 1, 2));
  const ends = { ended: 0, compacted: 0 };
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
      const reader = new SteppedReader(new MvccStore({ segmentBytes: 600 }));
      for (const [drawn, units] of steps) {
        reader.act(placed(drawn, reader.model.revision));
        if (units > 0) reader.step(units);
      }
      while (reader.openCount > 0) reader.step(1);
      ends.ended += reader.ended;
      ends.compacted += reader.compacted;
    }),
    { numRuns: sized(120, 600) },
  );
  assert(ends.ended > ends.compacted && ends.compacted > sized(0, 5), JSON.stringify(ends));
});

Deno.test("RangePass stays within its step budget", () => {
  const h = new StoreHarness(100_000);
  const keyCount = 5_000;
  for (let i = 0; i < keyCount; i++) h.put(`key ${i}`, `${i * 7919 % keyCount}`);
  const all = [bytesOf("\0"), bytesOf("\0")] as const;
  for (const options of [{}, { sortTarget: 4, sortOrder: 2 }, { revision: 3_000 }]) {
    const pass = h.store.beginRange(rangeRequest(...all, options));
    assert(typeof pass !== "string");
    for (let steps = 1;; steps++) {
      const budget = { units: 100 };
      const result = pass.step(budget);
      assert(budget.units > -128, `${budget.units}`);
      if (result === null) continue;
      assertEquals(result.kvs.length, options.revision === undefined ? keyCount : 2_999);
      assert(steps >= 25, `${steps} steps`);
      break;
    }
  }
  assertEquals(h.store.tree.countAlive(keyInterval(...all)!), keyCount);
});

Deno.test("RangePass reads only the last keys for a descending range with a limit", () => {
  const h = new StoreHarness(100_000);
  for (let i = 1_000; i < 6_000; i++) h.put(`key ${i}`, "");
  const options = { sortOrder: 2, limit: 3 };
  const pass = h.store.beginRange(rangeRequest(bytesOf("key"), bytesOf("key 5"), options));
  assert(typeof pass !== "string");
  const budget = { units: 100 };
  const result = pass.step(budget);
  assert(budget.units > 90, `${budget.units}`);
  assertEquals(result?.kvs.map(({ key }) => text(key)), ["key 4999", "key 4998", "key 4997"]);
  assertEquals([result?.more, result?.count], [true, 4_000]);
});
