import { assert, assertEquals } from "@std/assert";
import { FLIGHT_BYTES_MAX, WINDOW_BYTES } from "../../../src/api/websocket/window_size.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { create, encode } from "../../../src/proto/codec.ts";
import { FEED, FeedOpenRequest, FeedRequest } from "../../../src/proto/feed.ts";
import { WATCH, WatchCreateRequest } from "../../../src/proto/watch.ts";
import { take } from "../../client/transport_suite.ts";
import { turn, until } from "../../support/until.ts";
import { setUp } from "./held_link.ts";

for (const [valueBytes, putCount] of [[30_000, 5], [1_000_000, 1]]) {
  Deno.test(`Twenty watches of ${valueBytes} bytes share one window, and lose nothing`, async () => {
    await using fixture = setUp();
    const { link, writer, reader } = fixture;
    const watches = Array.from({ length: 20 }, () => reader.watch("k"));
    for (const watch of watches) await watch.opened();
    link.isHeld = true;
    const value = Uint8Array.from({ length: valueBytes }, (_, i) => i % 251);
    for (let i = 0; i < putCount; i++) await writer.put("k", value);
    await until(() => link.heldBytes >= WINDOW_BYTES);
    await writer.get("k");
    assert(link.heldBytes < 1.5 * WINDOW_BYTES, `${link.heldBytes} bytes are in flight`);
    link.release();
    for (const watch of watches) {
      const batches = await take(watch, putCount);
      assertEquals(batches.map(({ revision }) => revision), batches.map((_, i) => i + 2));
      assert(
        batches.every(({ events }) => events[0].kv.value.every((byte, i) => byte === i % 251)),
      );
    }
  });
}

Deno.test("A large message arrives if its last piece ends exactly with a part", async () => {
  await using fixture = setUp();
  const { writer, reader } = fixture;
  const createRequest = create(WatchCreateRequest, { key: encodeUtf8("k") });
  const stream = reader.transport.open(WATCH.Watch, { createRequest });
  await stream.next();
  const messageBytesOf = async (valueBytes) => {
    await writer.put("k", new Uint8Array(valueBytes));
    await writer.put("k", "end");
    const message = await stream.next();
    assertEquals(message.events.map(({ kv }) => kv.value.length), [valueBytes]);
    await stream.next();
    const encoded = new ByteWriter();
    encode(WATCH.Watch.response, message, encoded);
    return encoded.length;
  };
  const wantedBytes = 3 * 65_536;
  const framingBytes = await messageBytesOf(wantedBytes) - wantedBytes;
  assertEquals(await messageBytesOf(wantedBytes - framingBytes), wantedBytes);
});

Deno.test("Unread watches take nothing from the window of the others", async () => {
  await using fixture = setUp();
  const { writer, reader } = fixture;
  const watches = Array.from({ length: 5 }, () => reader.watch("k"));
  for (const watch of watches) await watch.opened();
  for (let i = 0; i < 40; i++) await writer.put("k", new Uint8Array(30_000));
  assertEquals((await take(watches[0], 40)).at(-1).revision, 41);
});

Deno.test("A new watch's response passes the events that wait for the window", async () => {
  await using fixture = setUp();
  const { link, writer, reader } = fixture;
  const busy = Array.from({ length: 80 }, () => reader.watch("k"));
  for (const watch of busy) await watch.opened();
  link.isHeld = true;
  await writer.put("k", new Uint8Array(30_000));
  // Their responses use up the reserve for small messages.
  for (let i = 0; i < 1_000; i++) reader.watch("other");
  const createRequest = create(WatchCreateRequest, { key: Uint8Array.of(1) });
  const created = reader.transport.open(WATCH.Watch, { createRequest }).next();
  const deliveredBytes = await bytesUntil(created, fixture);
  assert(deliveredBytes < 2 * WINDOW_BYTES, `${deliveredBytes} bytes came first`);
});

Deno.test("Small events pass a full window without an echo, up to a limit", async () => {
  await using fixture = setUp();
  const { link, writer, reader } = fixture;
  const busy = Array.from({ length: 20 }, () => reader.watch("k"));
  const quiet = reader.watch("quiet");
  for (const watch of [...busy, quiet]) await watch.opened();
  link.isHeld = true;
  await writer.put("k", new Uint8Array(30_000));
  await until(() => link.heldBytes >= WINDOW_BYTES);
  const before = link.heldBytes;
  for (let i = 0; i < 100; i++) await writer.put("quiet", new Uint8Array(500));
  const passedBytes = link.heldBytes - before;
  link.release();
  assert(passedBytes > 16_000 && passedBytes < 18_000, `${passedBytes} bytes have passed`);
  assertEquals((await take(quiet, 100)).at(-1).revision, 102);
});

Deno.test("The server responds to an echo, so that Nagle's algorithm releases the next", async () => {
  await using fixture = setUp();
  const { link, writer, reader } = fixture;
  await reader.watch("k").opened();
  link.isHeld = true;
  await writer.put("k", new Uint8Array(70_000));
  await until(() => link.heldBytes > 70_000);
  for (const message of link.held.splice(0)) link.deliver(message);
  await turn();
  assertEquals(link.held, [Uint8Array.of(0)]);
});

Deno.test("The echoes of a large response's parts do not open the window", async () => {
  await using fixture = setUp();
  const { link, writer, reader } = fixture;
  await writer.put("large", new Uint8Array(1_000_000));
  const busy = Array.from({ length: 20 }, () => reader.watch("k"));
  for (const watch of busy) await watch.opened();
  link.isHeld = true;
  const reading = reader.get("large");
  await until(() => link.heldBytes > 1_000_000);
  const parts = link.held.splice(0);
  await writer.put("k", new Uint8Array(60_000));
  for (const part of parts) link.deliver(part);
  await reading;
  await turn();
  const { heldBytes } = link;
  link.release();
  assert(heldBytes < 1.5 * WINDOW_BYTES, `${heldBytes} bytes are in flight`);
});

for (const isHolder of [false, true]) {
  Deno.test(`A feed passes the events that wait for the window${isHolder ? " of a holder" : ""}`, async () => {
    await using fixture = setUp();
    const { link, writer, reader } = fixture;
    // A short lease keeps the window at its first size, which prompt echoes otherwise raise.
    if (isHolder) await reader.leases.grant(5);
    const openRequest = create(FeedOpenRequest, {
      spans: [{ key: encodeUtf8("fed"), rangeEnd: new Uint8Array() }],
    });
    const feed = reader.transport.open(FEED.Follow, create(FeedRequest, { openRequest }));
    await feed.next();
    const busy = Array.from({ length: 120 }, () => reader.watch("k"));
    for (const watch of busy) await watch.opened();
    link.isHeld = true;
    await writer.put("k", new Uint8Array(30_000));
    await writer.put("fed", new Uint8Array(300_000));
    const fed = (async () => {
      while ((await feed.next()).events.length === 0);
    })();
    const deliveredBytes = await bytesUntil(fed, fixture);
    const eventBytesMax = isHolder ? 3 * WINDOW_BYTES : 2 * FLIGHT_BYTES_MAX;
    assert(deliveredBytes < 300_000 + eventBytesMax, `${deliveredBytes} bytes came first`);
  });
}

/** Delivers the held messages one at a time until a response arrives, and counts their bytes. */
async function bytesUntil(response: Promise<unknown>, { link, member }): Promise<number> {
  let hasArrived = false;
  response.then(() => hasArrived = true);
  let deliveredBytes = 0;
  while (!hasArrived) {
    await until(() => hasArrived || link.held.length > 0);
    const message = link.held.shift() ?? new Uint8Array(1);
    deliveredBytes += message.length;
    link.deliver(message);
    // The server encodes a large message in time slices, which a fast link would outrun.
    await turn();
    await until(() => member.slices.workCount === 0);
  }
  link.release();
  return deliveredBytes;
}
