import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { KvorumError, type WatchBatch } from "../../src/client/mod.ts";
import { create, decode, encode } from "../../src/proto/codec.ts";
import { EventType } from "../../src/proto/kv.ts";
import type { OpenItem } from "../../src/proto/multiplex/frame.ts";
import { WatchRequest, WatchResponse } from "../../src/proto/watch.ts";
import { ByteWriter } from "../../src/base/byte_writer.ts";
import { countListeners } from "./listeners.ts";
import { type RawConnection, rawFixture } from "./raw_server.ts";
import { turn } from "./recipes/fixture.ts";

const UNAVAILABLE = 14;

/** Sends a response on the connection's newest stream. */
function respond(server: RawConnection, revision: number, response: Partial<WatchResponse>): void {
  const header = { clusterId: 1n, memberId: 1n, revision, raftTerm: 1, leaderId: 1n };
  const writer = new ByteWriter();
  encode(WatchResponse, create(WatchResponse, { header, ...response }), writer);
  const { id } = server.received[server.received.length - 1];
  server.push({ type: "message", id, body: writer.copy() });
}

/** The start revision of each stream that the server received. */
function starts({ received }: RawConnection): (number | undefined)[] {
  return received.filter((item) => item.type === "open")
    .map(({ body }) => decode(WatchRequest, body).createRequest?.startRevision);
}

/** A put of a key in a revision. */
function put(key: string, modRevision: number) {
  const bytes = new TextEncoder().encode(key);
  const kv = { key: bytes, value: bytes, createRevision: 1, modRevision, version: 2, lease: 0n };
  return { type: EventType.PUT, kv };
}

function shown({ revision, events }: WatchBatch): string {
  return `${revision} ${events.map(({ kv }) => kv.name).join("")}`;
}

Deno.test("Watch resumes from its last progress notification", async () => {
  const { client, clock, connections } = rawFixture();
  connections[0].greet();
  const watch = client.watch("k");
  clock.settle();
  assertEquals(starts(connections[0]), [0]);
  const { createRequest } = decode(WatchRequest, (connections[0].received[0] as OpenItem).body);
  assertEquals([createRequest?.progressNotify, createRequest?.fragment], [true, true]);
  respond(connections[0], 5, { created: true });
  assertEquals(await watch.opened(), 6);
  const batches = watch[Symbol.asyncIterator]();
  const first = batches.next();
  respond(connections[0], 9, {});
  await turn();
  connections[0].end();
  await turn();
  clock.advance(100);
  connections[1].greet();
  clock.settle();
  assertEquals(starts(connections[1]), [10]);
  // The new server lags, and repeats a delivered event.
  respond(connections[1], 8, { created: true });
  respond(connections[1], 10, { events: [put("old", 9), put("new", 10)] });
  await turn();
  clock.settle();
  // The cluster confirms that it has revision 9.
  connections[1].respond(connections[1].received.at(-1)!.id);
  assertEquals(shown((await first).value!), "10 new");
  const second = batches.next();
  connections[1].end();
  await turn();
  clock.advance(100);
  connections[2].greet();
  clock.settle();
  assertEquals(starts(connections[2]), [11]);
  await watch.close();
  await second;
  await client.close();
});

Deno.test("Watch keeps a future start revision across a reconnect", async () => {
  const { client, clock, connections } = rawFixture();
  connections[0].greet();
  const watch = client.watch("k", { startRevision: 100 });
  clock.settle();
  respond(connections[0], 5, { created: true });
  assertEquals(await watch.opened(), 100);
  const next = watch.readable().getReader();
  const first = next.read();
  respond(connections[0], 9, {});
  await turn();
  connections[0].end();
  await turn();
  clock.advance(100);
  connections[1].greet();
  clock.settle();
  assertEquals(starts(connections[1]), [100]);
  // Cancelling the reader cancels the stream at the server.
  await next.cancel();
  clock.settle();
  assertEquals([(await first).done, connections[1].received.at(-1)?.type], [true, "cancel"]);
  await client.close();
});

Deno.test("Watch reassembles a fragmented revision, and never yields a fragment alone", async () => {
  const { client, clock, connections } = rawFixture();
  connections[0].greet();
  const batches = client.watch("k")[Symbol.asyncIterator]();
  clock.settle();
  respond(connections[0], 5, { created: true });
  const first = batches.next();
  respond(connections[0], 7, { fragment: true, events: [put("a", 6)] });
  await turn();
  connections[0].end();
  await turn();
  clock.advance(100);
  connections[1].greet();
  clock.settle();
  assertEquals(starts(connections[1]), [6]);
  respond(connections[1], 7, { created: true });
  respond(connections[1], 7, { fragment: true, events: [put("a", 6)] });
  respond(connections[1], 7, { fragment: true, events: [put("b", 6)] });
  respond(connections[1], 7, { events: [put("c", 6), put("d", 7)] });
  assertEquals(shown((await first).value!), "6 abc");
  assertEquals(shown((await batches.next()).value!), "7 d");
  await client.close();
});

Deno.test("Watch reopens a rejected stream with backoff, which a created watch resets", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const watch = client.watch("k");
  const next = watch[Symbol.asyncIterator]().next();
  const openedMs: number[] = [];
  while (openedMs.length < 9) {
    await turn();
    clock.settle();
    if (starts(server).length === openedMs.length) {
      clock.advance(10);
      continue;
    }
    openedMs.push(clock.nowMs());
    if (openedMs.length === 8) respond(server, 5, { created: true });
    await turn();
    server.reject(server.received[server.received.length - 1].id, UNAVAILABLE, "no leader");
  }
  const pauses = openedMs.slice(1).map((atMs, i) => atMs - openedMs[i]);
  assertEquals(pauses, [0, 20, 40, 80, 160, 320, 640, 0]);
  await watch.close();
  assertEquals((await next).done, true);
  await client.close();
});

Deno.test("Watch ends with the server's cancel reason", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const { signal } = new AbortController();
  const count = countListeners(signal);
  const rows = [
    ["no such thing", "no such thing", "INVALID_ARGUMENT"],
    ["", "the watch was cancelled", "INVALID_ARGUMENT"],
    ["rpc error: code = PermissionDenied desc = denied", "denied", "PERMISSION_DENIED"],
  ];
  for (const [cancelReason, text, expectedCode] of rows) {
    const watch = client.watch("k", { signal });
    clock.settle();
    respond(server, 5, { created: true, canceled: true, cancelReason });
    const { code, message } = await assertRejects(() => watch.opened(), KvorumError);
    assertEquals([code, message], [expectedCode, text]);
    await assertRejects(() => watch[Symbol.asyncIterator]().next(), KvorumError, text);
    assertThrows(() => watch[Symbol.asyncIterator](), TypeError, "twice");
  }
  assertEquals(count(), 0);
  await client.close();
});

Deno.test("Watch sends nothing if its signal has already aborted", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const watch = client.watch("k", { signal: AbortSignal.abort(new Error("aborted")) });
  await assertRejects(() => watch.opened(), Error, "aborted");
  clock.settle();
  assertEquals(server.received, []);
  await client.close();
});

Deno.test("Watch.opened() rejects once the signal has aborted", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const stop = new AbortController();
  const watch = client.watch("k", { signal: stop.signal });
  clock.settle();
  respond(server, 5, { created: true });
  assertEquals(await watch.opened(), 6);
  stop.abort(new Error("aborted"));
  await assertRejects(() => watch.opened(), Error, "aborted");
  await client.close();
});

Deno.test("Watch yields no buffered batch after close", async () => {
  const { client, clock, connections: [server] } = rawFixture();
  server.greet();
  const watch = client.watch("k");
  clock.settle();
  respond(server, 5, { created: true });
  respond(server, 7, { events: [put("a", 6), put("b", 7)] });
  const seen: string[] = [];
  for await (const batch of watch) {
    seen.push(shown(batch));
    await watch.close();
  }
  assertEquals(seen, ["6 a"]);
  clock.settle();
  assertEquals(server.received.map(({ type }) => type), ["open", "cancel"]);
  await client.close();
});
