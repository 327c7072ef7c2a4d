/** Expensive reads must not starve other work. The tests count keys visited, never wall time. */
import v8 from "node:v8";
import vm from "node:vm";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { LongReads, type ReadLimits } from "../../../src/api/services/long_reads.ts";
import { SliceScheduler } from "../../../src/base/slice_scheduler.ts";
import type { Reason } from "../../../src/core/state_machine/result.ts";
import { executeTxn, ReadTxnPass } from "../../../src/core/mvcc/txn.ts";
import { bytesOf } from "../../simulator/model/kv_model.ts";
import { rangeRequest, StoreHarness } from "../../core/mvcc/store_harness.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import type { Pass } from "../../../src/core/mvcc/pass.ts";
import type { Compare, RangeRequest } from "../../../src/proto/kv.ts";
import { until } from "../../support/until.ts";
import { settle } from "../../support/virtual_time.ts";
import { sized } from "../../support/size.ts";

const KEYS = 20_000;
/** More than one slice plus the spare budget may visit, and far less than the store. */
const KEYS_BETWEEN_HEARTBEATS = 9_000;
const ALL = [bytesOf("\0"), bytesOf("\0")] as const;

/** A store that counts visited keys, on a manual clock. */
class Busy {
  readonly harness = new StoreHarness(100_000);
  readonly clock = new ManualClock();
  readonly slices = new SliceScheduler(this.clock);
  readonly reads: LongReads;
  /** Keys visited since the last heartbeat, and the maximum of that count. */
  #visited = 0;
  visitedMax = 0;

  constructor(keyCount: number, limits?: ReadLimits) {
    for (let i = 0; i < keyCount; i++) this.harness.put(`key ${i}`, `${i * 7919 % keyCount}`);
    this.reads = new LongReads(this.slices, limits);
    const { table } = this.harness.store;
    const { touch } = table;
    table.touch = (entries, count) => {
      this.#visited += count;
      return touch.call(table, entries, count);
    };
  }

  get store() {
    return this.harness.store;
  }

  /** Advances the clock until a read finishes, with one heartbeat per millisecond. */
  async until<T>(read: T | Promise<T>, meanwhile = () => {}): Promise<T> {
    let isDone = false;
    const end = () => isDone = true;
    Promise.resolve(read).then(end, end);
    for (let rounds = 0; !isDone; rounds++) {
      assert(rounds < 1_000_000, "The read never finished");
      this.visitedMax = Math.max(this.visitedMax, this.#visited);
      this.#visited = 0;
      this.clock.advance(1);
      meanwhile();
      await settle();
    }
    this.visitedMax = Math.max(this.visitedMax, this.#visited);
    assertEquals(this.clock.timers, 0);
    return await read;
  }
}

function range(options: Partial<RangeRequest> = {}): RangeRequest {
  return rangeRequest(...ALL, options);
}

const byValue = { sortOrder: 1, sortTarget: 4 };
const untouched: Compare = { result: 1, target: 2, key: ALL[0], rangeEnd: ALL[1], modRevision: 0 };

Deno.test("LongReads visits a bounded number of keys between two heartbeats", async () => {
  const busy = new Busy(KEYS);
  const { store, reads } = busy;
  const ranges: readonly [string, Partial<RangeRequest>, number][] = [
    ["everything", {}, KEYS],
    ["in another order", byValue, KEYS],
    ["the first by revision", { sortOrder: 2, sortTarget: 3, limit: 1 }, 1],
    ["how many there were", { countOnly: true, revision: KEYS - 5 }, 0],
    ["what a filter leaves", { minModRevision: KEYS }, 2],
    ["without values", { keysOnly: true }, KEYS],
  ];
  for (const [what, options, keyCount] of ranges) {
    const result = await busy.until(reads.read(() => store.beginRange(range(options))));
    assertEquals(result.kvs.length, keyCount, what);
  }
  const rangeCount = sized(2, 8);
  const ops = Array.from({ length: rangeCount }, () => ({ requestRange: range(byValue) }));
  const request = { compare: Array(20).fill(untouched), success: ops, failure: [] };
  const result = await busy.until(reads.read(() => new ReadTxnPass(store, request)));
  assert(typeof result !== "string" && result.succeeded);
  assertEquals(
    result.responses.map(({ range }) => range?.kvs.length),
    Array(rangeCount).fill(KEYS),
  );
  assert(busy.visitedMax < KEYS_BETWEEN_HEARTBEATS, `${busy.visitedMax}`);
});

Deno.test("LongReads finishes the reads of a writing transaction after it is applied", async () => {
  const busy = new Busy(KEYS);
  const { store, reads } = busy;
  const put = {
    requestPut: {
      key: bytesOf("key 7"),
      value: bytesOf("new"),
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    },
  };
  const count = sized(1, 6);
  const ops = Array.from({ length: count }, () => ({ requestRange: range(byValue) }));
  const request = { compare: [], success: [...ops, put, ...ops], failure: [] };
  const result = executeTxn(store, request, () => true);
  assert(typeof result !== "string");
  assertEquals(busy.visitedMax, 0);
  const values: string[] = [];
  for (const { rangePass } of result.responses) {
    if (rangePass === undefined) continue;
    const { kvs } = await busy.until(reads.finish(rangePass), () => busy.harness.put("key 7"));
    const seven = kvs.find(({ key }) => key.length === 5 && key[4] === 0x37);
    values.push(String.fromCharCode(...seven?.value ?? []));
  }
  assertEquals(values, [...Array(count).fill(`${7 * 7919 % KEYS}`), ...Array(count).fill("new")]);
  assert(busy.visitedMax < KEYS_BETWEEN_HEARTBEATS, `${busy.visitedMax}`);
});

Deno.test("LongReads serves cheap reads synchronously until they exhaust the budget", async () => {
  const busy = new Busy(2_000);
  const read = () => busy.reads.read(() => busy.store.beginRange(range()));
  for (let i = 0; i < 4; i++) assert(!(read() instanceof Promise));
  assertEquals(busy.clock.timers, 0);
  const later = Array.from({ length: 50 }, read);
  assert(later[49] instanceof Promise);
  // Very cheap reads never wait.
  const page = range({ limit: 100 });
  assert(!(busy.reads.read(() => busy.store.beginRange(page)) instanceof Promise));
  const get = { requestRange: rangeRequest(bytesOf("key 7"), bytesOf("")) };
  const gets = { compare: [], success: Array(100).fill(get), failure: [] };
  assert(!(busy.reads.read(() => new ReadTxnPass(busy.store, gets)) instanceof Promise));
  const results = await busy.until(Promise.all(later));
  assertEquals(results.map(({ count }) => count), Array(50).fill(2_000));
  assert(busy.visitedMax < 3 * KEYS_BETWEEN_HEARTBEATS, `${busy.visitedMax}`);
});

Deno.test("LongReads restarts a read after a compaction, a limited number of times", async () => {
  const busy = new Busy(KEYS);
  const { harness, store, reads } = busy;
  const read = (options = {}) => reads.read(() => store.beginRange(range(options)));
  let compactions = 2;
  const result = await busy.until(read(), () => {
    if (compactions-- > 0) harness.compact(harness.put("another"));
  });
  assertEquals(result.count, KEYS + 1);
  assertEquals(result.revision, store.revision);
  const always = () => harness.compact(harness.put("another"));
  await assertRejects(() => busy.until(read(), always), Error, "has been compacted");
  const old = { revision: store.revision };
  await assertRejects(() => busy.until(read(old), always), Error, "has been compacted");
  // An applied transaction must not be reported as rejected, so it times out instead.
  const pass = store.beginRange(range());
  assert(typeof pass !== "string");
  await assertRejects(() => busy.until(reads.finish(pass), always), Error, "request timed out");
});

Deno.test("LongReads rejects reads that cost too much, and suggests an alternative", async () => {
  const limits = { keysMax: 12_000, keysTotalMax: 13_000, unitsMax: 100_000 };
  const busy = new Busy(KEYS, limits);
  const read = (begin: () => Pass<unknown> | Reason) => busy.until(busy.reads.read(begin));
  const all = range();
  await assertRejects(() => read(() => busy.store.beginRange(all)), Error, "a narrower range");
  const ops = Array.from({ length: 20 }, () => ({ requestRange: range({ ...byValue, limit: 1 }) }));
  const request = { compare: [], success: ops, failure: [] };
  await assertRejects(
    () => read(() => new ReadTxnPass(busy.store, request)),
    Error,
    "or a limit",
  );
  const half = Array.from({ length: 4 }, () => {
    return busy.reads.read(() => busy.store.beginRange(range({ limit: 11_000 })));
  });
  const outcomes = await busy.until(Promise.allSettled(half));
  const refused = outcomes.filter(({ status }) => status === "rejected");
  assert(refused.length > 0 && refused.length < 4, `${refused.length} refused`);
  // The budget is available again for later reads.
  const later = await read(() => busy.store.beginRange(range({ limit: 11_000 })));
  assertEquals((later as { more: boolean }).more, true);
});

Deno.test("LongReads completes a read at an older revision whose scan alone fits its budget", async () => {
  const busy = new Busy(KEYS, { unitsMax: KEYS });
  const { store, reads } = busy;
  const matchesNothing = range({ revision: store.revision, limit: 1, maxModRevision: 1 });
  // With a quarter as many records as keys, the range would count by its scan.
  for (let i = 0; i < 0.24 * KEYS; i++) busy.harness.put("key 0");
  const alone = await busy.until(reads.read(() => store.beginRange(matchesNothing)));
  const request = { compare: [], success: [{ requestRange: matchesNothing }], failure: [] };
  const txn = await busy.until(reads.read(() => new ReadTxnPass(store, request)));
  assertEquals(
    { alone: alone.count, inTxn: txn.responses[0].range.count },
    { alone: KEYS, inTxn: KEYS },
  );
});

Deno.test("LongReads counts the keys of large responses until they are garbage collected", async () => {
  const limits = { keysMax: KEYS, keysTotalMax: 2 * KEYS + 10_000, unitsMax: Infinity };
  const busy = new Busy(KEYS, limits);
  const read = () => busy.until(busy.reads.read(() => busy.store.beginRange(range())));
  const unsent = [busy.reads.keep(await read()), busy.reads.keep(await read())];
  await assertRejects(read, Error, "too many requests");
  unsent.length = 0;
  v8.setFlagsFromString("--expose-gc");
  const collectGarbage = vm.runInNewContext("gc");
  // Finalizers run at an unspecified time.
  await until(async () => {
    collectGarbage();
    const response = await read().catch(({ message }) => message);
    return response.count === KEYS;
  });
});
