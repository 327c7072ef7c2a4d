import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import {
  HALF_CLOSED_TIMEOUT_MS,
  HEAD_TIMEOUT_MS,
  WRITE_STALL_MS,
} from "../../../src/net/http1/connection.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { Http1Server } from "../../../src/net/http1/server.ts";
import { isWebSocketUpgrade } from "../../../src/net/websocket/handshake.ts";
import { acceptWebSocket } from "../../../src/net/websocket/upgrade.ts";
import { turn } from "../../support/until.ts";
import { MemoryClient } from "./memory_client.ts";

const echo = async (request: Request) => {
  const { pathname } = new URL(request.url);
  return new Response(`${request.method} ${pathname} ${await request.text()}`);
};
const head = (line: string, ...fields: string[]) =>
  [line, "host: kvorum", ...fields, "", ""].join("\r\n");
const httpResponse = (text: string, ...fields: string[]) =>
  [
    "HTTP/1.1 200 OK",
    "content-type: text/plain;charset=UTF-8",
    `content-length: ${text.length}`,
    ...fields,
    "",
    text,
  ].join("\r\n");

Deno.test("Http1Server responds to pipelined requests in order, however they are split", async () => {
  const input = head("POST /a HTTP/1.1", "content-length: 5") + "hello" +
    head("PUT /b HTTP/1.1", "transfer-encoding: chunked") +
    "3;x=y\r\nwor\r\n02\r\nld\r\n0\r\nt: r\r\n\r\n" +
    "\r\n" + head("GET /c HTTP/1.1");
  const expected = httpResponse("POST /a hello") + httpResponse("PUT /b world") +
    httpResponse("GET /c ");
  for (const pieceLength of [1, 2, 3, 7, 40, 1_000]) {
    const client = new MemoryClient(echo, input.slice(0, 1));
    for (let at = 1; at < input.length; at += pieceLength) {
      client.send(input.slice(at, at + pieceLength));
      await turn();
    }
    assertEquals(await client.received(), expected, `in pieces of ${pieceLength}`);
    await client.end();
  }
});

Deno.test("Http1Server gives handlers a fully functional Request", async () => {
  const client = new MemoryClient(async (request) => {
    assertEquals(request.headers.get("a"), "b");
    assertEquals([request.cache, request.bodyUsed], ["default", false]);
    const copy = request.clone();
    assertEquals(await copy.json(), { a: 1 });
    assertEquals(request.bodyUsed, false);
    return new Response(await request.arrayBuffer());
  });
  client.send(head("POST / HTTP/1.1", "a: b", "content-length: 7") + '{"a":1}');
  assertEquals((await client.received()).slice(-7), '{"a":1}');
  await client.end();
});

Deno.test("Http1Server ignores an h2c upgrade offer", async () => {
  const offer = ["connection: Upgrade, HTTP2-Settings", "upgrade: h2c", "http2-settings: AAMAAA"];
  const client = new MemoryClient(echo);
  client.send(head("POST /a HTTP/1.1", ...offer, "content-length: 2") + "hi");
  assertEquals(await client.received(), httpResponse("POST /a hi"));
  await client.end();
});

Deno.test("Http1Server closes the connection unless the request is persistent", async () => {
  for (const [line, field] of [["GET / HTTP/1.0", ""], ["GET / HTTP/1.1", "connection: close"]]) {
    const client = new MemoryClient(echo);
    client.send(head(line, ...(field === "" ? [] : [field])) + head("GET /again HTTP/1.1"));
    assertEquals(await client.received(), httpResponse("GET / ", "connection: close"));
    assertEquals(client.socket.hasClosedWrite, true);
    await client.end();
  }
  const old = new MemoryClient(echo);
  old.send(head("GET / HTTP/1.0", "connection: keep-alive"));
  assertEquals(await old.received(), httpResponse("GET / ", "connection: keep-alive"));
  await old.end();
});

Deno.test("Http1Server sends no body for HEAD, 204 and 304", async () => {
  const statuses = [200, 204, 304];
  const client = new MemoryClient(() => {
    const status = statuses.shift() as number;
    return new Response(status === 200 ? "unseen" : null, { status, headers: { a: "b" } });
  });
  client.send(head("HEAD / HTTP/1.1") + head("GET / HTTP/1.1") + head("GET / HTTP/1.1"));
  assertEquals(
    await client.received(),
    "HTTP/1.1 200 OK\r\na: b\r\ncontent-type: text/plain;charset=UTF-8\r\n\r\n" +
      "HTTP/1.1 204 No Content\r\na: b\r\n\r\nHTTP/1.1 304 Not Modified\r\na: b\r\n\r\n",
  );
  await client.end();
});

Deno.test("Http1Server sends 100 Continue only when the handler reads the body", async () => {
  const expect = ["expect: 100-continue", "content-length: 5"];
  const reading = new MemoryClient(echo);
  reading.send(head("POST / HTTP/1.1", ...expect));
  assertEquals(await reading.received(), "HTTP/1.1 100 Continue\r\n\r\n");
  reading.send("hello");
  assert((await reading.received()).endsWith("POST / hello"));
  await reading.end();
  const busy = new MemoryClient(() => new Response(null, { status: 503 }));
  busy.send(head("POST / HTTP/1.1", ...expect));
  // The client may or may not send the body now, so the connection cannot be reused.
  assert((await busy.received()).startsWith("HTTP/1.1 503 Service Unavailable\r\n"));
  assertEquals(busy.socket.hasClosedWrite, true);
  await busy.end();
});

Deno.test("Http1Server discards a small unread body, and closes after a large one", async () => {
  for (const [length, goesOn] of [[200_000, true], [300_000, false]] as const) {
    const client = new MemoryClient(() => new Response("no"));
    client.send(head("POST / HTTP/1.1", `content-length: ${length}`) + "x".repeat(1_000));
    await turn();
    client.send("x".repeat(length - 1_000) + head("GET / HTTP/1.1"));
    for (let i = 0; i < 20; i++) await turn();
    assertEquals((await client.received()).split("HTTP/1.1 200 OK").length - 1, goesOn ? 2 : 1);
    await client.end();
  }
});

Deno.test("Http1Server rejects a malformed request and closes", async () => {
  const refused: readonly [string, string][] = [
    ["\x16\x03\x01\x02", "400 Bad Request: this port does not use TLS; use http://"],
    ["hello\r\n\r\n", "400 Bad Request: malformed request line"],
    ["GET / HTTP/1.1\r\n\r\n", "400 Bad Request: malformed host"],
    [
      "GET / HTTP/1.1\r\na: " + "b".repeat(70_000),
      "431 Request Header Fields Too Large: the request header exceeds the limit of 65536 bytes",
    ],
  ];
  for (const [input, text] of refused) {
    const client = new MemoryClient(echo);
    client.send(input);
    for (let i = 0; i < 40; i++) await turn();
    const received = await client.received();
    assert(received.endsWith(`connection: close\r\n\r\n${text}\n`), received);
    assertEquals(client.socket.hasClosedWrite, true);
    await client.end();
  }
});

/** A WebSocket upgrade request with the key from RFC 6455 §1.3. */
const UPGRADE = head(
  "GET /kvorum/v1 HTTP/1.1",
  "connection: Upgrade",
  "upgrade: websocket",
  "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==",
);

Deno.test("Http1Server hands a connection to a WebSocket, including bytes already received", async () => {
  const events: string[] = [];
  const client = new MemoryClient((request) => {
    if (!isWebSocketUpgrade(request)) return echo(request);
    const { channel, response } = acceptWebSocket(request, { protocol: "p" });
    channel.start({
      onOpen: () => channel.send(Uint8Array.of(1, 2)),
      onMessage: (bytes) => events.push(bytes.join()),
      onClose: (code, reason) => events.push(`${code} ${reason}`),
    });
    return response;
  });
  client.send(head("GET /first HTTP/1.1"));
  assertEquals(await client.received(), httpResponse("GET /first "));
  // A frame with the bytes 7 and 8, masked with ones, and half of a close frame follow the request.
  client.send(`${UPGRADE}\x82\x82\x01\x01\x01\x01\x06\x09\x88\x82`);
  client.send("\0\0\0\0\x0f\xa0");
  await client.served;
  assertEquals(events, ["7,8", "4000 "]);
  const received = await client.received();
  assertStringIncludes(received, "sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n");
  assertStringIncludes(
    received,
    "sec-websocket-protocol: p\r\n\r\n\x82\x02\x01\x02\x88\x02\x0f\xa0",
  );
  assertEquals([client.socket.isClosed, client.clock.timers], [true, 0]);
});

Deno.test("Http1Server treats an upgrade that the handler does not accept as a normal request", async () => {
  const client = new MemoryClient(echo);
  client.send(UPGRADE + head("GET /next HTTP/1.1"));
  assertEquals(
    await client.received(),
    httpResponse("GET /kvorum/v1 ") + httpResponse("GET /next "),
  );
  await client.end();
});

Deno.test("Http1Server.shutdown() cuts off WebSockets that stay open", async () => {
  const ended = Promise.withResolvers<number>();
  const client = new MemoryClient((request) => {
    const { channel, response } = acceptWebSocket(request);
    channel.start({ onOpen: () => {}, onMessage: () => {}, onClose: ended.resolve });
    return response;
  });
  client.send(UPGRADE);
  await client.received();
  await client.server.shutdown(0);
  assertEquals(await ended.promise, 1006);
  await client.served;
});

Deno.test("Http1Server drops a client that requests an upgrade without reading earlier responses", async () => {
  const ended = Promise.withResolvers<number>();
  const client = new MemoryClient((request) => {
    if (!isWebSocketUpgrade(request)) return Promise.resolve(new Response("before"));
    const { channel, response } = acceptWebSocket(request);
    channel.start({ onOpen: () => {}, onMessage: () => {}, onClose: ended.resolve });
    return Promise.resolve(response);
  });
  const { promise: stalled, resolve: cut } = Promise.withResolvers<void>();
  client.socket.stalled = stalled;
  client.send(head("GET / HTTP/1.1") + UPGRADE);
  for (let i = 0; i < 50; i++) await turn();
  client.clock.advance(WRITE_STALL_MS + 2_000);
  assertEquals(client.socket.isClosed, true);
  cut();
  assertEquals(await ended.promise, 1006);
  await client.served;
  assertEquals(client.clock.timers, 0);
});

/** A handler that responds on demand and records whether its request was aborted. */
function waiting() {
  const { promise, resolve } = Promise.withResolvers<Response>();
  const seen = { isGone: false };
  const handler = (request: Request) => {
    request.signal.addEventListener("abort", () => seen.isGone = true);
    return promise;
  };
  return { handler, seen, respond: () => resolve(new Response("late")) };
}

Deno.test("Http1Server aborts a request on half-close, and waits briefly for its response", async () => {
  const timely = waiting();
  const client = new MemoryClient(timely.handler);
  client.send(head("GET / HTTP/1.1"));
  await turn();
  client.clock.advance(1_000 * HEAD_TIMEOUT_MS);
  assertEquals(timely.seen.isGone, false);
  client.send(null);
  await turn();
  assertEquals(timely.seen.isGone, true);
  timely.respond();
  assert((await client.received()).endsWith("late"));
  await client.end();

  const late = waiting();
  const other = new MemoryClient(late.handler);
  other.send(head("GET / HTTP/1.1"));
  other.send(null);
  await turn();
  other.clock.advance(HALF_CLOSED_TIMEOUT_MS + 2_000);
  await other.served;
  assertEquals([other.socket.isClosed, other.clock.timers], [true, 0]);
  late.respond();
  assertEquals(await other.received(), "");
});

Deno.test("Http1Server detects a disconnect behind pipelined requests", async () => {
  for (const more of [head("GET /more HTTP/1.1"), "POST / HT"]) {
    const { seen, handler } = endless("x\n");
    const client = new MemoryClient(handler);
    client.send(head("GET / HTTP/1.1") + more);
    await turn();
    client.send(more);
    await turn();
    client.send(null);
    await turn();
    client.clock.advance(HALF_CLOSED_TIMEOUT_MS + 2_000);
    await client.served;
    await turn();
    assertEquals([seen.isCancelled, client.clock.timers], [true, 0]);
  }
});

Deno.test("Http1Server serves no more pipelined requests after a disconnect", async () => {
  const paths: string[] = [];
  const client = new MemoryClient(async (request) => {
    paths.push(new URL(request.url).pathname);
    client.socket.close();
    await turn();
    return new Response("a");
  });
  client.send(head("GET /a HTTP/1.1") + head("GET /b HTTP/1.1"));
  await client.served;
  await turn();
  assertEquals([paths, client.clock.timers], [["/a"], 0]);
});

Deno.test("Http1Server detects a disconnect while a request body is unread", async () => {
  const { seen, handler } = endless("x\n");
  const client = new MemoryClient(handler);
  client.send(head("POST / HTTP/1.1", "transfer-encoding: chunked") + "5\r\nhe");
  await turn();
  client.send(null);
  await turn();
  client.clock.advance(HALF_CLOSED_TIMEOUT_MS + 2_000);
  await client.served;
  await turn();
  assertEquals([seen.isCancelled, client.clock.timers], [true, 0]);
});

Deno.test("Http1Server times out an incomplete request head", async () => {
  const client = new MemoryClient(echo);
  await turn();
  client.clock.advance(100 * HEAD_TIMEOUT_MS);
  assertEquals(client.socket.isClosed, false);
  client.send("GET / HTTP/1.1\r\n");
  await turn();
  client.clock.advance(HEAD_TIMEOUT_MS);
  assertEquals(client.socket.isClosed, false);
  client.clock.advance(2_000);
  await client.served;
  assertEquals(client.clock.timers, 0);
});

/** A handler with an endless response, which records its pulls and cancellation. */
function endless(text: string) {
  const seen = { parts: 0, isCancelled: false };
  const handler = () =>
    new Response(
      new ReadableStream(
        {
          async pull(controller) {
            await turn();
            seen.parts++;
            controller.enqueue(new TextEncoder().encode(text));
          },
          cancel: () => void (seen.isCancelled = true),
        },
        { highWaterMark: 0 },
      ),
      { headers: { "content-type": "application/json" } },
    );
  return { seen, handler };
}

Deno.test("Http1Server applies backpressure to a response, and drops a stalled client", async () => {
  const { seen, handler } = endless(`${"x".repeat(10_000)}\n`);
  const client = new MemoryClient(handler);
  client.socket.stalled = new Promise(() => {});
  client.send(head("GET / HTTP/1.1"));
  for (let i = 0; i < 50; i++) await turn();
  assert(seen.parts < 30, `${seen.parts} parts`);
  client.clock.advance(WRITE_STALL_MS + 2_000);
  await client.served;
  await turn();
  assertEquals([seen.isCancelled, client.clock.timers], [true, 0]);
});

Deno.test("Http1Server.shutdown() lets a response finish with Connection: close, and cuts off the rest", async () => {
  const idle = new MemoryClient(echo);
  await turn();
  await idle.server.shutdown(1_000);
  assertEquals(idle.socket.isClosed, true);

  const busy = waiting();
  const client = new MemoryClient(busy.handler);
  client.send(head("GET / HTTP/1.1"));
  await turn();
  const down = client.server.shutdown(10_000);
  busy.respond();
  assertEquals(await client.received(), httpResponse("late", "connection: close"));
  client.send(null);
  await down;

  const { seen, handler } = endless("x\n");
  const streaming = new MemoryClient(handler);
  streaming.send(head("GET / HTTP/1.1"));
  await turn();
  await streaming.server.shutdown(1);
  await turn();
  assertEquals(seen.isCancelled, true);
});

Deno.test("Http1Server reports a failing handler or body once, and ignores disconnects", async () => {
  const errors: unknown[] = [];
  const failure = new Error("broken");
  const server = new Http1Server(
    async (request) => {
      if (request.url.endsWith("/handler")) throw failure;
      await request.text();
      return new Response(new ReadableStream({ pull: (controller) => controller.error(failure) }));
    },
    PLATFORM_CLOCK,
    (error) => errors.push(error),
  );
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const reportsFor = async (path: string, length: number) => {
    using client = await Deno.connect({ port: listener.addr.port });
    const head = `POST ${path} HTTP/1.1\r\nhost: h\r\ncontent-length: ${length}\r\n\r\n`;
    if (length > 0) await client.closeWrite();
    await server.take(await listener.accept(), new TextEncoder().encode(head));
    return errors.splice(0);
  };
  assertEquals(await reportsFor("/handler", 0), [failure]);
  assertEquals(await reportsFor("/body", 0), [failure]);
  assertEquals(await reportsFor("/truncated", 9), []);
});
