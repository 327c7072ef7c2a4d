import { assertEquals, assertRejects } from "@std/assert";
import { GrpcCode, RpcError } from "../../../../src/base/rpc_error.ts";
import {
  HttpPort,
  type HttpPortOptions,
  type PortHandlers,
} from "../../../../src/server/serve/ports/http_port.ts";
import { ConnectionLimit } from "../../../../src/net/sockets/connection_limit.ts";
import { acceptWebSocket } from "../../../../src/net/websocket/upgrade.ts";
import { CommandError } from "../../../../src/base/command_error.ts";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { freePorts } from "../../../support/free_ports.ts";
import { turn } from "../../../support/until.ts";

const HANDLERS: PortHandlers = {
  grpc: (path) =>
    path === "/t.T/Echo"
      ? { kind: "unary", handle: (request) => request }
      : { kind: "unary", handle: () => Promise.reject(new RpcError(GrpcCode.NOT_FOUND, "gone")) },
  fetch: async (request) => {
    if (request.headers.get("upgrade") === "websocket") {
      const { channel, response } = acceptWebSocket(request);
      channel.start({
        onOpen: () => {},
        onMessage: (bytes) => channel.send(Uint8Array.of(...bytes, 9)),
        onClose: () => {},
      });
      return response;
    }
    const { pathname } = new URL(request.url);
    return new Response(`${request.method} ${pathname} ${await request.text()}`);
  },
};

const OPTIONS: HttpPortOptions = {
  clock: PLATFORM_CLOCK,
  http2: { streamsMax: 100, drainMs: 300 },
  onFailure: () => {},
  protocols: ["h2", "http/1.1"],
  connections: new ConnectionLimit({ clock: PLATFORM_CLOCK, onFull: () => {} }),
  tls: null,
  onTlsEvent: { onRejected: () => {}, onReload: () => {} },
  onEvent: () => {},
};

async function bind(protocols = OPTIONS.protocols) {
  const [number] = freePorts(1);
  const url = `http://127.0.0.1:${number}`;
  const options = { ...OPTIONS, protocols };
  return { url, number, port: await HttpPort.bind("listen-client-urls", [url], options) };
}

/** An HTTP/2 client with prior knowledge (no upgrade). */
function http2Client(): Deno.HttpClient {
  return Deno.createHttpClient({ http1: false, http2: true });
}

/** One message with its gRPC length prefix. */
const MESSAGE = new Uint8Array([0, 0, 0, 0, 2, 8, 7]);

function grpcRequest(): RequestInit {
  return { method: "POST", headers: { "content-type": "application/grpc" }, body: MESSAGE };
}

Deno.test("HttpPort serves HTTP/1.1, HTTP/2, gRPC and WebSockets on one port", async () => {
  const { url, port } = await bind();
  await using _ = port;
  port.serve(HANDLERS);
  port.open();
  const first = await fetch(`${url}/a`, { method: "POST", body: "one" });
  assertEquals(await first.text(), "POST /a one");
  using client = http2Client();
  const second = await fetch(`${url}/b`, { client, method: "POST", body: "two" });
  assertEquals(await second.text(), "POST /b two");
  const echo = await fetch(`${url}/t.T/Echo`, { client, ...grpcRequest() });
  assertEquals(await echo.bytes(), MESSAGE);
  const refused = await fetch(`${url}/t.T/Other`, { client, ...grpcRequest() });
  await refused.body?.cancel();
  assertEquals(refused.headers.get("grpc-status"), String(GrpcCode.NOT_FOUND));

  const socket = new WebSocket(url.replace("http", "ws"));
  socket.binaryType = "arraybuffer";
  const received = new Promise<ArrayBuffer>((resolve) =>
    socket.onmessage = ({ data }) => resolve(data)
  );
  socket.onopen = () => socket.send(Uint8Array.of(7, 8));
  assertEquals([...new Uint8Array(await received)], [7, 8, 9]);
  const closed = new Promise((resolve) => socket.onclose = resolve);
  socket.close();
  await closed;
});

Deno.test("HttpPort reports live but not ready until it has handlers", async () => {
  const { url, port } = await bind();
  await using _ = port;
  const results = ["/v3/kv/put", "/health", "/readyz", "/livez"].map(async (path) => {
    const response = await fetch(url + path);
    return [response.status, await response.text()];
  });
  assertEquals(await Promise.all(results), [
    [503, "starting\n"],
    [503, '{"health":"false","reason":"STARTING"}'],
    [503, "starting\n"],
    [200, "ok\n"],
  ]);
  const socket = new WebSocket(`${url.replace("http", "ws")}/kvorum/v1`);
  const { code, reason } = await new Promise<CloseEvent>((resolve) => socket.onclose = resolve);
  assertEquals([code, reason], [4503, "the server is starting"]);
});

Deno.test("HttpPort delays the HTTP/2 preface until open()", async () => {
  const { url, number, port } = await bind();
  await using _ = port;
  port.serve(HANDLERS);
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: number });
  await socket.write(new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"));
  let hasPreface = false;
  const preface = socket.read(new Uint8Array(9)).then(() => hasPreface = true);
  assertEquals(await (await fetch(`${url}/a`)).text(), "GET /a ");
  assertEquals(hasPreface, false);
  port.open();
  await preface;
  using client = http2Client();
  const echo = await fetch(`${url}/t.T/Echo`, { client, ...grpcRequest() });
  assertEquals(await echo.bytes(), MESSAGE);
});

Deno.test("HttpPort closes an HTTP/2 connection that waits too long for open()", async () => {
  const due: (() => void)[] = [];
  // The test fires the timers by hand.
  const clock = {
    ...PLATFORM_CLOCK,
    after: (_: number, fn: () => void) => (due.push(fn), { stop: () => {} }),
  };
  const [number] = freePorts(1);
  const url = `http://127.0.0.1:${number}`;
  const port = await HttpPort.bind("listen-client-urls", [url], { ...OPTIONS, clock });
  port.serve(HANDLERS);
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: number });
  await socket.write(new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"));
  // One timer waits for the first bytes, and one for open().
  while (due.length < 2) await fetch(`${url}/a`).then((response) => response.text());
  while (due.length > 0) due.shift()?.();
  assertEquals(await socket.read(new Uint8Array(1)).catch(() => null), null);
  await port[Symbol.asyncDispose]();
});

Deno.test("HttpPort detects the protocol when the first bytes arrive one at a time", async () => {
  const { number, port } = await bind();
  await using _ = port;
  port.serve(HANDLERS);
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: number });
  socket.setNoDelay(true);
  const request = "PROPFIND /slow HTTP/1.1\r\nhost: kvorum\r\nconnection: close\r\n\r\n";
  for (const char of request) {
    await socket.write(new TextEncoder().encode(char));
    await turn();
  }
  const response = await new Response(socket.readable).text();
  assertEquals(response.slice(-15), "PROPFIND /slow ");
});

Deno.test("a gRPC-only HttpPort closes HTTP/1.1 connections", async () => {
  const { url, port } = await bind(["h2"]);
  await using _ = port;
  port.serve(HANDLERS);
  port.open();
  await assertRejects(() => fetch(url), TypeError);
  using client = http2Client();
  const echo = await fetch(`${url}/t.T/Echo`, { client, ...grpcRequest() });
  assertEquals(await echo.bytes(), MESSAGE);
});

Deno.test("HttpPort ends streams and idle connections when it closes", async () => {
  const { url, number, port } = await bind();
  const endless = () => new Response(new ReadableStream({ pull: () => new Promise(() => {}) }));
  port.serve({ ...HANDLERS, fetch: () => Promise.resolve(endless()) });
  port.open();
  using silent = await Deno.connect({ hostname: "127.0.0.1", port: number });
  using client = http2Client();
  const streams = [await fetch(url), await fetch(url, { client })];
  await port[Symbol.asyncDispose]();
  for (const { body } of streams) await body?.cancel().catch(() => "cut off");
  assertEquals(await silent.read(new Uint8Array(1)), null);
  await assertRejects(() => Deno.connect({ hostname: "127.0.0.1", port: number }));
});

Deno.test("HttpPort delivers the last chunk of a stream while it closes", async () => {
  const { url, port } = await bind();
  const { promise: stopping, resolve: stop } = Promise.withResolvers<void>();
  const body = () =>
    new ReadableStream<Uint8Array>({
      async start(controller) {
        controller.enqueue(new TextEncoder().encode("first "));
        await stopping;
        controller.enqueue(new TextEncoder().encode("last"));
        controller.close();
      },
    });
  port.serve({ ...HANDLERS, fetch: () => Promise.resolve(new Response(body())) });
  port.open();
  using client = http2Client();
  const streams = [await fetch(url), await fetch(url, { client })];
  stop();
  const [, ...texts] = await Promise.all([
    port[Symbol.asyncDispose](),
    ...streams.map((response) => response.text()),
  ]);
  assertEquals(texts, ["first last", "first last"]);
});

Deno.test("HttpPort.bind() names the port in use and leaves nothing bound", async () => {
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const [free] = freePorts(1);
  const urls = [`http://127.0.0.1:${free}`, `http://127.0.0.1:${taken.addr.port}`];
  await assertRejects(
    () => HttpPort.bind("listen-client-urls", urls, OPTIONS),
    CommandError,
    `:${taken.addr.port} (--listen-client-urls): address already in use`,
  );
  using again = Deno.listen({ hostname: "127.0.0.1", port: free });
  assertEquals(again.addr.port, free);
});

Deno.test("HttpPort binds 127.0.0.1 for localhost", async () => {
  const [port] = freePorts(1);
  await using _ = await HttpPort.bind("listen-client-urls", [`http://localhost:${port}`], OPTIONS);
  (await Deno.connect({ hostname: "127.0.0.1", port })).close();
});
