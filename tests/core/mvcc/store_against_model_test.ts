import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { HashedStore } from "../../../src/core/mvcc/hashed_store.ts";
import { checkTxnRequest } from "../../../src/core/mvcc/check_request.ts";
import { executeDeleteRange, executePut, executeTxn } from "../../../src/core/mvcc/txn.ts";
import { create } from "../../../src/proto/codec.ts";
import { RangeRequest } from "../../../src/proto/kv.ts";
import { KvModel } from "../../simulator/model/kv_model.ts";
import { type Action, action, LEASES, placed } from "./arbitraries.ts";
import { plainResult } from "../state_machine/plain_result.ts";
import { sized } from "../../support/size.ts";

/** Small enough that a short history has many segments. */
const SEGMENT_BYTES = 600;

function leaseExists(lease: bigint): boolean {
  return LEASES.includes(lease);
}

function newModel(): KvModel {
  const model = new KvModel();
  for (const lease of LEASES) model.leases.add(lease);
  return model;
}

/** Runs an action on the store and returns its result. */
function act(store: HashedStore, action: Action): unknown {
  switch (action.do) {
    case "put":
      return executePut(store, action.request, leaseExists);
    case "delete":
      return executeDeleteRange(store, action.request);
    case "txn":
      return checkTxnRequest(action.request) ?? executeTxn(store, action.request, leaseExists);
    case "range":
      return store.range(action.request);
    case "compact":
      return store.compact(action.revision);
    case "step":
      store.compactStep(action.budgetBytes);
      return null;
    case "restore": {
      const { header, segments } = store.snapshot();
      store.restore(header, segments.map(({ bytes }) => bytes.slice()));
      return null;
    }
    case "hash":
      return store.hashKv(Math.max(0, action.revision));
  }
}

/** Runs an action on the model and returns its result. */
function expected(model: KvModel, action: Action): unknown {
  switch (action.do) {
    case "put":
      return model.put(action.request);
    case "delete":
      return model.deleteRange(action.request);
    case "txn":
      return checkTxnRequest(action.request) ?? model.txn(action.request);
    case "range":
      return model.range(action.request);
    case "compact":
      return model.compact(action.revision);
    case "hash": {
      const { compactRevision } = model;
      if (action.revision > model.revision) return "future revision";
      const revision = action.revision <= 0 ? model.revision : action.revision;
      if (action.revision > 0 && revision < compactRevision) return "compacted";
      return { hash: model.hash(revision), revision, compactRevision };
    }
    default:
      return null;
  }
}

/** The size of the live keys and their values, by reading them all. */
function aliveBytesOf(store: HashedStore): number {
  const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
  const { kvs } = store.range(create(RangeRequest, all));
  return kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

/** The lease attachments that a restore of the store reports. */
function everyLease(store: HashedStore): string[] {
  const { header, segments } = store.snapshot();
  const copy = new HashedStore({ segmentBytes: SEGMENT_BYTES });
  const leased = copy.restore(header, segments.map(({ bytes }) => bytes));
  return leased.map(({ key, lease }) => `${key} ${lease}`).sort();
}

Deno.test("HashedStore agrees with the model over random histories", async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 60, size: "max" }), (actions) => {
      const store = new HashedStore({ segmentBytes: SEGMENT_BYTES });
      const model = newModel();
      const attached = new Set<string>();
      store.leases = {
        attach: (lease, key) => {
          const line = `${key} ${lease}`;
          assert(!attached.has(line));
          attached.add(line);
        },
        detach: (lease, key) => assert(attached.delete(`${key} ${lease}`)),
      };
      for (const drawn of actions) {
        const action = placed(drawn, model.revision);
        assertEquals(plainResult(act(store, action)), expected(model, action));
        assertEquals(store.revision, model.revision);
        assertEquals(store.table.aliveBytesTotal, aliveBytesOf(store));
      }
      assertEquals([...attached].sort(), everyLease(store));
      assertEquals(
        store.bytesInUse,
        store.snapshot().segments.reduce((sum, { bytes }) => sum + bytes.length, 0),
      );
    }),
    { numRuns: sized(80, 800) },
  );
});

Deno.test("HashedStore has equal bytes and hashes with and without restarts", async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 60, size: "max" }), (actions) => {
      const steady = new HashedStore({ segmentBytes: SEGMENT_BYTES, hashSeed: 1 });
      const restarted = new HashedStore({ segmentBytes: SEGMENT_BYTES, hashSeed: 2 });
      for (const drawn of actions) {
        const action = placed(drawn, steady.revision);
        if (action.do !== "restore") act(steady, action);
        act(restarted, action);
        if (action.do === "step") assertEquals(restarted.compacting, steady.compacting);
      }
      assertEquals(restarted.snapshot(), steady.snapshot());
      assertEquals(restarted.hashKv(0), steady.hashKv(0));
      assertEquals(restarted.keyCount, steady.keyCount);
      assertEquals(restarted.table.aliveBytesTotal, aliveBytesOf(steady));
    }),
    { numRuns: sized(20, 200) },
  );
});
