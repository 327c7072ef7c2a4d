import { assertEquals } from "@std/assert";
import { Flag, FrameType } from "../../../src/net/http2/frame.ts";
import { GET, RawClient } from "./raw_client.ts";

const PROBE = new Uint8Array([2, 4, 16, 16, 9, 14, 7, 7]);
const ANY_PINGS = { pingMinTimeMs: 0, permitPingWithoutStream: true };

/** The payloads of the acknowledgements that the server has sent since the last call. */
async function acknowledged(client: RawClient): Promise<Uint8Array[]> {
  client.frame(FrameType.PING, 0, 0, new Uint8Array(8));
  const payloads: Uint8Array[] = [];
  for (;;) {
    const { payload } = await client.nextOf(FrameType.PING);
    if (payload.every((byte) => byte === 0)) return payloads;
    payloads.push(payload);
  }
}

/** Shows that the link is fast, sends the first ten probes, and checks that none is held. */
async function sendFirstProbes(client: RawClient): Promise<void> {
  client.frame(FrameType.SETTINGS, Flag.ACK, 0);
  for (let i = 0; i < 10; i++) {
    client.frame(FrameType.PING, 0, 0, PROBE);
    assertEquals(await acknowledged(client), [PROBE]);
  }
}

Deno.test("BandwidthProbes holds none of the ten probes that grpc-go averages", async () => {
  await using client = await RawClient.open({ limits: ANY_PINGS });
  await sendFirstProbes(client);
  client.frame(FrameType.PING, 0, 0, PROBE);
  assertEquals(await acknowledged(client), []);
});

Deno.test("BandwidthProbes acknowledges a probe after 1 s, and other pings at once", async () => {
  await using client = await RawClient.open({ limits: ANY_PINGS });
  await sendFirstProbes(client);
  for (let round = 0; round < 2; round++) {
    client.frame(FrameType.PING, 0, 0, PROBE);
    assertEquals(await acknowledged(client), []);
    client.clock.advance(999);
    assertEquals(await acknowledged(client), []);
    client.clock.advance(1);
    assertEquals(await acknowledged(client), [PROBE]);
  }
});

Deno.test("BandwidthProbes acknowledges every probe exactly once", async () => {
  await using client = await RawClient.open({ limits: ANY_PINGS });
  await sendFirstProbes(client);
  for (let i = 0; i < 3; i++) client.frame(FrameType.PING, 0, 0, PROBE);
  assertEquals(await acknowledged(client), [PROBE, PROBE]);
  client.clock.advance(1_000);
  assertEquals(await acknowledged(client), [PROBE]);
});

Deno.test("BandwidthProbes does not hold a probe while a response waits for the window", async () => {
  const fetch = () => new Response(new Uint8Array(1_000_000));
  await using client = await RawClient.open({ fetch, limits: ANY_PINGS });
  await sendFirstProbes(client);
  client.headers(1, GET, true);
  await client.nextOf(FrameType.DATA);
  client.frame(FrameType.PING, 0, 0, PROBE);
  const { flags, payload } = await client.nextOf(FrameType.PING);
  assertEquals([flags, payload], [Flag.ACK, PROBE]);
});

/**
 * Sends a probe after a pause, and returns how long its acknowledgement is held, in steps of 100
 * ms.
 */
async function heldMs(client: RawClient, pauseMs: number): Promise<number> {
  client.clock.advance(pauseMs);
  client.frame(FrameType.PING, 0, 0, PROBE);
  let ms = 0;
  for (; (await acknowledged(client)).length === 0; ms += 100) client.clock.advance(100);
  return ms;
}

Deno.test("BandwidthProbes holds probes for 100 ms until one shows a fast link", async () => {
  await using client = await RawClient.open({ limits: ANY_PINGS });
  for (let i = 0; i < 30; i++) assertEquals(await heldMs(client, 100), 100);
  assertEquals(await heldMs(client, 99), 1_000);
});

Deno.test("BandwidthProbes holds rare probes for 1 s after a prompt settings exchange", async () => {
  for (const [roundTripMs, expectedMs] of [[99, 1_000], [100, 100]]) {
    await using client = await RawClient.open({ limits: ANY_PINGS });
    client.clock.advance(roundTripMs);
    client.frame(FrameType.SETTINGS, Flag.ACK, 0);
    await acknowledged(client);
    for (let i = 0; i < 10; i++) await heldMs(client, 500);
    assertEquals(await heldMs(client, 500), expectedMs);
  }
});
