/**
 * Both implementations on Deno. `tests/runtimes/network_test.ts` runs the suite on other runtimes.
 */
import { assertEquals, assertRejects } from "@std/assert";
import { once } from "node:events";
import { connect, Socket } from "node:net";
import { DENO_NETWORK } from "../../../src/net/sockets/deno_network.ts";
import { NODE_NETWORK } from "../../../src/net/sockets/node_network.ts";
import { NodeSocket } from "../../../src/net/sockets/node_socket.ts";
import { freePorts } from "../../support/free_ports.ts";
import { sleep } from "../../support/sleep.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { checkSockets, SOCKET_CHECKS } from "./network_suite.ts";
import { IS_WINDOWS } from "../../support/system.ts";

for (const [name, network] of Object.entries({ DENO_NETWORK, NODE_NETWORK })) {
  for (const title of Object.keys(SOCKET_CHECKS)) {
    Deno.test(`${name} ${title}`, async () => {
      await checkSockets(title, network, { hostname: "127.0.0.1", port: freePorts(1)[0] });
      if (!IS_WINDOWS) await checkSockets(title, network, { path: `${tempDirectory()}/socket` });
      // `node:net` closes its handles in a later turn.
      await sleep(1);
    });
  }
}

Deno.test("NodeSocket reports a failure after the unread bytes, not the end of the stream", async () => {
  const inner = new Socket();
  const socket = new NodeSocket(inner);
  inner.emit("data", Uint8Array.of(1, 2));
  inner.destroy(new Error("reset"));
  assertEquals(await socket.read(new Uint8Array(8)), 2);
  await assertRejects(() => socket.read(new Uint8Array(8)), Error, "reset");
});

Deno.test("NodeSocket starts TCP keep-alive after 30 s", () => {
  const inner = new Socket();
  const settings: unknown[] = [];
  inner.setKeepAlive = (...setting) => (settings.push(setting), inner);
  new NodeSocket(inner);
  inner.destroy();
  assertEquals(settings, [[true, 30_000]]);
});

Deno.test("DENO_NETWORK reports no failure for a client that resets before it is accepted", async () => {
  const address = { hostname: "127.0.0.1", port: freePorts(1)[0] };
  // The reset must come first, so the network takes over a listener that is already bound.
  const bound = Deno.listen(address);
  const client = connect(address.port, address.hostname);
  await once(client, "connect");
  await once(client.resetAndDestroy(), "close");
  using _next = await Deno.connect(address);
  const [failures, accepted, { listen }] = [[], Promise.withResolvers(), Deno];
  Deno.listen = () => bound;
  const listener = await DENO_NETWORK.listen(address, {
    onConnection: (socket) => accepted.resolve(socket.close()),
    onFailure: ({ name }) => failures.push(name),
  }).finally(() => Deno.listen = listen);
  await accepted.promise;
  await listener.close();
  assertEquals(failures, []);
});
