import { assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { MalformedBytesError } from "../../src/base/byte_reader.ts";
import { create, decode, encodeToBytes } from "../../src/proto/codec.ts";
import { MemberAddRequest } from "../../src/proto/cluster.ts";
import { ResponseHeader } from "../../src/proto/header.ts";
import {
  Compare,
  PutRequest,
  PutResponse,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../src/proto/kv.ts";
import type { MessageSchema } from "../../src/proto/schema.ts";
import { WatchCreateRequest, WatchResponse } from "../../src/proto/watch.ts";
import { MESSAGE_DEPTH_MAX } from "../../src/proto/wire_reader.ts";
import { withGenericCodec } from "./all_schemas.ts";

function hex(text: string): Uint8Array {
  return Uint8Array.fromHex(text.replaceAll(" ", ""));
}

function assertRejected(schema: MessageSchema<object>, bytes: string): void {
  for (const each of [schema, withGenericCodec(schema)]) {
    assertThrows(() => decode(each, hex(bytes)), MalformedBytesError);
  }
}

/** An encoded transaction nested `levels` deep. */
function nestedTxn(levels: number): Uint8Array {
  let txn = create(TxnRequest);
  for (let i = 1; i < levels; i++) txn = create(TxnRequest, { success: [{ requestTxn: txn }] });
  return encodeToBytes(TxnRequest, txn);
}

Deno.test("decode() returns bytes fields as views into its input", () => {
  const bytes = encodeToBytes(
    PutRequest,
    create(PutRequest, { key: hex("61"), value: hex("6263") }),
  );
  const put = decode(PutRequest, bytes);
  assertStrictEquals(put.key.buffer, bytes.buffer);
  assertEquals(put.value, hex("6263"));
});

Deno.test("decode() skips unknown fields of every wire type", () => {
  // Field 100 as a varint, fixed64, length-delimited, a non-empty group and fixed32.
  const unknown = "a006 8001  a106 0102030405060708  a206 02 ffff  a306 0801 a406  a506 01020304";
  const put = decode(PutRequest, hex(`0a0161 ${unknown} 120162`));
  assertEquals(put, create(PutRequest, { key: hex("61"), value: hex("62") }));
});

Deno.test("decode() rejects a known field with the wrong wire type", () => {
  assertRejected(PutRequest, "0801");
  assertRejected(PutRequest, "1a0101");
  assertRejected(PutResponse, "0801");
  assertRejected(WatchCreateRequest, "2d00000000");
  assertRejected(WatchResponse, "5801");
});

Deno.test("decode() rejects truncated, oversized and unterminated fields", () => {
  assertRejected(PutRequest, "0a");
  assertRejected(PutRequest, "0a0261");
  assertRejected(PutRequest, "0affffffff0f");
  assertRejected(PutRequest, "18ff");
  assertRejected(PutRequest, "18ffffffffffffffffff02");
  assertRejected(PutRequest, "18ffffffffffffffffff8001");
  assertRejected(PutRequest, "00");
  assertRejected(PutRequest, "a306");
  assertRejected(PutRequest, "a306 ac06");
  assertRejected(PutRequest, "a406");
  assertRejected(PutRequest, "a606");
  assertRejected(PutRequest, "8080808010 00");
});

Deno.test("decode() rejects an inner message that extends past the outer one", () => {
  assertRejected(PutResponse, "0a02 0880 01");
});

Deno.test("decode() keeps the last of repeated scalars and merges repeated messages", () => {
  assertEquals(decode(PutRequest, hex("0a0161 0a0162")).key, hex("62"));
  const response = decode(PutResponse, hex("0a020801 0a0410021803"));
  const header = { clusterId: 1n, memberId: 2n, revision: 3, raftTerm: 0, leaderId: 0n };
  assertEquals(response.header, header);
});

Deno.test("decode() keeps only the last member of a oneof", () => {
  const compare = decode(Compare, hex("2005 3007"));
  assertEquals(Object.keys(compare).toSorted(), [
    "key",
    "modRevision",
    "rangeEnd",
    "result",
    "target",
  ]);
  assertEquals(compare.modRevision, 7);
  const op = decode(RequestOp, hex("0a030a0161 12030a0162 1203120163"));
  assertEquals(op, { requestPut: create(PutRequest, { key: hex("62"), value: hex("63") }) });
});

Deno.test("decode() reads repeated numbers, packed and unpacked", () => {
  assertEquals(decode(WatchCreateRequest, hex("2a020001")).filters, [0, 1]);
  assertEquals(decode(WatchCreateRequest, hex("2801 2a0100 2801")).filters, [1, 0, 1]);
});

Deno.test("decode() reads ten-byte negative varints", () => {
  const minusOne = "ffffffffffffffffff01";
  assertEquals(decode(WatchResponse, hex(`10${minusOne} 28${minusOne}`)).watchId, -1);
  assertEquals(decode(RangeRequest, hex(`18${minusOne} 20${minusOne}`)).revision, -1);
  assertEquals(decode(PutRequest, hex(`18${minusOne}`)).lease, -1n);
  assertEquals(decode(ResponseHeader, hex(`08${minusOne}`)).clusterId, 0xffff_ffff_ffff_ffffn);
});

Deno.test("decode() rejects integers beyond 2^53, except IDs and comparison operands", () => {
  assertEquals(decode(ResponseHeader, hex("18ffffffffffffff0f")).revision, Number.MAX_SAFE_INTEGER);
  assertRejected(ResponseHeader, "188080808080808010");
  assertRejected(ResponseHeader, "20ffffffffffffffffff01");
  // etcd's STM uses 2^63 - 1 to mean "any revision".
  const compare = decode(Compare, hex("30ffffffffffffffff7f"));
  assertEquals(compare.modRevision, Number.MAX_SAFE_INTEGER);
  assertEquals(decode(PutRequest, hex("18ffffffffffffffff7f")).lease, 2n ** 63n - 1n);
});

Deno.test("decode() limits transaction nesting", () => {
  const allowed = MESSAGE_DEPTH_MAX / 2 + 1;
  assertEquals(
    encodeToBytes(TxnRequest, decode(TxnRequest, nestedTxn(allowed))),
    nestedTxn(allowed),
  );
  assertThrows(() => decode(TxnRequest, nestedTxn(allowed + 1)), MalformedBytesError);
});

Deno.test("encode() writes a present member of a oneof even if it is zero", () => {
  assertEquals(encodeToBytes(Compare, create(Compare, { version: 0 })), hex("2000"));
  assertEquals(encodeToBytes(Compare, create(Compare)), hex(""));
});

Deno.test("create() gives each message its own arrays", () => {
  const txn = create(TxnRequest);
  txn.compare.push(create(Compare));
  assertEquals(create(TxnRequest).compare, []);
});

Deno.test("decode() enforces its limit on nested messages", () => {
  const operations = (count: number) => new Uint8Array(2 * count).map((_, i) => i % 2 ? 0 : 0x12);
  assertEquals(decode(TxnRequest, operations(100), 100).success.length, 100);
  assertThrows(() => decode(TxnRequest, operations(101), 100), MalformedBytesError);
});

Deno.test("decode() counts repeated strings against that limit", () => {
  const bytes = encodeToBytes(
    MemberAddRequest,
    create(MemberAddRequest, { peerUrls: ["a", "b", "c"] }),
  );
  assertEquals(decode(MemberAddRequest, bytes, 3).peerUrls.length, 3);
  assertThrows(() => decode(MemberAddRequest, bytes, 2), MalformedBytesError);
});
