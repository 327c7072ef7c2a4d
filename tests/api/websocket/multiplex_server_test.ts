import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import type { MultiplexLimits } from "../../../src/api/websocket/limits.ts";
import { type MultiplexOptions, MultiplexServer } from "../../support/multiplex_server.ts";
import type { Served } from "../../../src/api/contract.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { create, decode, encodeToBytes } from "../../../src/proto/codec.ts";
import {
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
} from "../../../src/proto/kv.ts";
import { ELECTION } from "../../../src/proto/election.ts";
import { LOCK, LockRequest } from "../../../src/proto/lock.ts";
import { channelPair } from "../../../src/net/channel/channel.ts";
import type { CallItem, RequestItem } from "../../../src/proto/multiplex/frame.ts";
import { Empty } from "../../../src/proto/rpc.ts";
import { WatchCreateRequest, WatchRequest, WatchResponse } from "../../../src/proto/watch.ts";
import { numberOf, requestItem } from "../../proto/multiplex/items.ts";
import { LocalMember } from "../../support/local_member.ts";
import { RawClient } from "./raw_client.ts";
import { turn, until } from "../../support/until.ts";

const text = (of: string) => new TextEncoder().encode(of);

interface Ticking {
  readonly server: MultiplexServer;
  readonly member: LocalMember;
  readonly errors: Error[];
  readonly client: () => RawClient;
  /** Advances the clock and runs the server's periodic check. */
  readonly pass: (durationMs: number) => void;
}

function setUp(limits: Partial<MultiplexLimits> = {}, options: Partial<MultiplexOptions> = {}) {
  const errors: Error[] = [];
  let nowMs = 0;
  let check = () => {};
  const member = new LocalMember({
    ...PLATFORM_CLOCK,
    nowMs: () => nowMs,
    every(_periodMs, fn) {
      check = fn;
      return { stop: () => check = () => {} };
    },
  });
  const server = new MultiplexServer({
    backend: member,
    limits,
    onInternalError: (error) => errors.push(error),
    ...options,
  });
  const ticking: Ticking = {
    server,
    member,
    errors,
    client: () => new RawClient(server.connect()),
    pass(durationMs) {
      nowMs += durationMs;
      check();
    },
  };
  return ticking;
}

function call(id: number, name: string, body: Uint8Array, sequence = 0): CallItem {
  const method = numberOf(name) as number;
  return { type: "call", id, method, sequence, deadlineMs: 0, requireLeader: false, body };
}

function put(id: number, key: string, value = "", sequence = 0): CallItem {
  const request = create(PutRequest, { key: text(key), value: text(value) });
  return call(id, "/etcdserverpb.KV/Put", encodeToBytes(PutRequest, request), sequence);
}

function get(id: number, key: string): CallItem {
  const request = create(RangeRequest, { key: text(key) });
  return call(id, "/etcdserverpb.KV/Range", encodeToBytes(RangeRequest, request));
}

/** A call that blocks unless it is the first. */
function lock(id: number): CallItem {
  const request = create(LockRequest, { name: text("job"), lease: 0n });
  return call(id, "/v3lockpb.Lock/Lock", encodeToBytes(LockRequest, request));
}

function watch(id: number, creditBytes: number): RequestItem {
  const createRequest = create(WatchCreateRequest, { key: text("w"), startRevision: 1 });
  const body = encodeToBytes(WatchRequest, create(WatchRequest, { createRequest }));
  const method = numberOf("/etcdserverpb.Watch/Watch") as number;
  return { type: "open", id, method, requireLeader: true, creditBytes, body };
}

Deno.test("MultiplexServer responds to the calls of one frame in one frame", async () => {
  const { server, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  assertEquals([client.hello?.clusterId, client.hello?.memberId], [0x123n, 0xabcn]);
  client.frame(Array.from({ length: 100 }, (_, i) => put(i + 1, `k${i}`)));
  const responses = await client.waitForItems(100);
  assertEquals(client.frames.length, 1);
  assertEquals(responses.map(({ id }) => id), Array.from({ length: 100 }, (_, i) => i + 1));
  client.frame([get(101, "k5")]);
  const [last] = (await client.waitForItems(101)).slice(-1);
  assert(last.type === "response");
  assertEquals(decode(RangeResponse, last.body).kvs[0].modRevision, 7);
  server.close();
});

Deno.test("MultiplexServer proposes a put's original bytes unless it has unknown fields", async () => {
  const { server, member, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  const proposed: Uint8Array[] = [];
  const propose = member.propose.bind(member);
  member.propose = (kind, body, options) => {
    proposed.push(body);
    return propose(kind, body, options);
  };
  const { body } = put(1, "key");
  // Re-encoding would drop the explicit zero lease.
  const redundant = Uint8Array.of(...body, 0x18, 0);
  const unknown = Uint8Array.of(...body, 0x78, 1);
  for (const sent of [redundant, unknown]) client.frame([call(1, "/etcdserverpb.KV/Put", sent)]);
  await client.waitForItems(2);
  assertEquals(proposed, [redundant, body]);
  server.close();
});

Deno.test("MultiplexServer applies writes with the same identity once", async () => {
  const { server, client: connect } = setUp();
  const [one, other] = [connect(), connect()];
  await one.sendHello();
  await other.sendHello();
  one.frame([put(1, "k", "v", 5)]);
  other.frame([put(9, "k", "v", 5)]);
  const revisions = [(await one.waitForItems(1))[0], (await other.waitForItems(1))[0]].map(
    (item) => {
      assert(item.type === "response");
      return decode(PutResponse, item.body).header?.revision;
    },
  );
  assertEquals(revisions, [2, 2]);
  server.close();
});

Deno.test("MultiplexServer rejects invalid calls individually", async () => {
  const { server, member, errors, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  client.frame([
    { ...put(1, "k"), method: 999 },
    call(2, "/etcdserverpb.KV/Put", Uint8Array.of(0xff)),
    put(3, ""),
    call(4, "/etcdserverpb.KV/Txn", encodeToBytes(TxnRequest, create(TxnRequest))),
    { ...watch(5, 10), method: 999 } as RequestItem,
  ]);
  const refused = (await client.waitForItems(5)).flatMap((item) =>
    item.type === "error" ? [`${item.id} ${item.code} ${item.message}`] : []
  );
  refused.sort();
  assertEquals(refused.length, 4);
  assertEquals(refused[0], "1 12 etcdserver: unknown method");
  assertStringIncludes(refused[1], "2 3 kvorum: malformed request: ");
  assertEquals(refused.slice(2), [
    "3 3 etcdserver: key is not provided",
    "5 12 etcdserver: unknown method",
  ]);
  member.propose = () => Promise.reject(new TypeError("a secret"));
  client.frame([put(6, "k")]);
  const [hidden] = (await client.waitForItems(6)).slice(-1);
  assertEquals(hidden, { type: "error", id: 6, code: 13, message: "kvorum: internal error" });
  assertEquals(errors.map(({ cause }) => String(cause)), ["TypeError: a secret"]);
  server.close();
});

Deno.test("MultiplexServer sends on a stream only as much as the client's credit allows", async () => {
  const { server, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  const value = "x".repeat(1_000);
  client.frame([watch(1, 1)]);
  client.frame(Array.from({ length: 20 }, (_, i) => put(i + 2, "w", value)));
  await client.waitForItems(21);
  const messages = () => client.items.filter(({ type }) => type === "message");
  assertEquals(messages().length, 1, "the created response took the credit");
  let revisions = 0;
  for (let turn = 1; revisions < 20; turn++) {
    client.frame([{ type: "credit", id: 1, bytes: 500 }]);
    const echo = client.messages.length;
    client.raw(Uint8Array.of(2));
    await client.until(() => client.messages.length > echo);
    const bodies = messages().map((item) => item.type === "message" ? item.body : text(""));
    const byteLength = bodies.reduce((sum, body) => sum + body.length, 0);
    assert(byteLength < turn * 500 + 22_000, "at most one response beyond the credit");
    revisions = bodies.flatMap((body) => decode(WatchResponse, body).events).length;
    assert(turn < 100);
  }
  client.frame([{ type: "cancel", id: 1 }, { type: "credit", id: 1, bytes: 500 }]);
  client.frame([put(50, "w"), get(51, "w")]);
  await client.waitForItems(client.items.length + 2);
  assertEquals(client.items.filter((item) => item.type === "end").length, 0);
  server.close();
});

Deno.test("MultiplexServer streams a snapshot to its end", async () => {
  const { server, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  client.frame([put(1, "k", "v".repeat(1_000))]);
  await client.waitForItems(1);
  const method = numberOf("/etcdserverpb.Maintenance/Snapshot") as number;
  const body = encodeToBytes(Empty, create(Empty));
  client.frame([
    { type: "open", id: 2, method, requireLeader: false, creditBytes: 1_000_000, body },
  ]);
  await client.until(() => client.items.some(({ type }) => type === "end"));
  assert(client.items.filter(({ type }) => type === "message").length >= 2);
  client.frame([{ type: "open", id: 3, method, requireLeader: false, creditBytes: 9, body }]);
  client.frame([{ type: "message", id: 3, body }]);
  await client.until(() => client.items.some(({ type }) => type === "error"));
  server.close();
});

Deno.test("MultiplexServer acknowledges pings, and parts that request it, immediately", async () => {
  const { server, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  client.raw(Uint8Array.of(2));
  await client.until(() => client.messages.length === 2);
  assertEquals(client.messages[1], Uint8Array.of(0));
  const frame = Uint8Array.of(...get(1, "k").body);
  client.raw(Uint8Array.of(3, 1, 1, 1, 0));
  await client.until(() => client.messages.length === 3);
  assertEquals(client.items, []);
  client.raw(Uint8Array.of(0, frame.length, ...frame));
  assertEquals((await client.waitForItems(1)).length, 1);
  server.close();
});

Deno.test("MultiplexServer closes a connection that violates the protocol", async () => {
  type Row = readonly [what: string, code: number, (client: RawClient) => void | Promise<void>];
  const afterHello = (act: (client: RawClient) => void) => async (client: RawClient) => {
    await client.sendHello();
    act(client);
  };
  const rows: readonly Row[] = [
    ["unknown flags", 4400, (client) => client.raw(new Uint8Array(0))],
    ["start with KVRM", 4400, (client) => client.raw(new Uint8Array(20))],
    ["version 2 is unsupported", 4426, (client) => client.sendHello(2)],
    ["unknown type 9", 4400, afterHello((client) => client.raw(Uint8Array.of(0, 9, 1)))],
    ["a frame of", 4400, afterHello((client) => client.raw(new Uint8Array(2_000)))],
    [
      "too many concurrent calls",
      4400,
      afterHello((client) => client.frame(Array.from({ length: 5 }, (_, i) => get(i + 1, "k")))),
    ],
    [
      "too many streams",
      4400,
      afterHello((client) => client.frame([watch(1, 9), watch(2, 9), watch(3, 9)])),
    ],
    [
      "duplicate call ID",
      4400,
      afterHello((client) => client.frame([lock(1), lock(2), lock(2)])),
    ],
    ["duplicate stream ID", 4400, afterHello((client) => client.frame([watch(1, 9), watch(1, 9)]))],
  ];
  const { server, client: connect } = setUp({ frameBytesMax: 1_000, callsMax: 4, streamsMax: 2 });
  for (const [text, code, act] of rows) {
    const client = connect();
    await act(client);
    await client.until(() => client.closed !== null);
    assertEquals([client.closed?.code, text], [code, text]);
    assertStringIncludes(client.closed?.reason ?? "", text);
  }
  assertEquals(server.connectionCount, 0);
  server.close();
});

Deno.test("MultiplexServer closes a large sender when the buffer for incomplete frames is full", async () => {
  const { server, client: connect } = setUp({ unreadBytesMax: 150_000 });
  const [one, two, small] = [connect(), connect(), connect()];
  const part = new Uint8Array(70_000);
  part[0] = 1;
  // The limit applies before the hello too.
  one.raw(part);
  two.raw(part);
  await turn();
  assertEquals([one.closed, two.closed], [null, null]);
  small.raw(part.subarray(0, 20_000));
  one.raw(part);
  await one.until(() => one.closed !== null);
  assertEquals(one.closed, {
    code: 4503,
    reason: "incomplete frames exceed the server's limit of 150000 bytes",
  });
  // The closed connection's share is available again.
  two.raw(part.subarray(0, 50_000));
  await turn();
  assertEquals([two.closed, small.closed], [null, null]);
  server.close();
});

Deno.test("MultiplexServer closes idle connections and keeps active ones", async () => {
  const { server, client: connect, pass } = setUp({ helloMs: 1_000, idleMs: 5_000 });
  const [mute, idle, alive] = [connect(), connect(), connect()];
  await idle.sendHello();
  await alive.sendHello();
  pass(1_001);
  await mute.until(() => mute.closed !== null);
  assertEquals(mute.closed?.code, 4408);
  for (let round = 0; round < 4; round++) {
    const received = alive.messages.length;
    alive.raw(Uint8Array.of(2));
    await alive.until(() => alive.messages.length > received);
    pass(1_001);
  }
  await idle.until(() => idle.closed !== null);
  assertEquals([idle.closed?.code, alive.closed], [4408, null]);
  server.close();
  await alive.until(() => alive.closed !== null);
  assertEquals(alive.closed?.code, 4503);
});

Deno.test("MultiplexServer limits connections, and ends a connection's calls when it closes", async () => {
  const { server, member, client: connect } = setUp({ connectionsMax: 2 });
  const [one, two] = [connect(), connect()];
  await one.sendHello();
  await two.sendHello();
  assertEquals(server.rejection, "the limit of 2 WebSocket connections per server is reached");
  const three = connect();
  await three.until(() => three.closed !== null);
  assertEquals(three.closed?.code, 4503);
  one.frame([watch(1, 1_000), put(2, "w")]);
  await one.waitForItems(3);
  one.close();
  await one.until(() => one.closed !== null);
  assertEquals([server.connectionCount, server.rejection], [1, null]);
  await member.propose(1, put(1, "w").body);
  assertEquals(one.items.length, 3, "nothing more is sent");
  server.close();
});

Deno.test("MultiplexServer aborts a blocked call on deadline, cancel and disconnect", async () => {
  const { server, member, client: connect } = setUp();
  const client = connect();
  await client.sendHello();
  client.frame([lock(1)]);
  await client.waitForItems(1);
  const standing = () =>
    member.machine.store.range(create(RangeRequest, {
      key: text("job/"),
      rangeEnd: text("job0"),
    }));
  const count = () => {
    const range = standing();
    assert(typeof range !== "string");
    return range.count;
  };
  client.frame([{ ...lock(2), deadlineMs: 5 }, lock(3)]);
  const [late] = (await client.waitForItems(2)).slice(-1);
  assertEquals([late.type, late.id, late.type === "error" && late.code], ["error", 2, 4]);
  client.frame([{ type: "cancel", id: 3 }]);
  const [cancelled] = (await client.waitForItems(3)).slice(-1);
  assertEquals([cancelled.id, cancelled.type === "error" && cancelled.code], [3, 1]);
  assertEquals(count(), 1);
  const other = connect();
  await other.sendHello();
  other.frame([lock(1)]);
  other.raw(Uint8Array.of(2));
  await other.until(() => other.messages.length > 1);
  other.close();
  await other.until(() => other.closed !== null);
  await until(() => count() === 1);
  server.close();
});

Deno.test("MultiplexServer does not retain a whole frame for a long-lived item", async () => {
  const keptBytes: number[] = [];
  const keep = ({ name }: { readonly name: Uint8Array }) => keptBytes.push(name.buffer.byteLength);
  const services = createServices(new LocalMember());
  const served = [
    {
      shape: "unary",
      rpc: LOCK.Lock,
      serve(request) {
        keep(request as LockRequest);
        return Promise.resolve({ key: text("") });
      },
    },
    {
      shape: "serverStream",
      rpc: ELECTION.Observe,
      serve: async function* (request) {
        keep(request as LockRequest);
        yield {};
      },
    },
  ] satisfies Served[];
  const { server, client: connect } = setUp({}, { services: { ...services, served } });
  const client = connect();
  await client.sendHello();
  const { method } = call(1, "/v3electionpb.Election/Observe", new Uint8Array(0));
  const { body } = lock(1);
  const observe = {
    type: "open",
    id: 2,
    method,
    requireLeader: false,
    creditBytes: 1,
    body,
  } as const;
  const ballast = { type: "message", id: 9, body: new Uint8Array(10_000) } as const;
  client.frame([lock(1), observe, ballast]);
  await client.waitForItems(2);
  assertEquals(keptBytes, [body.length, body.length]);
  server.close();
});

Deno.test("MultiplexServer bounds the messages buffered for streams that await authentication", async () => {
  const services = createServices(new LocalMember());
  const finding = {
    isAuthEnabled: true,
    callerOf: () => new Promise<number>(() => {}),
    requireAuthenticated() {},
  };
  const { client: connect } = setUp(
    { callBytesMax: 10_000 },
    { services: { ...services, logins: finding } },
  );
  const client = connect();
  await client.sendHello();
  const relayed = { client: 1n, token: "unknown" };
  client.frame([1, 2, 3].map((id) => ({ ...watch(id, 1), relayed }) as RequestItem));
  const message = (id: number) => ({ type: "message", id, body: new Uint8Array(4_000) }) as const;
  client.frame([message(1), message(2)]);
  await turn();
  assertEquals(client.closed, null);
  client.frame([message(3)]);
  await client.until(() => client.closed !== null);
  assertStringIncludes(client.closed!.reason, "not open yet");
});

Deno.test("MultiplexServer disconnects a client that does not read", async () => {
  const { server } = setUp({ unsentBytesMax: 1_000 });
  const [ours, theirs] = channelPair();
  let bufferedBytes = 0;
  server.attach({
    get bufferedBytes() {
      return bufferedBytes;
    },
    start: (handler) => ours.start(handler),
    send: (bytes) => ours.send(bytes),
    close: (code, reason) => ours.close(code, reason),
  });
  const client = new RawClient(theirs);
  await client.sendHello();
  bufferedBytes = 1_001;
  client.frame([get(1, "k")]);
  await client.until(() => client.closed !== null);
  assertEquals([client.closed?.code, client.items], [4408, []]);
  server.close();
});

Deno.test("MultiplexServer survives arbitrary items and messages", async () => {
  const { server, member, errors, client: connect } = setUp({ frameBytesMax: 10_000 });
  const knownMethods = fc.array(requestItem, { maxLength: 8 });
  await fc.assert(
    fc.property(knownMethods, fc.array(fc.uint8Array()), async (items, messages) => {
      const [hostile, honest] = [connect(), connect()];
      await hostile.sendHello();
      await honest.sendHello();
      hostile.frame(items);
      for (const message of messages) hostile.raw(message);
      honest.frame([get(1, "k")]);
      assertEquals((await honest.waitForItems(1))[0].type, "response");
      hostile.close();
      honest.close();
      await hostile.until(() => hostile.closed !== null);
      await honest.until(() => honest.closed !== null);
    }),
    { numRuns: 300 },
  );
  // A long call learns only at its next slice that its client has gone.
  await until(() => member.slices.workCount === 0);
  assertEquals(server.connectionCount, 0);
  assertEquals(errors, []);
  server.close();
});

Deno.test("MultiplexServer.leave() finishes calls in flight, then closes connections that stay busy", async () => {
  const { server, member, client, pass } = setUp();
  const [idle, busy, endless] = [client(), client(), client()];
  for (const each of [idle, busy, endless]) await each.sendHello();
  endless.frame([lock(1), lock(2)]);
  await endless.waitForItems(1);
  const propose = member.propose.bind(member);
  member.propose = (...proposal) => {
    server.leave();
    return propose(...proposal);
  };
  busy.frame([put(1, "a")]);
  await busy.until(() => busy.closed !== null);
  assertEquals(busy.items.map(({ type }) => type), ["response"]);
  for (const { closed } of [idle, busy]) assertEquals(closed?.code, 4503);
  assertEquals([endless.closed, server.rejection], [null, "the server is shutting down"]);
  pass(500);
  await endless.until(() => endless.closed !== null);
});
