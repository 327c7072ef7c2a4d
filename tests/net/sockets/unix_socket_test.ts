import { assertEquals, assertRejects } from "@std/assert";
import { CommandError } from "../../../src/base/command_error.ts";
import { dialPeer } from "../../../src/server/serve/peers/connect_peer.ts";
import { HttpPort, type HttpPortOptions } from "../../../src/server/serve/ports/http_port.ts";
import { ConnectionLimit } from "../../../src/net/sockets/connection_limit.ts";
import { acceptWebSocket } from "../../../src/net/websocket/upgrade.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../support/system.ts";

const clock = PLATFORM_CLOCK;
const onTlsEvent = { onRejected: () => {}, onReload: () => {} };
const OPTIONS: HttpPortOptions = {
  clock,
  protocols: ["http/1.1"],
  http2: { drainMs: 300 },
  connections: new ConnectionLimit({ clock, onFull: () => {} }),
  tls: null,
  onTlsEvent,
  onFailure: () => {},
};

Deno.test(
  "dialPeer() reaches an HttpPort over a Unix socket, and bind() replaces a stale socket file",
  { ignore: IS_WINDOWS },
  async () => {
    const dir = tempDirectory();
    const url = `unix://${dir}/peer:1`;
    // Leave a socket file as a killed server does. A clean close would remove it.
    const killed = Deno.listen({ transport: "unix", path: `${dir}/killed` });
    await Deno.rename(`${dir}/killed`, `${dir}/peer:1`);
    killed.close();
    assertEquals((await Deno.lstat(`${dir}/peer:1`)).isSocket, true);
    for (let round = 0; round < 2; round++) {
      await using port = await HttpPort.bind("listen-peer-urls", [url], OPTIONS);
      assertEquals((await Deno.lstat(`${dir}/peer:1`)).mode! & 0o777, 0o600);
      port.serve({
        grpc: () => null,
        fetch: (request) => {
          const { channel, response } = acceptWebSocket(request);
          channel.start({
            onOpen: () => {},
            onMessage: (bytes) => channel.send(bytes),
            onClose: () => {},
          });
          return Promise.resolve(response);
        },
      });
      // A second server must not replace a live socket.
      await assertRejects(
        () => HttpPort.bind("listen-peer-urls", [url], OPTIONS),
        CommandError,
        "address already in use",
      );
      const channel = dialPeer(url, null, clock);
      const received = await new Promise<string>((resolve) =>
        channel.start({
          onOpen: () => channel.send(new Uint8Array([7, 8])),
          onMessage: (bytes) => channel.close(4_000, bytes.join()),
          onClose: (_, reason) => resolve(reason),
        })
      );
      assertEquals(received, "7,8");
    }
  },
);
