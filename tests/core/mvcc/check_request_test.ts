import { assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import {
  checkDeleteRangeRequest,
  checkPutRequest,
  checkRangeRequest,
  checkTxnRequest,
} from "../../../src/core/mvcc/check_request.ts";
import { bytesOf } from "../../simulator/model/kv_model.ts";
import type { RequestOp, TxnRequest } from "../../../src/proto/kv.ts";
import { faultOfTxn } from "../../simulator/model/txn_validation.ts";
import * as arbitrary from "./arbitraries.ts";
import { rangeRequest } from "./store_harness.ts";
import { sized } from "../../support/size.ts";

function put(key: string): RequestOp {
  return {
    requestPut: {
      key: bytesOf(key),
      value: bytesOf(""),
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    },
  };
}

function del(key: string, rangeEnd = ""): RequestOp {
  return { requestDeleteRange: { key: bytesOf(key), rangeEnd: bytesOf(rangeEnd), prevKv: false } };
}

function nested(success: RequestOp[], failure: RequestOp[] = []): RequestOp {
  return { requestTxn: txn(success, failure) };
}

function txn(success: RequestOp[], failure: RequestOp[] = []): TxnRequest {
  return { compare: [], success, failure };
}

Deno.test("checkTxnRequest() detects keys written twice", () => {
  const cases: [string, TxnRequest, string | null][] = [
    ["different keys", txn([put("a"), put("b")]), null],
    ["a key twice", txn([put("a"), put("a")]), "duplicate key"],
    ["in the other branch", txn([], [put("a"), put("a")]), "duplicate key"],
    ["once in each branch", txn([put("a")], [put("a")]), null],
    ["in both branches of a nested one", txn([nested([put("a")], [put("a")])]), null],
    ["in two nested ones", txn([nested([put("a")]), nested([], [put("a")])]), "duplicate key"],
    ["in a nested one and outside", txn([put("a"), nested([put("a")])]), "duplicate key"],
    ["deleted and put", txn([del("a"), put("a")]), "duplicate key"],
    ["put and deleted", txn([put("b"), del("a", "c")]), "duplicate key"],
    ["put at the end of a delete", txn([put("c"), del("a", "c")]), null],
    ["deleted outside, put nested", txn([nested([put("b")]), del("a", "c")]), "duplicate key"],
    ["deleted nested, put outside", txn([nested([], [del("b")]), put("b")]), "duplicate key"],
    [
      "nested delete before nested put",
      txn([nested([del("b")]), nested([put("b")])]),
      "duplicate key",
    ],
    ["nested put before nested delete", txn([nested([put("b")]), nested([del("b")])]), null],
    ["deletes that overlap", txn([del("a", "c"), del("b", "d")]), null],
    ["a delete from a key on", txn([del("a", "\0"), put("b")]), null],
    ["a key with a zero byte after", txn([del("a"), put("a\0")]), null],
  ];
  for (const [what, request, reason] of cases) assertEquals(checkTxnRequest(request), reason, what);
});

Deno.test("checkTxnRequest() finds the same overlaps as the reference model", async () => {
  await fc.assert(
    fc.property(arbitrary.txn, (request) => {
      assertEquals(checkTxnRequest(request), faultOfTxn(request));
    }),
    { numRuns: sized(500, 5_000) },
  );
});

Deno.test("checkTxnRequest() counts nested operations against the remaining limit", () => {
  const puts = (count: number) => Array.from({ length: count }, (_, i) => put(`${i}`));
  assertEquals(checkTxnRequest(txn(puts(128))), null);
  assertEquals(checkTxnRequest(txn(puts(129))), "too many operations");
  assertEquals(checkTxnRequest(txn(puts(100), puts(128))), null);
  assertEquals(checkTxnRequest(txn([nested(puts(127))])), null);
  assertEquals(checkTxnRequest(txn([nested(puts(128))])), "too many operations");
  const compare = { result: 0, target: 0, key: bytesOf("a"), rangeEnd: bytesOf("") };
  const compares = Array.from({ length: 129 }, () => compare);
  assertEquals(checkTxnRequest({ ...txn([]), compare: compares }), "too many operations");
  let deep = put("a");
  for (let i = 0; i < 127; i++) deep = nested([deep]);
  assertEquals(checkTxnRequest(txn([deep])), null);
  assertEquals(checkTxnRequest(txn([nested([deep])])), "too many operations");
});

Deno.test("checkTxnRequest() reports an invalid operation", () => {
  const compare = { result: 0, target: 0, key: bytesOf(""), rangeEnd: bytesOf("") };
  assertEquals(checkTxnRequest({ ...txn([]), compare: [compare] }), "key not provided");
  assertEquals(checkTxnRequest(txn([put("")])), "key not provided");
  assertEquals(checkTxnRequest(txn([nested([del("")])])), "key not provided");
  assertEquals(checkTxnRequest(txn([{}])), "key not found");
});

Deno.test("checkTxnRequest() limits the total number of nested operations", () => {
  const branches = (count: number) =>
    Array.from({ length: count }, (_, i) => {
      return nested(Array.from({ length: 64 }, (_, j) => put(`p ${i} ${j}`)));
    });
  assertEquals(checkTxnRequest(txn(branches(64))), null);
  assertEquals(checkTxnRequest(txn(branches(64), branches(64))), "too many operations");
  // Each level stays within its own limit, but the total grows exponentially.
  let wide: RequestOp[] = [put("a")];
  for (let level = 0; level < 9; level++) wide = Array.from({ length: 4 }, () => nested(wide));
  assertEquals(checkTxnRequest(txn(wide)), "too many operations");
});

Deno.test("The range, put and delete checks reject what etcd rejects", () => {
  const range = rangeRequest(bytesOf("a"), bytesOf(""));
  assertEquals(checkRangeRequest(range), null);
  assertEquals(checkRangeRequest({ ...range, key: bytesOf("") }), "key not provided");
  assertEquals(checkRangeRequest({ ...range, sortOrder: 3 }), "invalid sort option");
  assertEquals(checkRangeRequest({ ...range, sortTarget: 5 }), "invalid sort option");
  assertEquals(checkRangeRequest({ ...range, sortTarget: -1 }), "invalid sort option");
  const { requestPut } = put("a");
  if (requestPut === undefined) throw new Error("unreachable");
  const value = bytesOf("v");
  assertEquals(checkPutRequest({ ...requestPut, ignoreValue: true, value }), "value provided");
  assertEquals(checkPutRequest({ ...requestPut, ignoreLease: true, lease: 1n }), "lease provided");
  assertEquals(checkPutRequest({ ...requestPut, key: bytesOf("") }), "key not provided");
  assertEquals(checkPutRequest({ ...requestPut, key: new Uint8Array(1_500_000) }), null);
  const noKey = { key: bytesOf(""), rangeEnd: bytesOf(""), prevKv: false };
  assertEquals(checkDeleteRangeRequest(noKey), "key not provided");
});
