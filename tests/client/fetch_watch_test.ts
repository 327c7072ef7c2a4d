/** A watch over `fetch` notices a connection that has fallen silent. */
import { assertEquals, assertThrows } from "@std/assert";
import { createFetchHandler } from "../support/fetch_handler.ts";
import { connect, FetchTransport, KvorumError } from "../../src/client/mod.ts";
import { encodeUtf8 } from "../../src/base/utf8.ts";
import { create } from "../../src/proto/codec.ts";
import { WATCH, WatchCreateRequest, WatchRequest } from "../../src/proto/watch.ts";
import { LocalMember } from "../support/local_member.ts";
import { TurningClock } from "../support/manual_clock.ts";
import { turn, until, watched } from "./recipes/fixture.ts";

const watchOf = (key) =>
  create(WatchRequest, { createRequest: create(WatchCreateRequest, { key: encodeUtf8(key) }) });

/** A client and a member on one manual clock, with a proxy between them that can get stuck. */
function behindProxy({ hasHeartbeats = true } = {}) {
  const clock = new TurningClock();
  const handler = createFetchHandler({ backend: new LocalMember(clock) });
  const proxy = { watchCount: 0, stuckThrough: 0 };
  const fetch = async (request) => {
    if (!request.url.includes("/v3/watch")) return handler(request);
    const [number, { signal }] = [++proxy.watchCount, request];
    const isStuck = () => number <= proxy.stuckThrough;
    if (isStuck()) await new Promise((_, fail) => signal.onabort = () => fail(signal.reason));
    const url = hasHeartbeats ? request.url : request.url.split("?")[0];
    const { body } = await handler(new Request(url, request));
    const transform = (chunk, output) => void (isStuck() || output.enqueue(chunk));
    // The body ignores the signal, as in Node.js once the request has been garbage-collected.
    return new Response(body.pipeThrough(new TransformStream({ transform })));
  };
  const transport = new FetchTransport(["http://proxy"], { clock, fetch });
  const pass = async (durationMs) => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 500) {
      clock.advance(500);
      await turn();
    }
  };
  return { client: connect([], { transport, clock }), proxy, pass };
}

Deno.test("a watch over fetch resumes after its connection and the next one fall silent", async () => {
  const { client, proxy, pass } = behindProxy();
  await using _client = client;
  await using watch = client.watch("k");
  await watch.opened();
  proxy.stuckThrough = 2;
  const { revision } = await client.put("k", "missed");
  const next = watch[Symbol.asyncIterator]().next();
  const delivery = watched(next);
  await pass(12_000);
  assertEquals(proxy.watchCount, 3);
  await until(() => delivery.isSettled);
  assertEquals((await next).value.revision, revision);
});

Deno.test("a stream over fetch sends further messages only before its first read", async () => {
  await using client = behindProxy().client;
  const stream = client.transport.open(WATCH.Watch, watchOf("a"));
  stream.send(watchOf("b"));
  const responses = [await stream.next(), await stream.next()];
  assertEquals(responses.map(({ created, watchId }) => [created, Number(watchId)]), [
    [true, 0],
    [true, 1],
  ]);
  assertThrows(() => stream.send(watchOf("c")), KvorumError, "once it has begun");
  stream.cancel();
});

for (const hasHeartbeats of [true, false]) {
  const server = hasHeartbeats ? "with heartbeats" : "of an earlier release";
  Deno.test(`an idle watch over fetch keeps its connection to a server ${server}`, async () => {
    const { client, proxy, pass } = behindProxy({ hasHeartbeats });
    await using _client = client;
    await using watch = client.watch("k");
    const next = watch[Symbol.asyncIterator]().next();
    await watch.opened();
    await pass(60_000);
    const { revision } = await client.put("k", "");
    assertEquals([(await next).value.revision, proxy.watchCount], [revision, 1]);
  });
}
