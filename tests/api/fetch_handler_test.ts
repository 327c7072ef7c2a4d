import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { createFetchHandler, type FetchHandlerOptions } from "../support/fetch_handler.ts";
import { BodyIntake } from "../../src/api/gateway/body_intake.ts";
import { MemberError } from "../../src/backend/errors.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";
import { TurningClock } from "../support/manual_clock.ts";
import { until } from "../support/until.ts";
import { LocalMember } from "../support/local_member.ts";
import { AlarmType } from "../../src/proto/maintenance.ts";

const PUT = '{"key":"YQ==","value":"YQ=="}';

function setUp(options: Partial<FetchHandlerOptions> = {}, clock = PLATFORM_CLOCK) {
  const member = new LocalMember(clock);
  const handler = createFetchHandler({ backend: member, ...options });
  const send = (path: string, init: RequestInit = {}) =>
    handler(new Request(`http://replica${path}`, init));
  const post = (path: string, body: BodyInit, headers: HeadersInit = {}) =>
    send(path, { method: "POST", body, headers });
  return { member, handler, send, post };
}

Deno.test("createFetchHandler() puts and ranges", async () => {
  const { post } = setUp();
  const header =
    '"cluster_id":"291","member_id":"2748","revision":"2","raft_term":"2","leader_id":"2748"';
  const put = await post("/v3/kv/put", PUT);
  assertEquals(await put.text(), `{"header":{${header}}}`);
  assertEquals(put.headers.get("content-type"), "application/json");
  assertEquals(
    await (await post("/v3/kv/range?ignored=1", '{"key":"YQ=="}')).text(),
    `{"header":{${header}},"kvs":[{"key":"YQ==","create_revision":"2","mod_revision":"2",` +
      `"version":"1","value":"YQ=="}],"count":"1"}`,
  );
});

Deno.test("createFetchHandler() stops reading a body that is too large", async () => {
  const { post, member } = setUp();
  const chunk = new Uint8Array(new BodyIntake(PLATFORM_CLOCK).jsonBytesMax / 4).fill(0x20);
  let pulled = 0;
  const endless = new ReadableStream({
    pull(controller) {
      pulled++;
      controller.enqueue(chunk);
    },
  });
  const response = await post("/v3/kv/put", endless);
  assertEquals(response.status, 429);
  assertStringIncludes(await response.text(), "grpc: received message larger than max (");
  assert(pulled < 100);
  assertEquals(member.proposed, 0);
});

Deno.test("createFetchHandler() reports why the member cannot serve", async () => {
  const { post, member } = setUp();
  member.state.refusal = new MemberError("no leader", "");
  const response = await post("/v3/kv/put", PUT);
  assertEquals(response.status, 503);
  assertEquals(
    await response.text(),
    '{"error":"etcdserver: no leader","message":"etcdserver: no leader","code":14}',
  );
});

Deno.test("createFetchHandler() hides unexpected errors from the client and logs them", async () => {
  const errors: Error[] = [];
  const { post, member } = setUp({ onInternalError: (error) => errors.push(error) });
  member.propose = () => {
    throw new TypeError("a secret");
  };
  const response = await post("/v3/kv/put", PUT);
  assertEquals(response.status, 500);
  assertEquals(
    await response.text(),
    '{"error":"kvorum: internal error","message":"kvorum: internal error","code":13}',
  );
  assertEquals(errors.map(({ cause }) => String(cause)), ["TypeError: a secret"]);
});

Deno.test("createFetchHandler() honors the hasleader metadata", async () => {
  const { post, member } = setUp();
  member.state.leader = 0n;
  const headers = { "Grpc-Metadata-hasleader": "true" };
  const response = await post("/v3/kv/range", '{"key":"YQ==","serializable":true}', headers);
  assertEquals(response.status, 503);
  await response.body?.cancel();
});

Deno.test("createFetchHandler() enforces grpc-timeout", async () => {
  const clock = new TurningClock();
  const { post, member } = setUp({ intake: new BodyIntake(clock) }, clock);
  const lock = (timeout: string) =>
    post("/v3/lock/lock", '{"name":"YQ=="}', { "grpc-timeout": timeout });
  assertEquals((await lock("5S")).status, 200);
  const second = lock("5S");
  await until(() => member.machine.store.keyCount === 2);
  clock.advance(4_999);
  assertEquals(member.machine.store.keyCount, 2);
  clock.advance(1);
  const late =
    '{"error":"context deadline exceeded","message":"context deadline exceeded","code":4}';
  assertEquals([(await second).status, await (await second).text()], [504, late]);
  // The timed-out request has left the lock's queue.
  await until(() => member.machine.store.keyCount === 1);
  const malformed = await lock("5x");
  assertEquals([malformed.status, clock.timers], [400, 0]);
  assertStringIncludes(await malformed.text(), '"invalid grpc-timeout: 5x"');
});

Deno.test("createFetchHandler() ends each kind of stream at its grpc-timeout", async () => {
  const clock = new TurningClock();
  const { post, member } = setUp({ intake: new BodyIntake(clock) }, clock);
  const late = '{"error":{"grpc_code":4,"http_code":504,"message":"context deadline exceeded",' +
    '"http_status":"Gateway Timeout","code":4}}\n';
  const call = (path: string, body: BodyInit) => post(path, body, { "grpc-timeout": "5S" });
  const streamed = async (path: string, body: BodyInit) => {
    const reader = (await call(path, body)).body!.pipeThrough(new TextDecoderStream()).getReader();
    assertStringIncludes((await reader.read()).value ?? "", '{"result":');
    const last = reader.read();
    clock.advance(5_000);
    assertEquals((await last).value, late);
    assertEquals((await reader.read()).done, true);
  };
  await post("/v3/lease/grant", '{"ID":7,"TTL":60}');
  await streamed("/v3/watch", '{"create_request":{"key":"YQ=="}}');
  const open = new ReadableStream({
    start: (controller) => controller.enqueue(new TextEncoder().encode('{"ID":7}')),
  });
  await streamed("/v3/lease/keepalive", open);
  // There is no response until the election has a leader.
  const observed = call("/v3/election/observe", '{"name":"YQ=="}');
  await until(() => member.machine.watches.streamCount === 1);
  clock.advance(5_000);
  assertEquals((await observed).status, 504);
  await until(() => member.machine.watches.streamCount === 0);
  // A stream that is never read is released too.
  const watch = await call("/v3/watch", '{"create_request":{"key":"YQ=="}}');
  assertEquals(member.machine.watches.streamCount, 1);
  clock.advance(5_000);
  await until(() => member.machine.watches.streamCount === 0);
  await watch.text();
  assertEquals(clock.timers, 0);
});

Deno.test("createFetchHandler() reports only etcd-compatible versions on /version", async () => {
  const { send } = setUp();
  const version = await (await send("/version")).json();
  assertEquals(version, { etcdserver: "3.6.0", etcdcluster: "3.6.0" });
});

Deno.test("createFetchHandler() reports a member's status", async () => {
  const { post, member } = setUp();
  await (await post("/v3/kv/put", PUT)).body?.cancel();
  member.state.leader = 0n;
  const call = async () => await (await post("/v3/maintenance/status", "{}")).json();
  const status = await call();
  assertEquals(status.dbSizeQuota, undefined);
  member.state.quotaBytes = 1_000;
  assertEquals((await call()).dbSizeQuota, "1000");
  assertEquals(status.errors, ["etcdserver: no leader"]);
  assertEquals([status.version, status.dbSize, status.raftTerm], ["3.6.0", "4096", "2"]);
  assertEquals(status.header.revision, "2");
});

Deno.test("createFetchHandler() reports on /health why the member cannot serve", async () => {
  const { send, member } = setUp();
  const health = async (query = "") => {
    const response = await send(`/health${query}`);
    return [response.status, (await response.json()).reason];
  };
  assertEquals(await health(), [200, ""]);
  member.state.refusal = new MemberError("timed out", "");
  assertEquals(await health(), [503, "RANGE ERROR:etcdserver: request timed out"]);
  assertEquals(await health("?serializable=true"), [200, ""]);
  member.state.leader = 0n;
  assertEquals(await health(), [503, "RAFT NO LEADER"]);
  member.machine.alarms.activate(1n, AlarmType.NOSPACE);
  member.machine.alarms.activate(1n, AlarmType.CORRUPT);
  assertEquals(await health(), [503, "ALARM NOSPACE"]);
  assertEquals(await health("?exclude=NOSPACE"), [503, "ALARM CORRUPT"]);
  assertEquals(await health("?exclude=NOSPACE&exclude=CORRUPT&serializable=true"), [200, ""]);
});
