import { assertEquals } from "@std/assert";
import { MultiplexServer } from "../../../support/multiplex_server.ts";
import { type Remote, setRemote } from "../../../../src/base/remote.ts";
import type { Channel } from "../../../../src/net/channel/channel.ts";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { UpgradeOffer } from "../../../../src/net/websocket/upgrade.ts";
import { withClientSockets } from "./client_sockets.ts";
import { LocalMember } from "../../../support/local_member.ts";

Deno.test("socketRoutes() upgrades only its own path", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  const rest = () => Promise.resolve(new Response("rest", { status: 200 }));
  const handler = withClientSockets(rest, server);
  const url = "http://replica:2379/kvorum/v1";
  const connection = { upgrade: "websocket", connection: "keep-alive, Upgrade" };
  const whole = { ...connection, "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==" };
  const rows: readonly (readonly [url: string, headers: Record<string, string>, status: number])[] =
    [
      ["http://replica:2379/v3/kv/put", {}, 200],
      ["http://replica:2379/kvorum/v1/more", whole, 200],
      ["http://replica:2379/?/kvorum/v1", whole, 200],
      [url, {}, 426],
      [url, { upgrade: "websocket" }, 426],
      [url, connection, 426],
      [url, { ...whole, upgrade: "h2c" }, 426],
    ];
  for (const [url, headers, status] of rows) {
    assertEquals((await handler(new Request(url, { headers }))).status, status, url);
  }
  server.close();
  assertEquals((await handler(new Request(url, { headers: whole }))).status, 503);
});

Deno.test("socketRoutes() ignores the client certificate of browser and proxied requests", async () => {
  const names: string[] = [];
  const server = {
    rejection: null,
    attach: (_channel: Channel, _caller: number, remote: Remote) => {
      names.push(remote.certificateName);
    },
  } as unknown as MultiplexServer;
  const handler = withClientSockets(() => Promise.reject(new Error("unexpected call")), server);
  const upgrade = {
    upgrade: "websocket",
    connection: "upgrade",
    "sec-websocket-key": "x".repeat(24),
  };
  const others = ["origin", "via", "forwarded", "x-forwarded-for", "x-real-ip"];
  for (const headers of [{}, ...others.map((name) => ({ [name]: "proxy" }))]) {
    const request = new Request("https://replica:2379/kvorum/v1", {
      headers: { ...upgrade, ...headers },
    });
    new UpgradeOffer(request, PLATFORM_CLOCK);
    setRemote(request, { address: "10.0.0.1", certificateName: "ann" });
    await handler(request);
  }
  assertEquals(names, ["ann", ...others.map(() => "")]);
});
