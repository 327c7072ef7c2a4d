/** Messages that are encoded while being sent, to clients that read at different speeds. */
import { assertEquals, assertInstanceOf } from "@std/assert";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { RpcError } from "../../../../src/base/rpc_error.ts";
import { ErrorCode } from "../../../../src/net/http2/error_code.ts";
import { FrameType } from "../../../../src/net/http2/frame.ts";
import type {
  GrpcHandler,
  GrpcStreamCall,
  LargeMessage,
} from "../../../../src/net/http2/grpc/handler.ts";
import { type Frame, type RawClient, resetCode, uint32 } from "../raw_client.ts";
import { callFields, grpcClient, message, readResponse } from "./grpc_client.ts";
import { settle } from "../../../support/virtual_time.ts";

const PART_BYTES = 50_000;
const PARTS = 20;
const LIMITS = { streamQueueBytesMax: 100_000, responseStallMs: 1_000 };
/** The initial window of a stream and of a connection. */
const FIRST_WINDOW_BYTES = 65_535;

/** A message that counts the parts pulled from it, and optionally fails after some. */
function largeMessage(failsAfter = Infinity) {
  const pulled = { parts: 0 };
  const large: LargeMessage = {
    byteLength: PARTS * PART_BYTES,
    next() {
      if (pulled.parts === PARTS) return Promise.resolve(null);
      if (pulled.parts === failsAfter) return Promise.reject(new RpcError(14, "stopped"));
      return Promise.resolve(new Uint8Array(PART_BYTES).fill(++pulled.parts));
    },
  };
  return { pulled, large };
}

/** A unary and a streaming handler that both send the message. */
function handlers(large: LargeMessage): GrpcHandler[] {
  return [
    { kind: "unary", handle: () => Promise.resolve(large) },
    {
      kind: "stream",
      async handle(call) {
        await call.receive();
        await call.sendLarge(large);
      },
    },
  ];
}

function sendRequest(client: RawClient): void {
  client.headers(1, callFields("/t.T/M"), false);
  client.data(1, message("all"), true);
}

const whole = message(concatBytes(
  Array.from({ length: PARTS }, (_, i) => new Uint8Array(PART_BYTES).fill(i + 1)),
));

for (const kind of ["unary", "stream"] as const) {
  const handlerOf = (large: LargeMessage) => handlers(large).find((each) => each.kind === kind)!;

  Deno.test(`LargeMessage arrives intact as the response of a ${kind} call`, async () => {
    const { large } = largeMessage();
    await using client = await grpcClient(handlerOf(large), { limits: LIMITS });
    client.widen(0, 2 * whole.length);
    sendRequest(client);
    client.widen(1, 2 * whole.length);
    const response = await readResponse(client, 1);
    assertEquals(response.data, whole);
    assertEquals(response.trailers, ["grpc-status: 0"]);
  });

  Deno.test(`LargeMessage is encoded no faster than the client of a ${kind} call reads`, async () => {
    const { pulled, large } = largeMessage();
    await using client = await grpcClient(handlerOf(large), { limits: LIMITS });
    sendRequest(client);
    client.widen(0, 2 * whole.length);
    let takenBytes = await takeAll(client);
    assertEquals(takenBytes, FIRST_WINDOW_BYTES);
    while (takenBytes < whole.length) {
      const madeMax = takenBytes + LIMITS.streamQueueBytesMax + PART_BYTES;
      assertEquals(pulled.parts * PART_BYTES <= madeMax, true, `${pulled.parts} parts`);
      client.widen(1, PART_BYTES);
      takenBytes += await takeAll(client);
    }
    assertEquals(pulled.parts, PARTS);
  });

  Deno.test(`LargeMessage stops when the client cancels a ${kind} call`, async () => {
    const { pulled, large } = largeMessage();
    await using client = await grpcClient(handlerOf(large), { limits: LIMITS });
    sendRequest(client);
    await takeAll(client);
    const { parts } = pulled;
    client.frame(FrameType.RST_STREAM, 0, 1, uint32(ErrorCode.CANCEL));
    client.widen(0, whole.length);
    await takeAll(client);
    assertEquals(pulled.parts, parts);
  });

  Deno.test(`LargeMessage is aborted when the client of a ${kind} call stops reading`, async () => {
    const { pulled, large } = largeMessage();
    await using client = await grpcClient(handlerOf(large), { limits: LIMITS });
    sendRequest(client);
    client.widen(0, whole.length);
    await takeAll(client);
    // Each part that the client reads resets the timeout.
    for (let i = 0; i < 5; i++) {
      client.clock.advance(LIMITS.responseStallMs - 1);
      client.widen(1, 2 * PART_BYTES);
      await takeAll(client);
    }
    const { parts } = pulled;
    client.clock.advance(LIMITS.responseStallMs);
    assertEquals(resetCode(await client.nextOf(FrameType.RST_STREAM)), ErrorCode.INTERNAL_ERROR);
    assertEquals(pulled.parts, parts);
  });

  Deno.test(`LargeMessage is cancelled, not truncated, at the deadline of a ${kind} call`, async () => {
    await using client = await grpcClient(handlerOf(largeMessage().large), { limits: LIMITS });
    client.headers(1, [...callFields("/t.T/M"), ["grpc-timeout", "100m"]], false);
    client.data(1, message("all"), true);
    await takeAll(client);
    client.clock.advance(100);
    client.widen(0, whole.length);
    client.widen(1, whole.length);
    assertEquals(resetCode(await client.nextOf(FrameType.RST_STREAM)), ErrorCode.CANCEL);
  });

  Deno.test(`LargeMessage resets a ${kind} call if it fails midway`, async () => {
    const { large } = largeMessage(3);
    await using client = await grpcClient(handlerOf(large), { limits: LIMITS });
    client.widen(0, whole.length);
    sendRequest(client);
    client.widen(1, whole.length);
    assertEquals(resetCode(await client.nextOf(FrameType.RST_STREAM)), ErrorCode.INTERNAL_ERROR);
    assertEquals(client.events, []);
  });
}

Deno.test("GrpcStreamCall.sendLarge() rejects when the call is cancelled", async () => {
  const { large } = largeMessage();
  const ended = Promise.withResolvers<unknown>();
  await using client = await grpcClient(
    {
      kind: "stream",
      handle: (call) => call.sendLarge(large).then(() => ended.resolve("sent"), ended.resolve),
    },
    { limits: LIMITS },
  );
  sendRequest(client);
  await takeAll(client);
  client.frame(FrameType.RST_STREAM, 0, 1, uint32(ErrorCode.CANCEL));
  assertInstanceOf(await ended.promise, RpcError);
});

Deno.test("Sender sends a small message ahead of other streams' queued data", async () => {
  const calls: GrpcStreamCall[] = [];
  await using client = await grpcClient(
    {
      kind: "stream",
      async handle(call) {
        calls.push(call);
        if (calls.length <= 10) await call.sendLarge(largeMessage().large);
        else await call.receive();
      },
    },
    { limits: LIMITS },
  );
  client.widen(0, 20 * whole.length);
  const socket = Promise.withResolvers<void>();
  client.pipe.stalled = socket.promise;
  for (let id = 1; id <= 21; id += 2) client.headers(id, callFields("/t.T/M"), false);
  while (calls.length < 11) await Promise.resolve();
  await settle();
  calls[10].send(new Uint8Array(10));
  client.pipe.stalled = null;
  socket.resolve();
  let bytesBefore = 0;
  for (;;) {
    const { id, payload } = await client.nextOf(FrameType.DATA);
    if (id === 21) break;
    bytesBefore += payload.length;
  }
  assertEquals(bytesBefore < 20_000, true, `${bytesBefore} bytes went before it`);
});

/**
 * Reads until the server has nothing more to send.
 * @returns the number of DATA bytes
 */
async function takeAll(client: RawClient): Promise<number> {
  let byteCount = 0;
  let frames: Frame[];
  do {
    frames = await client.settled();
    for (const { type, payload } of frames) {
      if (type === FrameType.DATA) byteCount += payload.length;
    }
  } while (frames.length > 0);
  return byteCount;
}
