import { assertEquals, assertInstanceOf, assertRejects, assertStringIncludes } from "@std/assert";
import { KvorumError, moveLeader, OutcomeUnknownError, snapshot } from "../../src/client/mod.ts";
import { create } from "../../src/proto/codec.ts";
import { KV, RangeRequest } from "../../src/proto/kv.ts";
import type { RequestItem } from "../../src/proto/multiplex/frame.ts";
import { type RawConnection, rawFixture } from "./raw_server.ts";
import { turn } from "./recipes/fixture.ts";

const UNAVAILABLE = 14;

/** The requests that a server received, with call IDs and write sequence numbers. */
function requestsOf({ received }: RawConnection): string[] {
  const nameOf = (item: RequestItem) =>
    item.type === "call" && item.sequence > 0 ? `write ${item.sequence}` : item.type;
  return received.map((item) => `${item.id} ${nameOf(item)}`);
}

/** A call's error, or "ok". */
function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(() => "ok", (error) => error);
}

Deno.test("MultiplexTransport resends pending calls in order on the next connection", async () => {
  const { client, clock, connections } = rawFixture();
  const callsMax = 3;
  connections[0].greet({ callsMax });
  const puts = ["a", "b", "c"].map((key) => client.put(key, ""));
  clock.settle();
  assertEquals(requestsOf(connections[0]), ["1 write 1", "2 write 2", "3 write 3"]);
  connections[0].respond(2);
  connections[0].end();
  const get = client.get("a");
  clock.advance(100);
  connections[1].greet({ callsMax });
  clock.settle();
  assertEquals(requestsOf(connections[1]), ["1 write 1", "3 write 3", "4 call"]);
  connections[1].respond(4, 3, 1);
  await Promise.all([...puts, get]);
  await client.close();
  assertEquals([connections[1].isClosed, clock.timers], [true, 0]);
});

Deno.test("MultiplexTransport retries a rejected call with backoff, and stops before its deadline", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const get = outcomeOf(client.get("a", { deadlineMs: 4_000 }));
  const sentMs: number[] = [];
  for (; clock.nowMs() < 4_000; clock.advance(50)) {
    clock.settle();
    if (server.received.length === sentMs.length) continue;
    sentMs.push(clock.nowMs());
    server.reject(1, UNAVAILABLE, "etcdserver: no leader");
    if (sentMs.length === 8) break;
  }
  assertEquals(sentMs, [0, 50, 100, 200, 400, 750, 1_400, 2_400]);
  clock.advance(1_300);
  assertEquals(server.received.length, 9, "the last attempt is still in flight");
  server.reject(1, UNAVAILABLE, "etcdserver: no leader");
  assertStringIncludes(client.status.reason, "endpoint 1 has no leader");
  const error = await get;
  assertInstanceOf(error, KvorumError);
  assertEquals([error.code, error.message], ["UNAVAILABLE", "etcdserver: no leader"]);
  await client.close();
});

Deno.test("MultiplexTransport reads waiting responses before it expires calls after a suspension", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const [put, late] = [outcomeOf(client.put("a", "")), outcomeOf(client.put("b", ""))];
  clock.settle();
  clock.sleep(60_000);
  clock.advance(0);
  server.respond(1);
  assertEquals(await put, "ok");
  clock.advance(50);
  assertInstanceOf(await late, OutcomeUnknownError);
  await client.close();
});

Deno.test("MultiplexTransport keeps a single timer across idle periods", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  for (let round = 1; round < 5; round++) {
    const get = client.get("a");
    clock.settle();
    server.respond(round);
    await get;
    clock.advance(1_000);
    assertEquals(clock.timers, 1);
  }
  await client.close();
});

Deno.test("MultiplexTransport cancels an aborted call at the server", async () => {
  const { client, clock, connections } = rawFixture();
  const [server] = connections;
  const stop = new AbortController();
  const { signal } = stop;
  server.greet({ callsMax: 1 });
  const calls = [client.get("a", { signal }), client.get("b", { signal })].map(outcomeOf);
  clock.settle();
  stop.abort("aborted");
  clock.settle();
  assertEquals(await Promise.all(calls), ["aborted", "aborted"]);
  assertEquals(requestsOf(server), ["1 call", "1 cancel"]);
  // The call counts as in flight until the server responds.
  const next = client.get("c");
  clock.settle();
  assertEquals(server.received.length, 2);
  server.reject(1, 1, "cancelled");
  clock.settle();
  assertEquals(requestsOf(server).slice(2), ["3 call"]);
  server.respond(3);
  await next;
  const late = outcomeOf(client.put("d", "", { deadlineMs: 100 }));
  clock.advance(150);
  assertInstanceOf(await late, OutcomeUnknownError);
  server.end();
  clock.advance(100);
  connections[1].greet();
  clock.settle();
  assertEquals(requestsOf(connections[1]), []);
  await client.close();
});

Deno.test("MultiplexTransport fails over on a server's error, but not on a cluster-wide one", async () => {
  const { client, clock, connections } = rawFixture(2);
  connections[0].greet();
  /** Whether the client fails over when the server rejects a call or a watch. */
  const failsOverOn = (
    message: string,
    call: () => Promise<unknown> = () => client.get("a", { deadlineMs: 10 }),
  ): boolean => {
    const server = connections[connections.length - 1];
    outcomeOf(call());
    clock.settle();
    server.reject(server.received[server.received.length - 1].id, UNAVAILABLE, message);
    clock.advance(0);
    if (server.isClosed) connections[connections.length - 1].greet();
    return server.isClosed;
  };
  assertEquals(failsOverOn("etcdserver: leader changed"), false);
  assertEquals(failsOverOn("etcdserver: too many requests"), false);
  assertEquals(failsOverOn("etcdserver: no leader"), true);
  clock.advance(499);
  assertEquals(failsOverOn("etcdserver: no leader"), false, "the last failover was too recent");
  clock.advance(1);
  assertEquals(failsOverOn("etcdserver: no leader"), true);
  clock.advance(500);
  assertEquals(failsOverOn("etcdserver: no leader", () => client.watch("a").opened()), true);
  await client.close();
});

Deno.test("MultiplexTransport reports a resent write as unknown if it is denied", async () => {
  for (const message of ["etcdserver: permission denied", "etcdserver: invalid auth token"]) {
    const { client, clock, connections } = rawFixture();
    connections[0].greet();
    const put = outcomeOf(client.put("a", ""));
    clock.settle();
    connections[0].end();
    clock.advance(100);
    connections[1].greet();
    clock.settle();
    connections[1].reject(1, 7, message);
    assertInstanceOf(await put, OutcomeUnknownError);
    await client.close();
  }
});

Deno.test("MultiplexTransport sends a non-retryable call once", async () => {
  const { client, clock, connections } = rawFixture();
  const early = outcomeOf(moveLeader(client, 5n));
  connections[0].end();
  clock.advance(100);
  connections[1].greet();
  clock.settle();
  assertEquals(requestsOf(connections[1]), ["1 call"], "what was never sent waits");
  const second = outcomeOf(moveLeader(client, 6n));
  clock.settle();
  connections[1].reject(1, UNAVAILABLE, "etcdserver: no leader");
  assertInstanceOf(await early, OutcomeUnknownError);
  connections[1].end();
  assertInstanceOf(await second, OutcomeUnknownError);
  clock.advance(100);
  connections[2].greet();
  clock.settle();
  assertEquals(requestsOf(connections[2]), []);
  await client.close();
});

Deno.test("MultiplexTransport fails only the call that exceeds the server's frame limit", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet({ frameBytesMax: 2_000, callsMax: 1_000 });
  const large = client.put("a", new Uint8Array(1_001));
  const small = Array.from({ length: 1_000 }, () => client.put("a", ""));
  await assertRejects(() => large, KvorumError, "request is too large");
  clock.settle();
  assertEquals(
    [requestsOf(server)[0], requestsOf(server).at(-1)],
    ["2 write 2", "1001 write 1001"],
  );
  server.respond(...server.received.map(({ id }) => id));
  await Promise.all(small);
  await client.close();
});

Deno.test("MultiplexTransport stays within the server's limit on bytes in flight", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet({ callBytesMax: 1_000 });
  const puts = Array.from({ length: 5 }, () => client.put("a", new Uint8Array(400)));
  clock.settle();
  assertEquals(server.received.length, 3, "the last one began below the limit");
  server.respond(1);
  clock.settle();
  assertEquals(server.received.length, 4);
  server.respond(2, 3, 4);
  clock.settle();
  server.respond(5);
  await Promise.all(puts);
  await client.close();
});

Deno.test("MultiplexTransport sends a large frame at once, and each call's remaining time", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet({ frameBytesMax: 1_000_000, callBytesMax: 1_000_000 });
  const puts = [1, 2, 3].map(() => client.put("a", new Uint8Array(100_000)));
  assertEquals(server.received.length, 3, "it does not wait for the end of the turn");
  const late = outcomeOf(client.get("a", { deadlineMs: 0 }));
  clock.settle();
  // Zero would mean no deadline.
  const deadlines = server.received.map((item) => item.type === "call" && item.deadlineMs);
  assertEquals(deadlines, [10_000, 10_000, 10_000, 1]);
  server.respond(1, 2, 3);
  await Promise.all(puts);
  clock.advance(50);
  assertEquals((await late as KvorumError).code, "DEADLINE_EXCEEDED");
  await client.close();
});

Deno.test("MultiplexTransport grants credit for bytes read, and drops messages after a cancel", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const file = snapshot(client).getReader();
  clock.settle();
  // A message whose third field is `blob`: its length is 99,997 in three bytes.
  const body = new Uint8Array(100_001);
  body.set([0x1a, 0x9d, 0x8d, 0x06]);
  // 42 messages are half of a snapshot's credit.
  for (let i = 0; i < 86; i++) server.push({ type: "message", id: 1, body });
  for (let i = 0; i < 85; i++) assertEquals((await file.read()).value?.length, 99_997);
  clock.settle();
  const credits = server.received.map((item) => item.type === "credit" && item.bytes);
  assertEquals(credits, [false, 4_200_042, 4_200_042]);
  const stream = client.transport.open(KV.Range, create(RangeRequest));
  clock.settle();
  server.push({ type: "message", id: 2, body: new Uint8Array() });
  stream.cancel();
  assertEquals(await stream.next(), null);
  await file.cancel();
  await client.close();
});

Deno.test("MultiplexTransport rejects a server of a different cluster", async () => {
  const { client, clock, connections } = rawFixture(2);
  const put = client.put("a", "");
  // A read replica without data does not know its cluster ID.
  for (const clusterId of [0n, 5n]) {
    connections.at(-1)?.greet({ clusterId });
    clock.settle();
    assertEquals(connections.at(-1)?.isClosed, false);
    connections.at(-1)?.end();
    clock.advance(100);
  }
  connections[2].greet({ clusterId: 6n });
  clock.advance(100);
  assertEquals([connections[2].received, connections[2].isClosed], [[], true]);
  connections[3].greet({ clusterId: 5n });
  clock.settle();
  connections[3].respond(1);
  await put;
  await client.close();
});

Deno.test("MultiplexTransport ends streams with their connection, except unsent ones", async () => {
  const { client, clock, connections } = rawFixture();
  connections[0].greet();
  const sent = client.watch("a");
  clock.settle();
  assertEquals(requestsOf(connections[0]), ["1 open"]);
  connections[0].end();
  const unsent = client.watch("b");
  await client.watch("unwanted").close();
  await turn();
  clock.advance(100);
  connections[1].greet();
  clock.settle();
  // The watch reopens its stream automatically.
  assertEquals(requestsOf(connections[1]).sort(), ["2 open", "4 open"]);
  await Promise.all([sent.close(), unsent.close()]);
  clock.settle();
  assertEquals(requestsOf(connections[1]).slice(2).sort(), ["2 cancel", "4 cancel"]);
  await client.close();
});

Deno.test("MultiplexTransport delivers a completed stream after its connection has broken", async () => {
  const { client, clock, connections } = rawFixture();
  const file = new Response(snapshot(client)).bytes();
  // The stream is unsent, so it waits for the next connection.
  connections[0].end();
  clock.advance(100);
  const server = connections[1];
  server.greet();
  clock.settle();
  // A message whose third field is `blob`.
  server.push({ type: "message", id: 1, body: Uint8Array.of(0x1a, 1, 7) }, { type: "end", id: 1 });
  server.end();
  assertEquals(await file, Uint8Array.of(7));
  await client.close();
});

Deno.test("MultiplexTransport fails over when a login times out", async () => {
  const { client, clock, connections } = rawFixture(2, { user: "ann", password: "hers" });
  const get = outcomeOf(client.get("a", { deadlineMs: 60_000 }));
  connections[0].greet();
  await turn();
  clock.advance(9_900);
  assertEquals([requestsOf(connections[0]), connections[0].isClosed], [["2 call"], false]);
  clock.advance(200);
  assertEquals([connections[0].isClosed, connections.length], [true, 2]);
  connections[1].greet();
  await turn();
  clock.settle();
  connections[1].respond(3);
  await turn();
  clock.settle();
  assertEquals(requestsOf(connections[1]), ["3 call", "1 call"]);
  // Responses with unknown IDs are ignored.
  connections[1].respond(98);
  connections[1].reject(99, UNAVAILABLE, "etcdserver: no leader");
  clock.advance(0);
  assertEquals(connections[1].isClosed, false);
  connections[1].respond(1);
  assertEquals(await get, "ok");
  await client.close();
  assertEquals(clock.timers, 0);
});

Deno.test("MultiplexTransport reconnects and logs in again when its login expires", async () => {
  const { client, clock, connections } = rawFixture(1, { user: "ann", password: "hers" });
  /** Sends the hello on the newest connection, and accepts the login. */
  const acceptLogin = async (): Promise<RawConnection> => {
    const server = connections[connections.length - 1];
    server.greet();
    await turn();
    clock.settle();
    server.respond(server.received[0].id);
    await turn();
    clock.advance(100);
    return server;
  };
  const calls = [client.get("a"), client.put("a", ""), moveLeader(client, 5n)];
  const first = await acceptLogin();
  assertEquals(requestsOf(first), ["4 call", "1 call", "2 write 1", "3 call"]);
  for (const id of [1, 2, 3]) first.reject(id, 16, "etcdserver: invalid auth token");
  clock.advance(100);
  assertEquals(first.isClosed, true);
  const second = await acceptLogin();
  assertEquals(requestsOf(second), ["5 call", "1 call", "2 write 1", "3 call"]);
  second.respond(1, 2, 3);
  await Promise.all(calls);
  clock.advance(30_000);
  assertEquals(second.isClosed, false);

  // A write that was rejected only for its login was not applied.
  const put = outcomeOf(client.put("a", ""));
  clock.settle();
  second.reject(6, 16, "etcdserver: invalid auth token");
  await client.close();
  assertEquals((await put as Error).name, "KvorumError");
});

Deno.test("MultiplexTransport proceeds without a login when authentication is disabled", async () => {
  const { client, clock, connections: [server] } = rawFixture(1, { user: "ann", password: "hers" });
  const get = client.get("a");
  server.greet();
  await turn();
  clock.settle();
  server.reject(2, 9, "etcdserver: authentication is not enabled");
  await turn();
  clock.settle();
  assertEquals(requestsOf(server), ["2 call", "1 call"]);
  server.respond(1);
  await get;
  await client.close();
});

Deno.test("MultiplexTransport logs in at another server after a temporary error", async () => {
  const { client, clock, connections } = rawFixture(2, { user: "ann", password: "hers" });
  const get = client.get("a");
  connections[0].greet();
  await turn();
  clock.settle();
  connections[0].reject(2, UNAVAILABLE, "etcdserver: no leader");
  await turn();
  clock.advance(0);
  connections[1].greet();
  await turn();
  clock.settle();
  connections[1].respond(3);
  await turn();
  clock.settle();
  assertEquals(requestsOf(connections[1]), ["3 call", "1 call"]);
  connections[1].respond(1);
  await get;
  await client.close();
});

Deno.test("MultiplexTransport without credentials fails at once when a login is required", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const get = client.get("a");
  clock.settle();
  server.reject(1, 3, "etcdserver: user name is empty");
  await assertRejects(() => get, KvorumError, "user name is empty");
  await client.close();
});

Deno.test("MultiplexTransport reconnects on demand, with backoff, after the server rejects it", async () => {
  const { client, clock, connections } = rawFixture(1, { user: "ann", password: "hers" });
  const deny = (server: RawConnection, id: number) =>
    server.reject(id, 3, "etcdserver: authentication failed");
  /** Responds to the login on the newest connection. */
  const respondToLogin = async (respond: (server: RawConnection, id: number) => void) => {
    const server = connections[connections.length - 1];
    server.greet();
    await turn();
    clock.settle();
    respond(server, server.received[0].id);
    await turn();
  };
  await respondToLogin(deny);
  for (const [i, restMs] of [1_000, 2_000, 4_000].entries()) {
    clock.advance(restMs - 1);
    await assertRejects(() => client.get("a"), KvorumError, "authentication failed");
    clock.advance(60_000);
    assertEquals(connections.length, i + 1, "no call has been made");
    const get = assertRejects(() => client.get("a"), KvorumError, "authentication failed");
    assertEquals(connections.length, i + 2);
    await respondToLogin(deny);
    await get;
  }
  clock.advance(8_000);
  const get = client.get("a");
  await respondToLogin((server, id) => server.respond(id));
  clock.settle();
  connections[4].respond(connections[4].received[1].id);
  await get;
  // A successful login resets the backoff.
  clock.advance(500);
  connections[4].end();
  clock.advance(100);
  await respondToLogin(deny);
  clock.advance(1_000);
  const late = outcomeOf(client.get("a"));
  assertEquals(connections.length, 7);
  await client.close();
  await late;
  assertEquals(clock.timers, 0);
});
