/** Runs reads in steps beside writes, and compares each with the model's result at its start. */
import { assert, assertEquals } from "@std/assert";
import { checkTxnRequest } from "../../../src/core/mvcc/check_request.ts";
import type { Pass } from "../../../src/core/mvcc/pass.ts";
import {
  executeDeleteRange,
  executePut,
  executeTxn,
  isReadOnlyTxn,
  ReadTxnPass,
} from "../../../src/core/mvcc/txn.ts";
import type { TxnResult } from "../../../src/core/mvcc/results.ts";
import { RangePass } from "../../../src/core/mvcc/range_pass.ts";
import type { RangePlan } from "../../../src/core/mvcc/range_plan.ts";
import type { MvccStore } from "../../../src/core/mvcc/store.ts";
import { KvModel } from "../../simulator/model/kv_model.ts";
import { plainResult } from "../state_machine/plain_result.ts";
import { type Action, LEASES } from "./arbitraries.ts";

const leaseExists = (lease: bigint) => LEASES.includes(lease);

interface OpenRead {
  readonly pass: Pass<unknown>;
  readonly expected: unknown;
  /** The compact revision when the read began. The read may fail only after a later compaction. */
  readonly compactRevision: number;
  steps: number;
}

/** A store, its model, and the reads in progress. */
export class SteppedReader {
  readonly store: MvccStore;
  readonly model = new KvModel();
  readonly #open: OpenRead[] = [];
  /** The plans of the ranges that have returned the model's result. */
  readonly plans: RangePlan[] = [];
  ended = 0;
  compacted = 0;

  constructor(store: MvccStore) {
    this.store = store;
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
        assert(++read.steps < 20_000, "A read must terminate");
        this.#open.push(read);
      } else if (result === "compacted" && this.model.compactRevision > read.compactRevision) {
        this.compacted++;
      } else {
        assertEquals(plainResult(result), read.expected);
        if (read.pass instanceof RangePass) this.plans.push(read.pass.plan);
        this.ended++;
      }
    }
  }

  get openCount(): number {
    return this.#open.length;
  }
}
