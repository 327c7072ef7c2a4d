import { assert, assertEquals } from "@std/assert";
import { MultiplexServer } from "../../../src/api/websocket/multiplex_server.ts";
import { WINDOW_BYTES } from "../../../src/api/websocket/stream_window.ts";
import { connect } from "../../../src/client/mod.ts";
import type { Channel } from "../../../src/net/channel/channel.ts";
import { create } from "../../../src/proto/codec.ts";
import { WATCH, WatchCreateRequest } from "../../../src/proto/watch.ts";
import { take } from "../../client/transport_suite.ts";
import { LocalMember } from "../../support/local_member.ts";
import { until } from "../../support/until.ts";

/** A link that can hold the server's messages, and deliver them one at a time. */
class HeldLink {
  isHeld = false;
  readonly held: Uint8Array[] = [];
  deliver: (message: Uint8Array) => void = () => {};

  wrap(channel: Channel): Channel {
    return {
      bufferedBytes: 0,
      start: (handler) => {
        this.deliver = (message) => handler.onMessage(message);
        channel.start({
          onOpen: () => handler.onOpen(),
          onMessage: (message) =>
            this.isHeld ? this.held.push(message.slice()) : this.deliver(message),
          onClose: (code, reason) => handler.onClose(code, reason),
        });
      },
      send: (message) => channel.send(message),
      close: (code, reason) => channel.close(code, reason),
    };
  }

  get heldBytes(): number {
    return this.held.reduce((sum, { length }) => sum + length, 0);
  }

  release(): void {
    this.isHeld = false;
    for (const message of this.held.splice(0)) this.deliver(message);
  }
}

function setUp() {
  const stack = new AsyncDisposableStack();
  const server = stack.use(new MultiplexServer({ backend: stack.use(new LocalMember()) }));
  const link = new HeldLink();
  const writer = stack.use(connect(() => server.connect()));
  const reader = stack.use(
    connect(() => link.wrap(server.connect()), { silenceTimeoutMs: 600_000 }),
  );
  return { link, writer, reader, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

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
  const busy = Array.from({ length: 40 }, () => reader.watch("k"));
  for (const watch of busy) await watch.opened();
  link.isHeld = true;
  await writer.put("k", new Uint8Array(30_000));
  const createRequest = create(WatchCreateRequest, { key: Uint8Array.of(1) });
  let isCreated = false;
  reader.transport.open(WATCH.Watch, { createRequest }).next().then(() => isCreated = true);
  let deliveredBytes = 0;
  while (!isCreated) {
    await until(() => isCreated || link.held.length > 0);
    const message = link.held.shift() ?? new Uint8Array(1);
    deliveredBytes += message.length;
    link.deliver(message);
    await writer.get("other");
  }
  assert(deliveredBytes < 2 * WINDOW_BYTES, `${deliveredBytes} bytes came first`);
  link.release();
});
