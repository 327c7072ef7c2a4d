import { assert, assertEquals } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../src/api/call_context.ts";
import { createFetchHandler } from "../support/fetch_handler.ts";
import { GrpcCode } from "../../src/base/rpc_error.ts";
import { encodeUtf8 } from "../../src/base/utf8.ts";
import { create } from "../../src/proto/codec.ts";
import { toJson } from "../../src/proto/json.ts";
import {
  type KeyValue,
  PutRequest,
  RangeRequest,
  type RangeResponse,
  RangeStreamResponse,
  SortOrder,
  SortTarget,
} from "../../src/proto/kv.ts";
import { TestClient } from "./grpc/grpc_test_client.ts";

const METHOD = "/etcdserverpb.KV/RangeStream";
const ALL = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** A client of a store that holds one megabyte. */
async function setUp(): Promise<TestClient> {
  const client = await TestClient.open();
  for (let i = 10; i < 60; i++) {
    const request = create(PutRequest, { key: encodeUtf8(`k${i}`), value: new Uint8Array(20_000) });
    await client.services.kv.put(request, ANONYMOUS_CONTEXT);
  }
  return client;
}

/** Merges the parts of a stream into one response. */
function together(parts: readonly RangeStreamResponse[]): RangeResponse {
  const kvs: KeyValue[] = parts.flatMap(({ rangeResponse }) => rangeResponse?.kvs ?? []);
  return { ...parts.at(-1)?.rangeResponse as RangeResponse, kvs };
}

Deno.test("RangeStream over gRPC returns the same result as Range, in parts", async () => {
  await using client = await setUp();
  const sorted = [{ sortOrder: SortOrder.ASCEND }, { sortTarget: SortTarget.MOD }];
  for (
    const fields of [
      {},
      { limit: 33 },
      { limit: 50 },
      { countOnly: true },
      { revision: 7 },
      ...sorted,
    ]
  ) {
    const request = create(RangeRequest, { ...ALL, ...fields });
    const stream = client.open(METHOD);
    stream.send(RangeRequest, request, true);
    const parts: RangeStreamResponse[] = [];
    for (let part; (part = await stream.next(RangeStreamResponse)) !== null;) parts.push(part);
    const whole = await client.services.kv.range(request, ANONYMOUS_CONTEXT);
    assertEquals(toJson(RangeStreamResponse, { rangeResponse: together(parts) }), json(whole));
    assertEquals(parts.length, Math.max(1, Math.ceil(whole.kvs.length / 3)), "parts");
  }
});

Deno.test("RangeStream rejects sorts and filters that cannot be streamed", async () => {
  await using client = await setUp();
  for (
    const fields of [
      { sortOrder: SortOrder.DESCEND },
      { sortOrder: SortOrder.ASCEND, sortTarget: SortTarget.MOD },
      { minModRevision: 2 },
    ]
  ) {
    const stream = client.open(METHOD);
    stream.send(RangeRequest, create(RangeRequest, { ...ALL, ...fields }), true);
    assertEquals(await stream.next(RangeStreamResponse), null);
    assertEquals((await stream.status()).code, GrpcCode.UNIMPLEMENTED);
  }
});

Deno.test("RangeStream over JSON sends one line per part", async () => {
  await using client = await setUp();
  const { member, services } = client;
  const response = await createFetchHandler({ backend: member, services })(
    new Request("http://localhost/v3/kv/rangestream", {
      method: "POST",
      body: toJson(RangeRequest, create(RangeRequest, ALL)),
    }),
  );
  const lines = (await response.text()).trimEnd().split("\n").map((line) =>
    JSON.parse(line).result
  );
  assert(lines.length > 1);
  assertEquals(lines.flatMap((line) => line.range_response.kvs).length, 50);
  assertEquals(lines.at(-1).range_response.count, "50");
});

function json(rangeResponse: RangeResponse): string {
  return toJson(RangeStreamResponse, { rangeResponse });
}
