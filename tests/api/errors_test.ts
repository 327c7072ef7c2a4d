import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { type ApiReason, ERROR_TABLE } from "../../src/api/error_table.ts";
import { rpcError, toRpcError } from "../../src/api/errors.ts";
import { httpStatus } from "../../src/api/gateway/status.ts";
import { GrpcCode, RpcError } from "../../src/base/rpc_error.ts";
import { SlicesTimeoutError } from "../../src/base/slice_scheduler.ts";
import { MemberError } from "../../src/backend/errors.ts";

const REASONS = Object.keys(ERROR_TABLE) as ApiReason[];

Deno.test("ERROR_TABLE gives every reason a message and a code with an HTTP error status", () => {
  const codes = new Set<number>(Object.values(GrpcCode));
  for (const reason of REASONS) {
    const [code, text] = ERROR_TABLE[reason];
    assert(codes.has(code) && code !== GrpcCode.OK, reason);
    assert(httpStatus(code) >= 400 && httpStatus(code) < 600, reason);
    assert(/^(etcdserver: |kvorum: |context )\S/.test(text), reason);
  }
});

Deno.test("ERROR_TABLE maps each message to a single code", () => {
  const codeOf = new Map<string, number>();
  for (const [code, text] of Object.values(ERROR_TABLE)) {
    assertEquals(codeOf.get(text) ?? code, code, text);
    codeOf.set(text, code);
  }
});

Deno.test("httpStatus() maps every gRPC code", () => {
  const expected: Record<number, number[]> = {
    200: [0],
    400: [3, 9, 11],
    401: [16],
    403: [7],
    404: [5],
    409: [6, 10],
    429: [8],
    499: [1],
    500: [2, 13, 15],
    501: [12],
    503: [14],
    504: [4],
  };
  for (const [status, codes] of Object.entries(expected)) {
    for (const code of codes) assertEquals(httpStatus(code as GrpcCode), Number(status));
  }
});

Deno.test("toRpcError() passes an RpcError through and translates a MemberError", () => {
  const error = rpcError("compacted");
  assertStrictEquals(toRpcError(error), error);
  for (const reason of ["no leader", "timed out", "stopped", "request too large"] as const) {
    const { code, message } = toRpcError(new MemberError(reason, "explained"));
    assertEquals([code, message], [...ERROR_TABLE[reason]]);
  }
  assertEquals(toRpcError(new SlicesTimeoutError()).message, "etcdserver: too many requests");
  assertEquals(toRpcError(new DOMException("", "AbortError")).code, GrpcCode.CANCELLED);
  assertEquals(toRpcError(new DOMException("", "TimeoutError")).code, GrpcCode.DEADLINE_EXCEEDED);
});

Deno.test("toRpcError() hides an unexpected error from the client and keeps it as the cause", () => {
  const cause = new TypeError("a secret");
  const error = toRpcError(cause);
  assert(error instanceof RpcError);
  assertEquals([error.code, error.message], [GrpcCode.INTERNAL, "kvorum: internal error"]);
  assertStrictEquals(error.cause, cause);
});
