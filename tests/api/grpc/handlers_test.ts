import { assertEquals, assertStringIncludes } from "@std/assert";
import { GrpcCode } from "../../../src/base/rpc_error.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from "../../../src/proto/kv.ts";
import { StatusResponse } from "../../../src/proto/maintenance.ts";
import { Empty } from "../../../src/proto/rpc.ts";
import { WatchCreateRequest, WatchRequest, WatchResponse } from "../../../src/proto/watch.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { until } from "../../support/until.ts";
import { LocalMember } from "../../support/local_member.ts";
import { TestClient } from "./grpc_test_client.ts";

const KEY = encodeUtf8("foo");
const VALUE = encodeUtf8("bar");
const PUT = "/etcdserverpb.KV/Put";
const RANGE = "/etcdserverpb.KV/Range";
const WATCH = "/etcdserverpb.Watch/Watch";

const put = create(PutRequest, { key: KEY, value: VALUE });
const range = create(RangeRequest, { key: KEY });

Deno.test("createGrpcHandlers() serves unary methods, with etcd's header", async () => {
  await using client = await TestClient.open();
  const { header } = await client.call(PUT, [PutRequest, put], PutResponse);
  assertEquals(header, {
    clusterId: 0x123n,
    memberId: 0xabcn,
    revision: 2,
    raftTerm: 2,
    leaderId: 0xabcn,
  });
  const { kvs, count } = await client.call(RANGE, [RangeRequest, range], RangeResponse);
  assertEquals([count, kvs[0].value, kvs[0].modRevision], [1, VALUE, 2]);
});

Deno.test("createGrpcHandlers() proposes a write's original bytes unless it has unknown fields", async () => {
  await using client = await TestClient.open();
  const bodies: Uint8Array[] = [];
  const propose = client.member.propose.bind(client.member);
  client.member.propose = (kind, body, options) => {
    bodies.push(body);
    return propose(kind, body, options);
  };
  const known = encodeToBytes(PutRequest, put);
  const [key, value] = [known.subarray(0, 5), known.subarray(5)];
  // Re-encoding would restore the field order.
  const swapped = new Uint8Array([...value, ...key]);
  // A later release may define this field, so it must not reach the log.
  const unknown = new Uint8Array([...known, 0xf8, 0x07, 0x2a]);
  for (const body of [swapped, unknown]) {
    assertEquals((await client.raw(PUT, body).status()).code, GrpcCode.OK);
  }
  assertEquals(bodies, [swapped, known]);
});

Deno.test("createGrpcHandlers() ends a rejected call with etcd's code and message", async () => {
  await using client = await TestClient.open();
  assertEquals(await client.statusOf(PUT, [PutRequest, create(PutRequest)]), {
    code: GrpcCode.INVALID_ARGUMENT,
    message: "etcdserver: key is not provided",
  });
  assertEquals(await client.statusOf(PUT, [PutRequest, { ...put, lease: 7n }]), {
    code: GrpcCode.NOT_FOUND,
    message: "etcdserver: requested lease not found",
  });
  const future = create(RangeRequest, { key: KEY, revision: 99 });
  assertEquals(await client.statusOf(RANGE, [RangeRequest, future]), {
    code: GrpcCode.OUT_OF_RANGE,
    message: "etcdserver: mvcc: required revision is a future revision",
  });
  const malformed = await client.raw(PUT, new Uint8Array([0x0a, 0xff])).status();
  assertEquals(malformed.code, GrpcCode.INTERNAL);
  assertStringIncludes(malformed.message, "grpc: error unmarshalling request: ");
  assertEquals(client.errors, []);
});

Deno.test("createGrpcHandlers() hides unexpected errors from the client and logs them", async () => {
  await using client = await TestClient.open();
  client.member.propose = () => Promise.reject(new TypeError("secret"));
  assertEquals(await client.statusOf(PUT, [PutRequest, put]), {
    code: GrpcCode.INTERNAL,
    message: "kvorum: internal error",
  });
  assertEquals(client.errors.map(({ cause }) => String(cause)), ["TypeError: secret"]);
});

Deno.test("createGrpcHandlers() rejects unknown methods and oversized messages as etcd does", async () => {
  await using client = await TestClient.open();
  const unknown = {
    "/etcdserverpb.KV/Bogus": "unknown method Bogus for service etcdserverpb.KV",
    "/etcdserverpb.Watch/Put": "unknown method Put for service etcdserverpb.Watch",
    "/etcdserverpb.KV/": "unknown method  for service etcdserverpb.KV",
    "/etcdserverpb.kv/Put": "unknown service etcdserverpb.kv",
    "/etcdserverpb.KV/Put/more": "unknown service etcdserverpb.KV/Put",
    "/etcdserverpb.KV": 'malformed method name: "/etcdserverpb.KV"',
  };
  for (const [path, message] of Object.entries(unknown)) {
    const refusal = await client.statusOf(path, [PutRequest, put]);
    assertEquals(refusal, { code: GrpcCode.UNIMPLEMENTED, message });
  }
  assertEquals(await client.announce(PUT, 2_097_153).status(), {
    code: GrpcCode.RESOURCE_EXHAUSTED,
    message: "grpc: received message larger than max (2097153 vs. 2097152)",
  });
});

Deno.test("createGrpcHandlers() rejects hasleader calls without a leader, and streams after a grace period", async () => {
  const clock = new ManualClock();
  await using client = await TestClient.open(new LocalMember(clock));
  client.member.state.leader = 0n;
  const refused = { code: GrpcCode.UNAVAILABLE, message: "etcdserver: no leader" };
  const hasLeader = ["hasleader", "true"] as const;
  const local = { ...range, serializable: true };
  assertEquals(await client.statusOf(RANGE, [RangeRequest, local], hasLeader), refused);
  assertEquals((await client.statusOf(RANGE, [RangeRequest, local])).code, GrpcCode.OK);
  const watch = client.open(WATCH, hasLeader);
  // The checks back off because thousands of streams may be waiting.
  for (let pauseMs = 20; pauseMs <= 1_280; clock.advance(1), pauseMs *= 2) {
    await until(() => clock.timers === 1);
    clock.advance(pauseMs - 1);
    assertEquals(clock.timers, 1);
  }
  assertEquals(await watch.status(), refused);
  // A short election does not fail the stream.
  const next = client.open(WATCH, hasLeader);
  await until(() => clock.timers === 1);
  client.member.state.leader = 1n;
  clock.advance(20);
  next.send(WatchRequest, { createRequest: create(WatchCreateRequest, { key: encodeUtf8("a") }) });
  assertEquals((await next.next(WatchResponse))?.created, true);
});

Deno.test("createGrpcHandlers() serves only status calls on a learner", async () => {
  await using client = await TestClient.open();
  client.member.state.isLearner = true;
  const refused = {
    code: GrpcCode.FAILED_PRECONDITION,
    message: "etcdserver: rpc not supported for learner",
  };
  assertEquals(await client.statusOf(PUT, [PutRequest, put]), refused);
  assertEquals(await client.statusOf(RANGE, [RangeRequest, range]), refused);
  assertEquals(await client.open(WATCH).status(), refused);
  const { isLearner } = await client.call(
    "/etcdserverpb.Maintenance/Status",
    [Empty, {}],
    StatusResponse,
  );
  assertEquals(isLearner, true);
});

Deno.test("createGrpcHandlers() counts calls, messages and status codes", async () => {
  await using client = await TestClient.open();
  await client.call(PUT, [PutRequest, put], PutResponse);
  await client.statusOf(PUT, [PutRequest, create(PutRequest)], ["client-api-version", "3.6"]);
  const watch = client.open(WATCH);
  watch.cancel();
  await client.statusOf(RANGE, [RangeRequest, range], ["client-api-version", "nonsense"]);
  const text = client.metrics.text();
  const method = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"';
  for (
    const line of [
      `grpc_server_started_total{${method}} 2`,
      `grpc_server_handled_total{grpc_code="OK",${method}} 1`,
      `grpc_server_handled_total{grpc_code="InvalidArgument",${method}} 1`,
      `grpc_server_msg_received_total{${method}} 2`,
      `grpc_server_msg_sent_total{${method}} 1`,
      'grpc_server_handled_total{grpc_code="Canceled",grpc_method="Watch",' +
      'grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"} 1',
      'etcd_server_client_requests_total{client_api_version="3.6",type="unary"} 1',
      'etcd_server_client_requests_total{client_api_version="unknown",type="unary"} 2',
      'etcd_server_client_requests_total{client_api_version="unknown",type="stream"} 1',
    ]
  ) assertStringIncludes(text, `${line}\n`);
});
