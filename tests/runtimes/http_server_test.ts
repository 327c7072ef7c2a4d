import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { connect, FetchTransport, KvorumError } from "../../src/client/mod.ts";
import { PeerSecret } from "../../src/host/membership/peer_secret.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { bun, bundleForAll, node, runtimesIgnored } from "./runtimes.ts";

const PROGRAM = fileURLToPath(new URL("attached_server.ts", import.meta.url));
const UPGRADE = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
  "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
const deadlineMs = 60_000;

/** Sends a raw request and returns the status of the response. */
async function statusOf(port: number, line: string, headers: string, body = ""): Promise<number> {
  using socket = await Deno.connect({ hostname: "127.0.0.1", port });
  const request = `${line} HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\n${headers}\r\n${body}`;
  await socket.write(new TextEncoder().encode(request));
  const response = new Uint8Array(4_096);
  await socket.read(response);
  return Number(new TextDecoder().decode(response).split(" ")[1]);
}

async function tokenOf(url: string, { user: name, password }: Record<string, string>) {
  const body = JSON.stringify({ name, password });
  return (await (await fetch(`${url}/v3/auth/authenticate`, { method: "POST", body })).json())
    .token;
}

async function checkServers(ports: Record<"member" | "store" | "replica", number>) {
  const urlOf = (port: number) => `http://127.0.0.1:${port}`;
  const login = { user: "root", password: "secret-word" };
  for (const [name, port] of Object.entries(ports)) {
    const url = urlOf(port);
    const options = { deadlineMs, ...name === "store" && login };
    await using bySocket = connect(url, options);
    const token = name === "store" ? await tokenOf(url, login) : "";
    const transport = new FetchTransport([url], {
      fetch(request) {
        if (token !== "") request.headers.set("authorization", token);
        return fetch(request);
      },
    });
    await using byFetch = connect(url, { deadlineMs, transport });
    const value = name.repeat(100_000);
    const { revision } = await bySocket.put(name, value);
    for await (const { events } of byFetch.watch(name, { startRevision: revision })) {
      assertEquals(events.length, 1);
      break;
    }
    await byFetch.put(name, `${value}!`);
    assertEquals((await bySocket.get(name))?.text(), `${value}!`);

    const upgradeFrom = (origin: string) =>
      statusOf(port, "GET /kvorum/v1", `${UPGRADE}Origin: ${origin}\r\n`);
    assertEquals(await upgradeFrom("https://shop.test"), 101, name);
    assertEquals(await upgradeFrom("https://other.test"), 403, name);
    assertEquals(await statusOf(port, "GET /kvorum/v1", ""), 426, name);
  }
  await using anonymous = connect(urlOf(ports.store), { deadlineMs });
  await assertRejects(() => anonymous.get("store"), KvorumError, "user name is empty");

  const asPeer = (secret: string) => {
    const { credential } = new PeerSecret([secret.repeat(32)]);
    const headers = `${UPGRADE}Sec-WebSocket-Protocol: ${credential}\r\n`;
    return statusOf(ports.member, "GET /kvorum/peer", headers);
  };
  assertEquals([await asPeer("s"), await asPeer("t")], [101, 403]);

  const h2c = "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 14\r\n";
  assertEquals(await statusOf(ports.member, "POST /v3/kv/put", h2c, '{"key":"YQ=="}'), 200);
  const body = JSON.stringify({ key: "YQ==", value: "A".repeat(6_000_000) });
  const tooLarge = await fetch(`${urlOf(ports.member)}/v3/kv/put`, { method: "POST", body });
  assertStringIncludes(await tooLarge.text(), "large");
}

async function checkConsumedBodyIsRejected(port: number) {
  const body = JSON.stringify({ success: [{ request_put: { key: "YQ==" } }] });
  const url = `http://127.0.0.1:${port}/v3/kv/txn?parsed`;
  const response = await fetch(url, { method: "POST", body });
  assertStringIncludes(await response.text(), "body was already read");
  assertEquals(response.status, 500);
}

/**
 * A later request on a connection that the application has handed over would bypass its routing.
 */
async function checkUpgradeServesOneRequest(port: number) {
  const socket = await Deno.connect({ hostname: "127.0.0.1", port });
  const head = `GET /version HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\nConnection:`;
  const requests = `${head} Upgrade\r\nUpgrade: h2c\r\n\r\n${head} close\r\n\r\n`;
  await socket.write(new TextEncoder().encode(requests));
  const responses = await new Response(socket.readable).text();
  assertEquals(responses.match(/HTTP\/1\.1 \d+/g), ["HTTP/1.1 200"]);
}

Deno.test("a member, a store and a read replica attach to node:http and Bun.serve", {
  ignore: runtimesIgnored,
}, async (t) => {
  const script = `${tempDirectory()}/server.mjs`;
  await bundleForAll(PROGRAM, script);
  for (const [server, runtime] of [["node:http", node], ["Bun.serve", bun]] as const) {
    await t.step(server, async () => {
      const args = [script, server];
      await using child = new Deno.Command(await runtime(), { args, stdout: "piped" }).spawn();
      for await (const line of child.stdout.pipeThrough(new TextDecoderStream())) {
        const ports = JSON.parse(line);
        if (server === "node:http") {
          await checkConsumedBodyIsRejected(ports.member);
          await checkUpgradeServesOneRequest(ports.member);
        }
        return await checkServers(ports);
      }
      throw new Error("The server exited before it printed its ports");
    });
  }
});
