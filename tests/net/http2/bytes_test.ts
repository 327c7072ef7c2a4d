import { assertEquals } from "@std/assert";
import type { BytesHandler } from "../../../src/net/http2/bytes_exchange.ts";
import { Flag, FrameType } from "../../../src/net/http2/frame.ts";
import { HeaderField } from "../../../src/net/http2/hpack/header_field.ts";
import { ascii, POST, RawClient, type ServerOptions, uint32 } from "./raw_client.ts";

const { DATA, HEADERS, RST_STREAM, WINDOW_UPDATE } = FrameType;
const OK = [new HeaderField(":status", "200"), new HeaderField("x-a", "1")];
const echo: BytesHandler = (body) => Promise.resolve({ fields: OK, body });

const open = (handler: BytesHandler, options: ServerOptions = {}) =>
  RawClient.open({ ...options, bytes: () => handler });

/** The headers of a POST with this Content-Length. */
const post = (contentBytes: number) => [...POST, ["content-length", String(contentBytes)]] as const;

/** Reads a whole response: its headers and body. */
async function readResponse(client: RawClient): Promise<[string[], Uint8Array]> {
  const head = await client.nextOf(HEADERS);
  const body: number[] = [];
  let { flags } = head;
  while ((flags & Flag.END_STREAM) === 0) {
    const data = await client.nextOf(DATA);
    body.push(...data.payload);
    flags = data.flags;
  }
  return [head.fields, new Uint8Array(body)];
}

Deno.test("BytesExchange delivers the whole body, however it is split", async () => {
  await using client = await open(echo);
  const fields = [":status: 200", "x-a: 1"];
  client.headers(1, post(5), false);
  client.data(1, ascii("hello"), true);
  assertEquals(await readResponse(client), [fields, ascii("hello")]);
  client.headers(3, post(5), false);
  client.data(3, ascii("he"), false);
  client.data(3, ascii("l"), false);
  client.data(3, ascii("lo"), false);
  client.data(3, new Uint8Array(), true);
  assertEquals(await readResponse(client), [fields, ascii("hello")]);
  client.headers(5, post(0), true);
  assertEquals(await readResponse(client), [fields, new Uint8Array()]);
});

Deno.test("BytesExchange grants a body the window that it needs", async () => {
  await using client = await open(({ length }) => echo(uint32(length), null!));
  client.headers(1, post(200_000), false);
  const update = await client.nextOf(WINDOW_UPDATE);
  assertEquals(
    [update.id, 65_535 + new DataView(update.payload.buffer).getUint32(0) >= 200_000],
    [1, true],
  );
  for (let i = 0; i < 20; i++) client.data(1, new Uint8Array(10_000), i === 19);
  assertEquals((await readResponse(client))[1], uint32(200_000));
});

Deno.test("BytesExchange falls back to fetch for a body of unknown or excessive length", async () => {
  const limits = { messageBytesMax: 100 };
  await using client = await open(echo, { limits, fetch: () => new Response("fetched") });
  client.headers(1, POST, false);
  client.data(1, ascii("hello"), true);
  assertEquals((await readResponse(client))[1], ascii("fetched"));
  client.headers(3, post(101), false);
  client.data(3, new Uint8Array(101), true);
  assertEquals((await readResponse(client))[1], ascii("fetched"));
});

Deno.test("BytesExchange returns 500 for a failing handler, and 408 for a stalled body", async () => {
  const failure = new Error("broken");
  await using client = await open(() => Promise.reject(failure), {
    limits: { unfinishedMs: 1_000 },
  });
  client.headers(1, post(1), false);
  client.data(1, ascii("x"), true);
  assertEquals((await readResponse(client))[0], [":status: 500"]);
  assertEquals(client.events, [{ kind: "handler_error", path: "/", error: failure }]);
  client.headers(3, post(2), false);
  client.data(3, ascii("x"), false);
  await client.settled();
  client.clock.advance(1_000);
  assertEquals((await readResponse(client))[0], [":status: 408"]);
});

Deno.test("BytesExchange never delivers a body that arrives after its 408", async () => {
  const seen: number[] = [];
  const count: BytesHandler = (body, head) => {
    seen.push(body.length);
    return echo(body, head);
  };
  await using client = await open(count, { limits: { unfinishedMs: 1_000, streamsMax: 1 } });
  client.headers(1, post(2), false);
  client.data(1, ascii("x"), false);
  await client.settled();
  client.clock.advance(1_000);
  assertEquals((await readResponse(client))[0], [":status: 408"]);
  client.data(1, ascii("x"), true);
  client.headers(3, post(3), false);
  client.data(3, ascii("xyz"), true);
  assertEquals((await readResponse(client))[1], ascii("xyz"));
  assertEquals(seen, [3]);
});

Deno.test("BytesExchange frees the stream slot after a reset, before or after the body is complete", async () => {
  const response = Promise.withResolvers<{ fields: typeof OK; body: Uint8Array }>();
  await using client = await open(() => response.promise, { limits: { streamsMax: 1 } });
  client.headers(1, post(1), false);
  client.frame(RST_STREAM, 0, 1, uint32(8));
  client.headers(3, post(1), false);
  client.data(3, ascii("x"), true);
  client.frame(RST_STREAM, 0, 3, uint32(8));
  // Stream 3's handler is still running and holds the slot.
  client.headers(5, post(1), false);
  assertEquals((await client.nextOf(RST_STREAM)).payload, uint32(7));
  response.resolve({ fields: OK, body: ascii("late") });
  await client.settled();
  client.headers(7, post(1), false);
  client.data(7, ascii("x"), true);
  assertEquals((await readResponse(client))[1], ascii("late"));
});
