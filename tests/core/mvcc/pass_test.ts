/**
 * Runs reads in many steps while the store is written, compacted and restored, and compares each
 * with the model's result at the moment when it began.
 */
import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { checkTxnRequest } from "../../../src/core/mvcc/check_request.ts";
import { keyInterval } from "../../../src/core/mvcc/key_interval.ts";
import type { Pass } from "../../../src/core/mvcc/pass.ts";
import {
  executeDeleteRange,
  executePut,
  executeTxn,
  isReadOnlyTxn,
  ReadTxnPass,
} from "../../../src/core/mvcc/txn.ts";
import type { TxnResult } from "../../../src/core/mvcc/results.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { bytesOf, KvModel, text } from "../../simulator/model/kv_model.ts";
import { type Action, action, LEASES, placed } from "./arbitraries.ts";
import { plainResult } from "../state_machine/plain_result.ts";
import { rangeRequest, StoreHarness } from "./store_harness.ts";
import { sized } from "../../support/size.ts";

const leaseExists = (lease: bigint) => LEASES.includes(lease);

interface OpenRead {
  readonly pass: Pass<unknown>;
  readonly expected: unknown;
  /** The compact revision when the read began. The read may fail only after a later compaction. */
  readonly compactRevision: number;
  steps: number;
}

/** A store, its model, and the reads in progress. */
class Reader {
  readonly store = new MvccStore({ segmentBytes: 600 });
  readonly model = new KvModel();
  readonly #open: OpenRead[] = [];
  ended = 0;
  compacted = 0;

  constructor() {
    for (const lease of LEASES) this.model.leases.add(lease);
  }

  act(action: Action): void {
    const { store, model } = this;
    switch (action.do) {
      case "put":
        executePut(store, action.request, leaseExists);
        model.put(action.request);
        return;
      case "delete":
        executeDeleteRange(store, action.request);
        model.deleteRange(action.request);
        return;
      case "compact":
        store.compact(action.revision);
        model.compact(action.revision);
        return;
      case "step":
        store.compactStep(action.budgetBytes);
        return;
      case "restore": {
        const { header, segments } = store.snapshot();
        store.restore(header, segments.map(({ bytes }) => bytes.slice()));
        return;
      }
      case "range":
        return this.#begin(store.beginRange(action.request), model.range(action.request));
      case "txn": {
        const { request } = action;
        if (checkTxnRequest(request) !== null) return;
        if (isReadOnlyTxn(request)) {
          return this.#begin(new ReadTxnPass(store, request), model.txn(request));
        }
        const expected = model.txn(request);
        // A negative limit defers every range as a pass.
        const result = executeTxn(store, request, leaseExists, {
          readKeysMax: -1,
          writeUnitsMax: Infinity,
        });
        if (typeof result === "string") assertEquals(result, expected);
        else this.#beginAll(result, expected as TxnResult);
      }
    }
  }

  #beginAll(result: TxnResult, expected: TxnResult): void {
    result.responses.forEach(({ range, rangePass, txn }, i) => {
      assertEquals(range, undefined);
      const result = expected.responses[i];
      if (txn !== undefined) this.#beginAll(txn, result.txn as TxnResult);
      if (rangePass !== undefined) this.#begin(rangePass, result.range);
    });
  }

  #begin(pass: Pass<unknown> | string, expected: unknown): void {
    if (typeof pass === "string") return assertEquals(pass, expected);
    const { compactRevision } = this.model;
    this.#open.push({ pass, expected, compactRevision, steps: 0 });
  }

  /** Advances every open read by one step. */
  step(units: number): void {
    for (const read of this.#open.splice(0)) {
      const result = read.pass.isCompacted ? "compacted" : read.pass.step({ units });
      if (result === null) {
        assert(++read.steps < 2_000, "A read must terminate");
        this.#open.push(read);
      } else if (result === "compacted" && this.model.compactRevision > read.compactRevision) {
        this.compacted++;
      } else {
        assertEquals(plainResult(result), read.expected);
        this.ended++;
      }
    }
  }

  get openCount(): number {
    return this.#open.length;
  }
}

Deno.test("Pass returns the state at its start, whatever happens between its steps", () => {
  const step = fc.tuple(action, fc.constantFrom(0, 0, 0, 0, 0, 1, 2));
  const ends = { ended: 0, compacted: 0 };
  fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
      const reader = new Reader();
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
