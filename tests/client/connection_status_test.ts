/** How the client reports connection problems, tested against real misconfigured addresses. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ConnectionStatus } from "../../src/client/transport/connection_status.ts";
import { connect, FetchTransport, KvorumError } from "../../src/client/mod.ts";
import { rejectPage } from "../../src/server/serve/ports/client_access.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServedHttp1 } from "../net/http1/served_http1.ts";
import { Authority } from "../support/certificate_authority.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { until } from "../support/until.ts";

/** Waits until a client's status is `lost`, and returns its reason. */
async function reasonOf(urls: string | string[]): Promise<string> {
  await using client = connect(urls);
  const { status } = client;
  await new Promise((resolve) => status.addEventListener("lost", resolve, { once: true }));
  assertEquals(status.state, "lost");
  const error = await assertRejects(() => client.get("a", { deadlineMs: 0 }), KvorumError);
  assertEquals(error.message, `no response before the deadline: ${status.reason}`);
  return status.reason;
}

Deno.test("connect() names each address that refuses the connection", async () => {
  const [first, second] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  assertEquals(
    await reasonOf(first),
    `${first} refused the connection; check that the server is running (for 0 s)`,
  );
  const both = await reasonOf([first, second]);
  for (const url of [first, second]) assertStringIncludes(both, `${url} refused the connection`);
});

Deno.test("connect() reports an untrusted certificate, and a mismatch of http and https", async () => {
  const { cert, key } = await (await Authority.create("unknown authority")).issue();
  await using secure = Deno.serve({ port: 0, cert, key, onListen() {} }, () => new Response());
  const { port } = secure.addr as Deno.NetAddr;
  assertStringIncludes(
    await reasonOf(`https://localhost:${port}`),
    `https://localhost:${port} has an untrusted certificate: invalid peer certificate`,
  );
  assertStringIncludes(await reasonOf(`localhost:${port}`), "it may require https://");

  await using plain = Deno.serve({ port: 0, onListen() {} }, () => new Response());
  const url = `https://127.0.0.1:${(plain.addr as Deno.NetAddr).port}`;
  assertStringIncludes(await reasonOf(url), `${url} does not use TLS; try http://`);
});

Deno.test("connect() reports a port of another program, without the URL's password", async () => {
  let status = 404;
  const respond = () => new Response("not here", { status });
  await using server = Deno.serve({ port: 0, onListen() {} }, respond);
  const { port } = server.addr as Deno.NetAddr;
  assertEquals(
    await reasonOf(`http://ann:secret@127.0.0.1:${port}/x`),
    `http://127.0.0.1:${port} responded with status 404; check that it is a Kvorum client port (for 0 s)`,
  );
  status = 503;
  assertStringIncludes(await reasonOf(`http://127.0.0.1:${port}`), "is unavailable");
});

Deno.test("connect() fails at once with the server that rejects the page's origin", async () => {
  const http = new ServedHttp1((request) => Promise.resolve(rejectPage(request)));
  const url = `http://127.0.0.1:${http.port}`;
  await using client = connect(url);
  const error = await assertRejects(() => client.get("a"), KvorumError, "--cors");
  assertEquals(error.code, "PERMISSION_DENIED");
  assertStringIncludes(error.message, url);
  await client.close();
  await http.shutdown();
});

Deno.test("KvorumClient.status reports a failover, and the loss of all servers", async () => {
  await using cluster = await TestCluster.start();
  const client = cluster.connect();
  const { status } = client;
  const seen: string[] = [];
  for (const event of ["connected", "moved", "lost", "closed"]) {
    status.addEventListener(event, () => seen.push(`${event} ${status.state}`));
  }
  await client.put("a", "1");
  const first = Number(status.address.slice(-1)) - 1;
  await cluster.stop(first);
  await client.get("a");
  assertEquals(seen, ["connected connected", "moved connected"]);

  // One member of three has no quorum: it accepts connections, but cannot serve reads.
  await cluster.stop([0, 1, 2].find((i) => i !== first && !status.address.endsWith(`${i + 1}`))!);
  const error = await assertRejects(() => client.get("a", { deadlineMs: 100 }), KvorumError);
  assertStringIncludes(error.message, `${status.address} is connected; check that a majority`);

  await cluster.stop(Number(status.address.slice(-1)) - 1);
  await until(() => status.state === "lost");
  await cluster.restart(first);
  await cluster.restart((first + 1) % 3);
  assertEquals((await client.get("a"))?.text(), "1");
  await client.close();
  assertEquals(seen.slice(2), ["lost lost", "connected connected", "closed closed"]);
});

Deno.test("ConnectionStatus.sinceMs changes only between connected and disconnected", async () => {
  const clock = new ManualClock();
  const status = new ConnectionStatus(clock);
  const seen = [status.sinceMs];
  const steps = [
    () => status.connected("a"),
    () => status.connected("b"),
    () => status.disconnected(false),
    () => status.disconnected(true),
    () => status.connected("a"),
  ];
  for (const step of steps) {
    clock.advance(1_000);
    await step();
    seen.push(status.sinceMs);
  }
  assertEquals(seen, [0, 1_000, 1_000, 3_000, 3_000, 5_000]);
});

Deno.test("ConnectionStatus emits moved when the address changes without a loss", () => {
  const status = new ConnectionStatus(new ManualClock());
  const seen: string[] = [];
  for (const event of ["connected", "moved"]) {
    status.addEventListener(event, () => seen.push(`${event} ${status.address}`));
  }
  for (const address of ["a", "a", "b", "c", "c"]) status.connected(address);
  assertEquals(seen, ["connected a", "moved b", "moved c"]);
});

Deno.test("ConnectionStatus emits lost after the diagnosis, unless it has connected meanwhile", async () => {
  const clock = new ManualClock();
  const status = new ConnectionStatus(clock);
  const seen: string[] = [];
  for (const event of ["connected", "moved", "lost", "closed", ""]) {
    status.addEventListener(event, () => seen.push(`${event}: ${status.reason}`));
  }
  status.diagnose("a", new Error("refused"));
  await status.disconnected(true);
  assertEquals(seen, [
    "lost: a refused the connection; check that the server is running (for 0 s)",
  ]);
  await status.diagnose("a", new Error("dns error"));
  assertStringIncludes(status.reason, "refused", "the diagnosis is recent");
  clock.advance(5_000);
  await status.diagnose("a", new Error("dns error"));
  assertStringIncludes(status.reason, "cannot be resolved");

  clock.advance(5_000);
  const diagnosis = status.diagnose("a", new Error("refused"));
  const lost = status.disconnected(true);
  status.connected("a");
  await Promise.all([diagnosis, lost]);
  assertStringIncludes(status.reason, "a is connected");
  status.recordProblem("a", "fails");
  assertEquals(status.reason, "a fails");
  const ended = status.disconnected(true);
  status.closed();
  await ended;
  assertEquals([status.state, seen.length], ["closed", 3]);
});

Deno.test("FetchTransport reports a refused connection in the same way", async () => {
  const [port] = freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  await using client = connect(url, { transport: new FetchTransport([url]) });
  const { status } = client;
  const lost = new Promise((resolve) => status.addEventListener("lost", resolve, { once: true }));
  const get = assertRejects(() => client.get("a"), KvorumError, "the client is closed");
  await lost;
  assertStringIncludes(
    status.reason,
    `${url} refused the connection; check that the server is running`,
  );
  await client.close();
  await get;
});
