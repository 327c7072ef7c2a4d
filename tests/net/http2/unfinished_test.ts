/** Incomplete requests: their timeouts and memory limits. */
import { assertEquals } from "@std/assert";
import { ByteBudget } from "../../../src/base/byte_budget.ts";
import { ErrorCode } from "../../../src/net/http2/error_code.ts";
import { FrameType } from "../../../src/net/http2/frame.ts";
import type { GrpcHandler } from "../../../src/net/http2/grpc/handler.ts";
import { call, callFields, grpcClient, message, readResponse } from "./grpc/grpc_client.ts";
import { ascii, GET, POST, RawClient, resetCode } from "./raw_client.ts";

const { HEADERS, RST_STREAM, DATA } = FrameType;
const echo: GrpcHandler = { kind: "unary", handle: (request) => request };
const LATE = ["grpc-status: 14", "grpc-message: grpc: timed out receiving a message"];
const limits = { unfinishedMs: 1_000 };

Deno.test("UnaryExchange times out an incomplete request", async () => {
  // Stall within the message, or after it but before END_STREAM.
  for (const sent of [message("hello").subarray(0, 7), message("hello")]) {
    await using client = await grpcClient(echo, { limits });
    client.headers(1, callFields("/t.T/M"), false);
    client.data(1, sent, false);
    await client.settled();
    client.clock.advance(999);
    assertEquals(await client.settled(), []);
    client.clock.advance(1);
    assertEquals((await readResponse(client, 1)).trailers.slice(-2), LATE);
    assertEquals((await call(client, 3, "again")).data, message("again"));
    client.clock.advance(10_000);
  }
});

Deno.test("StreamExchange times out an incomplete message, but never an idle stream", async () => {
  const texts: string[] = [];
  await using client = await grpcClient(
    {
      kind: "stream",
      async handle(call) {
        for (let bytes = await call.receive(); bytes !== null; bytes = await call.receive()) {
          texts.push(new TextDecoder().decode(bytes));
        }
      },
    },
    { limits },
  );
  client.headers(1, callFields("/t.T/M"), false);
  for (const sent of ["one", "two"]) {
    client.clock.advance(50_000);
    const bytes = message(sent);
    client.data(1, bytes.subarray(0, 6), false);
    await client.settled();
    client.clock.advance(900);
    // The timeout restarts with each message.
    client.data(1, bytes.subarray(6), false);
    while (!texts.includes(sent)) await Promise.resolve();
  }
  assertEquals(texts, ["one", "two"]);
  client.data(1, message("three").subarray(0, 1), false);
  await client.settled();
  client.clock.advance(1_000);
  assertEquals((await readResponse(client, 1)).trailers.slice(-2), LATE);
});

Deno.test("StreamExchange times out messages that the handler does not read", async () => {
  const received: number[] = [];
  const resume: (() => void)[] = [];
  await using client = await grpcClient(
    {
      kind: "stream",
      async handle(call) {
        for (;;) {
          await new Promise<void>((resolve) => resume.push(resolve));
          received.push((await call.receive())!.length);
        }
      },
    },
    { limits },
  );
  client.headers(1, callFields("/t.T/M"), false);
  for (const length of [1, 2, 3]) client.data(1, message(new Uint8Array(length)), false);
  for (let i = 0; i < 2; i++) {
    await client.settled();
    // The timeout restarts with each message that the handler reads.
    client.clock.advance(900);
    resume.shift()!();
  }
  await client.settled();
  assertEquals(received, [1, 2]);
  client.clock.advance(1_000);
  assertEquals((await readResponse(client, 1)).trailers.slice(-2), LATE);
  resume.shift()!();
});

Deno.test("FetchExchange times out a GET request that never ends", async () => {
  await using client = await RawClient.open({ limits });
  client.headers(1, GET, false);
  client.data(1, new Uint8Array(10_000), false);
  assertEquals(await client.settled(), []);
  client.clock.advance(1_000);
  assertEquals((await client.nextOf(HEADERS)).fields, [":status: 408"]);
  client.headers(3, GET, false);
  client.data(3, new Uint8Array(), true);
  assertEquals((await client.nextOf(HEADERS)).fields[0], ":status: 200");
});

Deno.test("FetchExchange buffers a small body before calling the handler, with a timeout", async () => {
  let handlerCalls = 0;
  await using client = await RawClient.open({
    limits,
    fetch: async (request) => {
      handlerCalls++;
      return new Response(await request.text());
    },
  });
  const small = [...POST, ["content-length", "5"]] as const;
  client.headers(1, small, false);
  client.data(1, ascii("he"), false);
  await client.settled();
  assertEquals(handlerCalls, 0);
  client.data(1, ascii("llo"), true);
  assertEquals((await client.nextOf(DATA)).payload, ascii("hello"));
  client.headers(3, small, false);
  client.data(3, ascii("he"), false);
  await client.settled();
  client.clock.advance(1_000);
  assertEquals((await client.nextOf(HEADERS)).fields, [":status: 408"]);
  assertEquals(handlerCalls, 1);
  client.headers(5, [...POST, ["content-length", "65536"]], false);
  await client.settled();
  assertEquals(handlerCalls, 2);
});

Deno.test("Http2Options.unread bounds incomplete requests across all connections", async () => {
  const unread = new ByteBudget(100_000);
  const options = { unread, limits };
  await using first = await grpcClient(echo, options);
  await using second = await grpcClient(echo, options);
  const half = message(new Uint8Array(120_000)).subarray(0, 16_000);
  const begin = (client: RawClient, id: number, parts: number) => {
    client.headers(id, callFields("/t.T/M"), false);
    client.data(id, half, false);
    for (let i = 1; i < parts; i++) client.data(id, new Uint8Array(16_000), false);
  };
  begin(first, 1, 4);
  begin(second, 1, 2);
  await first.settled();
  await second.settled();
  assertEquals(unread.takenBytes, 96_000);
  begin(second, 3, 1);
  const reset = await second.nextOf(RST_STREAM);
  assertEquals([reset.id, resetCode(reset)], [3, ErrorCode.ENHANCE_YOUR_CALM]);
  assertEquals(unread.takenBytes, 96_000);
  // Complete requests are still served.
  const large = "x".repeat(10_000);
  assertEquals((await call(second, 5, large)).data, message(large));
  first.frame(RST_STREAM, 0, 1, new Uint8Array(4));
  await first.settled();
  assertEquals(unread.takenBytes, 32_000);
  second.clock.advance(1_000);
  assertEquals((await readResponse(second, 1)).trailers.slice(-2), LATE);
  assertEquals(unread.takenBytes, 0);
});

Deno.test("Http2Options.unread is released however a stream ends", async () => {
  const unread = new ByteBudget(1_000_000);
  const stream: GrpcHandler = { kind: "stream", handle: () => new Promise(() => {}) };
  for (const handler of [echo, stream]) {
    for (const part of [10, 20_000]) {
      const client = await grpcClient(handler, { unread });
      client.headers(1, callFields("/t.T/M"), false);
      client.data(1, message(new Uint8Array(15_000)).subarray(0, part), false);
      await client.settled();
      assertEquals(unread.takenBytes, Math.min(part, 15_005));
      await client[Symbol.asyncDispose]();
      assertEquals(unread.takenBytes, 0);
    }
  }
  await using client = await RawClient.open({ unread, fetch: () => new Promise(() => {}) });
  client.headers(1, POST, false);
  client.data(1, new Uint8Array(10_000), false);
  await client.settled();
  assertEquals(unread.takenBytes, 10_000);
  client.frame(RST_STREAM, 0, 1, new Uint8Array(4));
  await client.settled();
  assertEquals(unread.takenBytes, 0);
});
