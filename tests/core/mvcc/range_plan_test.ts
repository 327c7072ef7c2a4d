/** Every plan of a range gives the model's result, and a listing beside a writer stays linear. */
import { assert, assertEquals } from "@std/assert";
import { keyAfter } from "../../../src/base/bytes.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { PagedContainers } from "../../../src/core/mvcc/paged/paged_containers.ts";
import { Pager } from "../../../src/core/mvcc/paged/pager.ts";
import { RangePass } from "../../../src/core/mvcc/range_pass.ts";
import { planRange } from "../../../src/core/mvcc/range_plan.ts";
import { FIRST_REVISION, MvccStore, NEVER_COMPACTED } from "../../../src/core/mvcc/store.ts";
import { create } from "../../../src/proto/codec.ts";
import {
  DeleteRangeRequest,
  PutRequest,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
} from "../../../src/proto/kv.ts";
import { bytesOf } from "../../simulator/model/kv_model.ts";
import { SEED } from "../../support/seed.ts";
import { sized } from "../../support/size.ts";
import type { Action } from "./arbitraries.ts";
import { MemoryPages } from "./paged/memory_pages.ts";
import { SteppedReader } from "./stepped_reader.ts";
import { rangeRequest, StoreHarness } from "./store_harness.ts";

const STORES = {
  "in memory": () => new MvccStore({ segmentBytes: 4_000 }),
  "in pages": () => {
    const parts = new PagedContainers(new Pager({ medium: new MemoryPages() }));
    return new MvccStore({}, { parts, revision: FIRST_REVISION, compactRevision: NEVER_COMPACTED });
  },
};

const DESCENDING = { sortOrder: SortOrder.DESCEND };
const nameOf = (index: number) => `k${String(index).padStart(6, "0")}`;
const keyOf = (index: number) => bytesOf(nameOf(index));
const allKeys = (options: Partial<RangeRequest>) =>
  rangeRequest(bytesOf("k"), bytesOf("l"), options);

/** Random actions on enough keys that a sorted range prunes. Many keys tie in every sort. */
class RandomActions {
  static readonly KEY_COUNT = 700;
  readonly #prng = new SeededPrng(SEED);

  #below(bound: number): number {
    return Math.floor(this.#prng.next() * bound);
  }

  #oneOf<T>(...values: T[]): T {
    return values[this.#below(values.length)];
  }

  /** Puts consecutive keys. */
  puts(from: number, length: number): RequestOp[] {
    return Array.from({ length }, (_, i) => {
      const value = bytesOf(this.#oneOf("a", "b", "c"));
      return { requestPut: create(PutRequest, { key: keyOf(from + i), value }) };
    });
  }

  #write(): RequestOp[] {
    const [from, length] = [this.#below(RandomActions.KEY_COUNT), this.#oneOf(1, 3, 30)];
    if (this.#below(3) > 0) return this.puts(from, length);
    const keys = { key: keyOf(from), rangeEnd: keyOf(from + length) };
    return [{ requestDeleteRange: create(DeleteRangeRequest, keys) }];
  }

  #range(revision: number): RangeRequest {
    const recent = () => Math.max(1, revision - this.#below(this.#oneOf(3, 20)));
    const bound = () => this.#below(12) === 0 ? recent() : 0;
    const from = this.#oneOf(0, this.#below(RandomActions.KEY_COUNT));
    return rangeRequest(keyOf(from), keyOf(from + this.#oneOf(4, 40, 400, 1_000)), {
      revision: this.#oneOf(0, recent(), recent()),
      limit: this.#oneOf(0, 1, 2, 5, 20, 300, 2_000),
      sortOrder: this.#oneOf(0, 1, 2, 2),
      sortTarget: this.#oneOf(0, 0, 0, 0, 1, 2, 3, 4),
      keysOnly: this.#below(8) === 0,
      countOnly: this.#below(8) === 0,
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    });
  }

  next(revision: number): Action {
    const read = () => ({ requestRange: this.#range(revision) });
    const kind = this.#below(40);
    if (kind < 24) return { do: "range", request: this.#range(revision) };
    if (kind < 32) return txnOf(this.#write());
    if (kind < 36) return txnOf([read(), ...this.#write(), read(), ...this.#write(), read()]);
    if (kind < 37) return txnOf([read(), read()]);
    if (kind < 39) return { do: "step", budgetBytes: 10_000 };
    return { do: "compact", revision: Math.max(1, revision - this.#below(30)) };
  }
}

function txnOf(success: RequestOp[]): Action {
  return { do: "txn", request: { compare: [], success, failure: [] } };
}

for (const [where, newStore] of Object.entries(STORES)) {
  Deno.test(`RangePass gives the model's result with every plan, ${where}`, () => {
    const reader = new SteppedReader(newStore());
    const actions = new RandomActions();
    for (let from = 0; from < RandomActions.KEY_COUNT; from += 50) {
      reader.act(txnOf(actions.puts(from, 50)));
    }
    for (let i = 0; i < sized(1_000, 2_500); i++) {
      reader.act(actions.next(reader.model.revision));
      if (i % 2 === 0) reader.step([3, 40, 600][i % 3]);
    }
    while (reader.openCount > 0) reader.step(100);
    assertEquals(
      new Set(reader.plans.map(({ scan, count }) => `scan ${scan}, count ${count}`)),
      new Set([
        "scan none, count known",
        "scan none, count from history",
        "scan from start, count known",
        "scan from start, count from history",
        "scan from start, count from scan",
        "scan from end, count known",
        ...where === "in memory" ? ["scan from end, count from history"] : [],
        "scan full, count known",
        "scan full, count from scan",
      ]),
    );
  });
}

/** A store with numbered keys. */
function filled(keyCount: number): StoreHarness {
  const harness = new StoreHarness(100_000);
  for (let i = 0; i < keyCount; i++) harness.put(nameOf(i));
  return harness;
}

/** Runs a range to its end. In memory, it spends one unit on each record that it visits. */
function measured(store: MvccStore, request: RangeRequest) {
  const units = 1e9;
  const budget = { units };
  const result = new RangePass(store, request).step(budget)!;
  return { result, visitedCount: units - budget.units };
}

/** Lists all keys at one revision, while a writer creates a key before each page. */
function visitsOfListing(keyCount: number, options: Partial<RangeRequest>): number {
  const harness = filled(keyCount);
  const request = allKeys({ ...options, limit: 500, revision: harness.store.revision });
  let total = 0;
  for (let leftCount = keyCount; leftCount > 0;) {
    harness.put(`${nameOf(leftCount - 1)}/new`);
    const { result: { kvs, count, more }, visitedCount } = measured(harness.store, request);
    assertEquals({ count, more }, { count: leftCount, more: leftCount > kvs.length });
    leftCount -= kvs.length;
    total += visitedCount;
    const lastKey = kvs.at(-1)!.key;
    if (request.sortOrder === SortOrder.DESCEND) request.rangeEnd = lastKey;
    else request.key = keyAfter(lastKey);
  }
  return total;
}

const LISTINGS = { ascending: {}, descending: DESCENDING, filtered: { minModRevision: 1 } };
for (const [kind, options] of Object.entries(LISTINGS)) {
  Deno.test(`RangePass visits records in proportion to a listing's keys: ${kind}`, () => {
    for (const keyCount of [2_000, 20_000]) {
      const visitedCount = visitsOfListing(keyCount, options);
      assert(visitedCount < 4 * keyCount, `${visitedCount} records for ${keyCount} keys`);
    }
  });
}

Deno.test("RangePass visits no key twice if the last keys are newer than its revision", () => {
  const harness = filled(9_000);
  const { revision } = harness.store;
  const newCount = 1_000;
  for (let i = 0; i < newCount; i++) harness.put(nameOf(9_000 + i));
  const request = allKeys({ ...DESCENDING, limit: 1, revision });
  const { result, visitedCount } = measured(harness.store, request);
  assertEquals(result.kvs.map(({ key }) => key), [keyOf(8_999)]);
  // The count reads each new key's record, and the scan passes it.
  assert(visitedCount < 2.1 * newCount, `${visitedCount} records`);
});

Deno.test("RangePass counts by a scan if the history is longer than its interval", () => {
  const harness = filled(10);
  const { revision } = harness.store;
  for (let i = 0; i < 5_000; i++) harness.put("elsewhere");
  const { result, visitedCount } = measured(harness.store, allKeys({ limit: 1, revision }));
  assertEquals({ count: result.count, visitedCount }, { count: 10, visitedCount: 10 });
});

Deno.test("RangePass counts from history only if that is short, above all with long bounds", () => {
  function countPlan({ prefixBytes, newCount }) {
    const prefix = "p".repeat(prefixBytes);
    const harness = new StoreHarness(100_000);
    for (let i = 0; i < 200; i++) harness.put(prefix + nameOf(i));
    const { revision } = harness.store;
    for (let i = 0; i < newCount; i++) harness.put(prefix + nameOf(200 + i));
    const [start, end] = ["k", "l"].map((bound) => bytesOf(prefix + bound));
    return new RangePass(harness.store, rangeRequest(start, end, { limit: 1, revision })).plan
      .count;
  }
  assertEquals(countPlan({ prefixBytes: 0, newCount: 20 }), "from history");
  assertEquals(countPlan({ prefixBytes: 0, newCount: 200 }), "from scan");
  assertEquals(countPlan({ prefixBytes: 1_000, newCount: 20 }), "from scan");
});

Deno.test("RangePass does not sort a restored store's keys to choose its plan", () => {
  const harness = filled(2_000);
  const { revision } = harness.store;
  harness.put("later");
  const { header, segments } = harness.store.snapshot();
  const { store } = new StoreHarness(100_000);
  store.restore(header, segments.map(({ bytes }) => bytes));
  const { plan } = new RangePass(store, allKeys({ limit: 1, revision }));
  assertEquals([plan.count, store.tree.isOrdered], ["from scan", false]);
});

Deno.test("RangePass holds no more for a descending page than a paged store's full scan", () => {
  const store = STORES["in pages"]();
  const reader = new SteppedReader(store);
  let count = 0;
  function append(keyCount: number, valueBytes: number) {
    for (let i = 0; i < keyCount; i++) {
      const put = { key: keyOf(count++), value: new Uint8Array(valueBytes) };
      reader.act(txnOf([{ requestPut: create(PutRequest, put) }]));
    }
  }
  // Only the last large key is in the result. A scan from the end would take it before the others.
  const LARGE = 500_000;
  append(10, 1);
  append(7, LARGE);
  append(300, 1);
  append(1, LARGE);
  const { revision } = store;
  append(495, 1);
  const pass = new RangePass(store, allKeys({ ...DESCENDING, limit: 15, revision }));
  let [result, peakBytes] = [null, 0];
  while ((result = pass.step({ units: 1 })) === null) {
    peakBytes = Math.max(peakBytes, pass.byteCount);
  }
  assertEquals(
    result.kvs.map(({ key }) => key),
    Array.from({ length: 15 }, (_, i) => keyOf(317 - i)),
  );
  assert(peakBytes < 7.5 * LARGE, `${peakBytes} bytes`);
});

Deno.test("RangePass counts the keys of every part that a scan from the end holds", () => {
  const harness = filled(2_000);
  const { revision } = harness.store;
  for (let i = 0; i < 50; i++) harness.put(nameOf(2_000 + i));
  const pass = new RangePass(harness.store, allKeys({ ...DESCENDING, limit: 100, revision }));
  const counts: number[] = [];
  while (pass.step({ units: 10 }) === null) counts.push(pass.keyCount);
  assertEquals(counts, counts.toSorted((a, b) => a - b));
});

Deno.test("planRange() does not prune for a limit whose keys take long to sort", () => {
  const prunes = (limit: number) =>
    planRange(allKeys({ ...DESCENDING, sortTarget: SortTarget.MOD, limit }), {
      knownCount: 1_000_000,
      isHistoryCheaper: false,
      budgetsBytes: false,
    }).prunes;
  assertEquals({ small: prunes(500), large: prunes(500_000) }, { small: true, large: false });
});

Deno.test("RangePass holds few keys for a limit with a sort by revision", () => {
  const { store } = filled(5_000);
  const pass = new RangePass(
    store,
    allKeys({ ...DESCENDING, sortTarget: SortTarget.MOD, limit: 1 }),
  );
  while (pass.step({ units: 100 }) === null) assert(pass.keyCount < 300, `${pass.keyCount} keys`);
});

Deno.test("planRange() prunes a sort by value only if a step reads few bytes", () => {
  const request = allKeys({ ...DESCENDING, sortTarget: SortTarget.VALUE, limit: 1 });
  const prunes = (budgetsBytes: boolean) =>
    planRange(request, { knownCount: 1_000, isHistoryCheaper: false, budgetsBytes }).prunes;
  assertEquals({ paged: prunes(true), inMemory: prunes(false) }, { paged: true, inMemory: false });
});
