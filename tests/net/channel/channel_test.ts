/** One contract test suite, run against every Channel implementation. */
import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  type Channel,
  type ChannelHandler,
  channelPair,
} from "../../../src/net/channel/channel.ts";
import { PortChannel } from "../../../src/net/channel/port_channel.ts";
import {
  AcceptedWebSocket,
  dialWebSocket,
  webSocketUrl,
} from "../../../src/net/channel/web_socket_channel.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { peerConnector } from "../../../src/server/serve/peers/connect_peer.ts";
import { SocketChannel } from "../../../src/net/websocket/socket_channel.ts";
import { acceptWebSocket } from "../../../src/net/websocket/upgrade.ts";
import { sleep } from "../../support/sleep.ts";
import { ServedHttp1 } from "../http1/served_http1.ts";

/** One end of a channel, which records its events. */
class End implements ChannelHandler {
  channel!: Channel;
  readonly events: string[] = [];
  readonly messages: Uint8Array[] = [];
  #onChange: (() => void) | null = null;

  start(channel: Channel): void {
    this.channel = channel;
    channel.start(this);
  }

  onOpen(): void {
    this.#record("open");
  }

  onMessage(bytes: Uint8Array): void {
    this.messages.push(bytes);
    this.#record(`${bytes.length} bytes`);
  }

  onClose(code: number, reason: string): void {
    this.#record(`closed ${code} ${reason}`);
  }

  #record(what: string): void {
    this.events.push(what);
    this.#onChange?.();
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#onChange = resolve);
  }

  get isClosed(): boolean {
    return this.events.some((what) => what.startsWith("closed"));
  }
}

/** Starts both ends of a new channel. Returns a cleanup function to call once both are closed. */
type Connect = (dialler: End, acceptor: End) => () => Promise<void>;

/** Connects through `Deno.serve()` on loopback. */
function overWebSocket(dial: (url: string) => Channel): Connect {
  return (dialler, acceptor) => {
    const options = { port: 0, hostname: "127.0.0.1", onListen: () => {} };
    const server = Deno.serve(options, (request) => {
      const { socket, response } = Deno.upgradeWebSocket(request, { idleTimeout: 0 });
      acceptor.start(new AcceptedWebSocket(socket));
      return response;
    });
    dialler.start(dial(`http://127.0.0.1:${server.addr.port}`));
    return () => server.shutdown();
  };
}

/** Connects through our own HTTP/1.1 server. */
function overOwnServer(dial: (url: string) => Channel): Connect {
  return (dialler, acceptor) => {
    const server = new ServedHttp1((request) => {
      const { channel, response } = acceptWebSocket(request);
      acceptor.start(channel);
      return Promise.resolve(response);
    });
    dialler.start(dial(`http://127.0.0.1:${server.port}`));
    return () => server.shutdown();
  };
}

const dialOwn = (url: string) =>
  SocketChannel.dial(webSocketUrl(url, "/"), peerConnector(null), PLATFORM_CLOCK);

const done = () => Promise.resolve();

const KINDS: Readonly<Record<string, Connect>> = {
  "in memory": (dialler, acceptor) => {
    const [a, b] = channelPair();
    acceptor.start(b);
    dialler.start(a);
    return done;
  },
  "over a message port": (dialler, acceptor) => {
    const { port1, port2 } = new MessageChannel();
    dialler.start(new PortChannel(port1, false));
    acceptor.start(new PortChannel(port2, true));
    return done;
  },
  "over a broadcast channel": (dialler, acceptor) => {
    const name = crypto.randomUUID();
    dialler.start(new PortChannel(new BroadcastChannel(name), false));
    acceptor.start(new PortChannel(new BroadcastChannel(name), true));
    return done;
  },
  "over a WebSocket": overWebSocket((url) => dialWebSocket(url, "/")),
  "over a WebSocket that the server dials": overWebSocket(dialOwn),
  "over a WebSocket that the server accepts": overOwnServer((url) => dialWebSocket(url, "/")),
  "over a WebSocket between servers": overOwnServer(dialOwn),
};

for (const [kind, connect] of Object.entries(KINDS)) {
  const test = (name: string, run: (dialler: End, acceptor: End) => Promise<void>) =>
    Deno.test(`A channel ${kind} ${name}`, async () => {
      const [dialler, acceptor] = [new End(), new End()];
      const cleanUp = connect(dialler, acceptor);
      await run(dialler, acceptor);
      await cleanUp();
    });
  const opened = async (...ends: End[]) => {
    for (const end of ends) await end.until(() => end.events.includes("open"));
  };
  const closed = async (...ends: End[]) => {
    for (const end of ends) await end.until(() => end.isClosed);
  };

  test(
    "carries messages of all sizes both ways, in order, and copies them on send",
    async (a, b) => {
      await opened(a, b);
      const sizes = [0, 1, 125, 126, 65_535, 65_536, 1_000_000, 3];
      for (const [from, to] of [[a, b], [b, a]]) {
        const bytes = new Uint8Array(1_000_000);
        for (const [i, size] of sizes.entries()) {
          from.channel.send(bytes.subarray(0, size).fill(i + 1));
        }
        bytes.fill(0);
        await to.until(() => to.messages.length === sizes.length);
        assertEquals(to.messages.map(({ length }) => length), sizes);
        assert(to.messages.every((message, i) => message.every((byte) => byte === i + 1)));
      }
      a.channel.close(1000, "");
      await closed(a, b);
    },
  );

  test("counts buffered bytes until they are sent", async (a, b) => {
    await opened(a, b);
    for (const [from, to] of [[a, b], [b, a]]) {
      assertEquals(from.channel.bufferedBytes, 0);
      for (let i = 0; i < 8; i++) from.channel.send(new Uint8Array(1_000_000));
      assert(from.channel.bufferedBytes >= 7_000_000, `${from.channel.bufferedBytes}`);
      await to.until(() => to.messages.length === 8);
      while (from.channel.bufferedBytes > 0) await sleep(0);
    }
    b.channel.close(1000, "");
    await closed(a, b);
  });

  test("reports the close to both ends once, and nothing after it", async (a, b) => {
    await opened(a, b);
    a.channel.send(Uint8Array.of(1));
    a.channel.close(4_001, "enough");
    assertEquals(a.isClosed, false);
    a.channel.close(4_002, "again");
    a.channel.send(Uint8Array.of(2));
    await closed(a, b);
    assertEquals(b.events, ["open", "1 bytes", "closed 4001 enough"]);
    b.channel.send(Uint8Array.of(3));
    b.channel.close(4_003, "too late");
    await sleep(0);
    assertEquals([a.events.length, b.events.length], [2, 3]);
    assertEquals(a.events[1].slice(0, 11), "closed 4001");
  });

  test("reports the same when the accepting end closes", async (a, b) => {
    await opened(a, b);
    b.channel.close(4_001, "enough");
    await closed(a, b);
    assertEquals(a.events, ["open", "closed 4001 enough"]);
    assertEquals(b.events[1].slice(0, 11), "closed 4001");
  });

  test("can be closed before it opens", async (a) => {
    a.channel.close(4_001, "never mind");
    a.channel.send(Uint8Array.of(1));
    await closed(a);
    assertEquals(a.events.filter((what) => what !== "open").length, 1);
  });
}

Deno.test("webSocketUrl() converts a server URL to a WebSocket URL", () => {
  assertEquals(webSocketUrl("http://10.0.0.1:2380", "/x"), "ws://10.0.0.1:2380/x");
  assertEquals(webSocketUrl("10.0.0.1:2380", "/x"), "ws://10.0.0.1:2380/x");
  assertEquals(webSocketUrl("https://a.example/", "/x"), "wss://a.example/x");
  assertEquals(webSocketUrl("ws://[::1]:1/y/", "/x"), "ws://[::1]:1/y/x");
  for (const url of ["ftp://a", "unix:///tmp/x", ""]) {
    assertThrows(() => webSocketUrl(url, "/x"), TypeError);
  }
});
