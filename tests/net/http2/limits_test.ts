import { assert, assertEquals } from "@std/assert";
import { ErrorCode } from "../../../src/net/http2/error_code.ts";
import { Flag, FrameType } from "../../../src/net/http2/frame.ts";
import { OPEN_REQUEST_BYTES, OpenRequests } from "../../../src/net/http2/open_requests.ts";
import { SettingId } from "../../../src/net/http2/settings.ts";
import { ResponseBudget } from "../../../src/net/http2/response_budget.ts";
import {
  ascii,
  frameBytes,
  GET,
  goaway,
  POST,
  RawClient,
  resetCode,
  setting,
  uint32,
} from "./raw_client.ts";
import { settle } from "../../support/virtual_time.ts";

const { DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PING, GOAWAY, CONTINUATION } = FrameType;
const CALM = ErrorCode.ENHANCE_YOUR_CALM;

/** A handler that never responds. */
const never = () => new Promise<Response>(() => {});

const FLOODS: [string, string, (client: RawClient, i: number) => void][] = [
  ["settings", "too many SETTINGS", (c) => c.frame(SETTINGS, 0, 0)],
  ["acknowledgements", "too many PING", (c) => c.frame(PING, Flag.ACK, 0, new Uint8Array(8))],
  ["priorities", "too many PRIORITY", (c) => c.frame(PRIORITY, 0, 1, new Uint8Array(5))],
  ["unknown frames", "too many unknown frames", (c) => c.frame(0x77, 0, 0)],
  ["small windows", "too many tiny WINDOW_UPDATE", (c) => c.widen(0, 1)],
  ["rapid resets", "too many RST_STREAM", (c, i) => {
    c.headers(2 * i + 1, GET, true);
    c.frame(RST_STREAM, 0, 2 * i + 1, uint32(ErrorCode.CANCEL));
  }],
  ["empty data", "too many empty DATA", (c, i) => {
    if (i === 0) c.headers(1, POST, false);
    c.data(1, new Uint8Array(), false);
  }],
  [
    "malformed requests",
    "too many malformed requests",
    (c, i) => c.headers(2 * i + 1, GET.slice(1), true),
  ],
  ["data on closed streams", "too many frames on closed streams", (c, i) => {
    if (i === 0) {
      c.headers(1, POST, false);
      c.widen(1, 0);
    }
    c.data(1, new Uint8Array(1), false);
  }],
];

for (const [name, reason, send] of FLOODS) {
  Deno.test(`FloodGuard ends a connection that sends only ${name}`, async () => {
    await using client = await RawClient.open({
      limits: { floodBurst: 10, floodPerSecond: 5 },
      fetch: never,
    });
    for (let i = 0; i < 12; i++) send(client, i);
    const { code, reason: actualReason } = goaway(await client.nextOf(GOAWAY));
    assertEquals([code, actualReason], [CALM, reason]);
  });
}

Deno.test("FloodGuard refills its allowance over time", async () => {
  await using client = await RawClient.open({ limits: { floodBurst: 10, floodPerSecond: 5 } });
  // The preface's SETTINGS was the first.
  for (let i = 0; i < 9; i++) client.frame(SETTINGS, 0, 0);
  await client.nextOf(SETTINGS);
  for (let round = 0; round < 5; round++) {
    client.clock.sleep(1_000);
    for (let i = 0; i < 5; i++) client.frame(SETTINGS, 0, 0);
    for (let i = 0; i < 5; i++) await client.nextOf(SETTINGS);
  }
  assertEquals(client.events, []);
});

/**
 * Frames that real clients send for each response. Without responses they would count as a flood.
 */
const PER_RESPONSE_FRAMES: [string, (client: RawClient, id: number) => void][] = [
  ["two small window updates, like gRPC's C core", (c, id) => {
    c.widen(0, 2);
    c.widen(id, 2);
  }],
  ["a ping, like grpc-go", (c) => c.frame(PING, 0, 0, new Uint8Array(8))],
  ["a reset, like a client that cancels", (c, id) => {
    c.frame(RST_STREAM, 0, id, uint32(ErrorCode.CANCEL));
  }],
  ["a priority and an unknown frame, like browsers", (c, id) => {
    c.frame(PRIORITY, 0, id, new Uint8Array(5));
    c.frame(0x10, 0, 0);
  }],
];

for (const [name, send] of PER_RESPONSE_FRAMES) {
  Deno.test(`FloodGuard lets a client send ${name}, for each response`, async () => {
    await using client = await RawClient.open({ limits: { floodBurst: 10, floodPerSecond: 0 } });
    for (let id = 1; id < 200; id += 2) {
      client.headers(id, GET, true);
      await client.nextOf(HEADERS);
      send(client, id);
    }
    assertEquals(client.events, []);
  });
}

Deno.test("FloodGuard lets a client cancel slow requests", async () => {
  let onRequest = () => {};
  await using client = await RawClient.open({
    limits: { floodBurst: 10, floodPerSecond: 0, floodResetMs: 100 },
    fetch: () => {
      onRequest();
      return never();
    },
  });
  for (let id = 1; id < 100; id += 2) {
    client.headers(id, GET, true);
    await new Promise<void>((resolve) => onRequest = resolve);
    client.clock.sleep(100);
    client.frame(RST_STREAM, 0, id, uint32(ErrorCode.CANCEL));
  }
  await client.settled();
  assertEquals(client.events, []);
});

Deno.test("FloodGuard gives no credit for tiny DATA frames caused by a tiny window", async () => {
  await using client = await RawClient.open({
    limits: { floodBurst: 10, floodPerSecond: 0 },
    fetch: () => new Response("x".repeat(1_000)),
  });
  client.frame(SETTINGS, 0, 0, setting(SettingId.INITIAL_WINDOW_SIZE, 0));
  client.headers(1, GET, true);
  await client.nextOf(HEADERS);
  for (let i = 0; i < 20; i++) client.widen(1, 1);
  assertEquals(goaway(await client.nextOf(GOAWAY)).reason, "too many tiny WINDOW_UPDATE");
});

Deno.test("FloodGuard does not count streams refused for lack of capacity", async () => {
  await using client = await RawClient.open({
    limits: { floodBurst: 10, floodPerSecond: 0, streamsMax: 1 },
    fetch: never,
  });
  client.headers(1, GET, true);
  for (let id = 3; id < 100; id += 2) {
    client.headers(id, GET, true);
    assertEquals(resetCode(await client.nextOf(RST_STREAM)), ErrorCode.REFUSED_STREAM);
  }
});

Deno.test("FloodGuard weights SETTINGS by the number of streams whose windows change", async () => {
  await using client = await RawClient.open({
    limits: { floodBurst: 8, floodPerSecond: 0, streamsMax: 5_000 },
    fetch: never,
  });
  for (let i = 0; i < 2_000; i++) client.headers(2 * i + 1, GET, true);
  await client.settled();
  for (let i = 0; i < 5; i++) client.frame(SETTINGS, 0, 0, setting(4, i));
  assertEquals(goaway(await client.nextOf(GOAWAY)).reason, "too many SETTINGS");
});

Deno.test("Http2Limits bounds a header block in bytes and in frames", async () => {
  for (const [count, size] of [[5, 10], [3, 600]]) {
    await using client = await RawClient.open({
      limits: { headerBlockBytesMax: 1_000, continuationsMax: 4 },
    });
    client.frame(HEADERS, 0, 1, new Uint8Array(10));
    for (let i = 0; i < count; i++) client.frame(CONTINUATION, 0, 1, new Uint8Array(size));
    assertEquals(goaway(await client.nextOf(GOAWAY)).code, CALM);
  }
});

Deno.test("Http2Limits.headerListBytesMax is enforced with status 431", async () => {
  await using client = await RawClient.open({ limits: { headerListBytesMax: 400 } });
  const long = "x".repeat(100);
  client.headers(1, [...GET, ["x-a", long], ["x-b", long]], true);
  assertEquals((await client.nextOf(HEADERS)).fields, [":status: 431"]);
  client.headers(3, [...GET, ["x-a", long]], true);
  assertEquals((await client.nextOf(HEADERS)).fields[0], ":status: 200");
});

Deno.test("Http2Limits.streamsMax refuses one stream more than announced", async () => {
  await using client = await RawClient.open({ limits: { streamsMax: 3 }, fetch: never });
  for (const id of [1, 3, 5, 7]) client.headers(id, GET, true);
  const reset = await client.nextOf(RST_STREAM);
  assertEquals([reset.id, resetCode(reset)], [7, ErrorCode.REFUSED_STREAM]);
});

Deno.test("Http2Limits.queueBytesMax refuses requests while responses wait for windows", async () => {
  await using client = await RawClient.open({
    limits: { queueBytesMax: 150, streamQueueBytesMax: 100 },
    fetch: () => new Response("x".repeat(100)),
  });
  client.frame(SETTINGS, 0, 0, setting(SettingId.INITIAL_WINDOW_SIZE, 0));
  client.headers(1, GET, true);
  client.headers(3, GET, true);
  await client.nextOf(HEADERS);
  await client.nextOf(HEADERS);
  await client.settled();
  client.headers(5, GET, true);
  assertEquals(resetCode(await client.nextOf(RST_STREAM)), ErrorCode.REFUSED_STREAM);
  client.widen(1, 1_000);
  await client.nextOf(DATA);
  client.headers(7, GET, true);
  assertEquals((await client.nextOf(HEADERS)).id, 7);
});

Deno.test("ResponseBudget ends the connection that has been stalled longest when it is exceeded", async () => {
  const waiting = new ResponseBudget(7_000_000);
  const options = { waiting, fetch: () => new Response(new Uint8Array(3_000_000)) };
  await using blameless = await RawClient.open({ waiting, fetch: () => new Response("small") });
  await using idle = await RawClient.open(options);
  await using reader = await RawClient.open(options);
  const call = async (client: RawClient, id: number) => {
    client.headers(id, GET, true);
    await client.nextOf(HEADERS);
    return await client.settled();
  };
  blameless.frame(SETTINGS, 0, 0, setting(SettingId.INITIAL_WINDOW_SIZE, 0));
  await call(blameless, 1);
  await call(reader, 1);
  await call(idle, 1);
  reader.widen(0, 100_000);
  reader.widen(1, 100_000);
  await reader.nextOf(DATA);
  await call(reader, 3);
  assertEquals(goaway(await idle.nextOf(GOAWAY)).code, CALM);
  assert(waiting.bytes > 5_000_000 && waiting.bytes < 7_000_000);
  for (const client of [blameless, reader]) {
    await client.settled();
    assertEquals(client.events, []);
  }
});

Deno.test("OpenRequests ends the connection with the most open requests when it is exceeded", async () => {
  const open = new OpenRequests(11 * OPEN_REQUEST_BYTES);
  const options = { open, fetch: never };
  await using one = await RawClient.open(options);
  await using other = await RawClient.open(options);
  for (const id of [1, 3, 5, 7]) one.headers(id, GET, true);
  await one.settled();
  for (const id of [1, 3, 5]) other.headers(id, GET, true);
  await other.settled();
  // Large headers count too, until their request ends.
  const large = [...GET, ["x-large", "x".repeat(2 * OPEN_REQUEST_BYTES)]] as const;
  for (const id of [7, 9]) {
    other.headers(id, large, true);
    if (id === 7) other.frame(RST_STREAM, 0, id, uint32(ErrorCode.CANCEL));
    await other.settled();
  }
  assertEquals([one.events, other.events], [[], []]);
  other.headers(11, GET, true);
  const { code, reason } = goaway(await other.nextOf(GOAWAY));
  assertEquals([code, reason], [CALM, "open requests exceed the server's limit of 90112 bytes"]);
  await one.settled();
  assertEquals(one.events, []);
  assert(open.bytes > 4 * OPEN_REQUEST_BYTES && open.bytes < 5 * OPEN_REQUEST_BYTES);
});

Deno.test("Http2Limits.outputBytesMax stops reading from a client that does not read", async () => {
  await using client = await RawClient.open({ limits: { outputBytesMax: 1_000 } });
  const { promise, resolve } = Promise.withResolvers<void>();
  client.pipe.stalled = promise;
  const ping = frameBytes(PING, 0, 0, new Uint8Array(8));
  // Interleaved responses keep the pings from counting as strikes.
  for (let i = 0; i < 200; i++) {
    client.headers(2 * i + 1, GET, true);
    client.send(ping);
  }
  await settle();
  const { unread } = client.pipe;
  assert(unread > 100, `${unread} chunks are unread`);
  client.pipe.stalled = null;
  resolve();
  for (let i = 0; i < 200; i++) await client.nextOf(PING);
});

Deno.test("Http2Limits.writeStallMs disconnects a client that reads nothing", async () => {
  const client = await RawClient.open({ limits: { writeStallMs: 1_000 } });
  const { promise, resolve } = Promise.withResolvers<void>();
  client.pipe.stalled = promise;
  client.headers(1, GET, true);
  client.headers(3, GET, true);
  await settle();
  client.clock.advance(1_000);
  await client.served.closed;
  assertEquals(client.clock.timers, 0);
  assert(client.events.some((event) => "message" in event && event.message.includes("not read")));
  resolve();
});

Deno.test("Http2Limits.handshakeMs disconnects a client that never completes its preface", async () => {
  for (const start of ["", "PRI * HT", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"]) {
    const client = new RawClient({ limits: { handshakeMs: 1_000 } });
    client.send(ascii(start));
    await client.nextOf(SETTINGS);
    client.clock.advance(1_000);
    assertEquals(goaway(await client.nextOf(GOAWAY)).code, ErrorCode.SETTINGS_TIMEOUT);
    client.clock.advance(1_000);
    await client.served.closed;
    assertEquals(client.clock.timers, 0);
  }
});

Deno.test("Http2Limits.connectionWindowBytes bounds the connection window", async () => {
  await using client = await RawClient.open({ limits: { connectionWindowBytes: 70_000 } });
  let sent = 0;
  let given = 0;
  client.headers(1, POST, false);
  for (let id = 1; id < 11; id += 2) {
    if (id > 1) client.headers(id, POST, false);
    client.data(id, new Uint8Array(16_000), false);
    sent += 16_000;
    for (const frame of await client.settled()) {
      if (frame.type === FrameType.WINDOW_UPDATE && frame.id === 0) {
        given += new DataView(frame.payload.buffer).getUint32(0);
      }
    }
  }
  assert(given <= sent && sent - given < 35_000, `${given} of ${sent}`);
});

Deno.test("Stream is reset when the client exceeds its window", async () => {
  await using client = await RawClient.open({ fetch: never });
  client.headers(1, POST, false);
  for (let i = 0; i < 5; i++) client.data(1, new Uint8Array(16_000), false);
  const reset = await client.nextOf(RST_STREAM);
  assertEquals(resetCode(reset), ErrorCode.FLOW_CONTROL_ERROR);
});
