import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { connect } from "../../src/client/connect.ts";
import { KVORUM, LocalCluster, type Program } from "../support/local_cluster.ts";

/** A member limited to 400 file descriptors. */
const LIMITED: Program = ["sh", "-c", 'ulimit -n 400; exec "$@"', "sh", ...KVORUM];

const REQUEST = new TextEncoder().encode("GET /livez HTTP/1.1\r\nhost: kvorum\r\n\r\n");

/** Opens a connection that stays idle after one request. */
async function openIdle(port: number): Promise<Deno.TcpConn> {
  const connection = await Deno.connect({ hostname: "127.0.0.1", port });
  await connection.write(REQUEST);
  assert(
    await connection.read(new Uint8Array(1_000)) !== null,
    "the connection was closed without a response",
  );
  return connection;
}

Deno.test("kvorum serve survives more connections than it has descriptors", async () => {
  await using cluster = new LocalCluster(1, ["--storage", "file"], LIMITED);
  await cluster.start();
  const [member] = cluster.members;
  const port = Number(new URL(member.clientUrl).port);
  await using client = connect([member.clientUrl]);
  await client.put("before", "x");

  // The server evicts silent and idle connections to accept new ones.
  const idle: Deno.TcpConn[] = [];
  for (let i = 0; i < 500; i++) idle.push(await Deno.connect({ hostname: "127.0.0.1", port }));
  for (let i = 0; i < 500; i++) idle.push(await openIdle(port));
  await member.line("connection limit reached");
  for (let i = 0; i < 100; i++) await client.put(`meanwhile/${i}`, "x".repeat(100_000));

  for (const connection of idle) connection.close();
  while (await member.call("/v3/kv/put", { key: btoa("after") }) === null) continue;
  assertEquals((await client.range({ prefix: "meanwhile/" })).kvs.length, 100);
  assert(member.isRunning);
});

Deno.test("kvorum serve accepts a TLS client while silent connections fill its port", async () => {
  const files = fileURLToPath(new URL("../vectors/tls/", import.meta.url));
  const tls = ["--cert-file", `${files}server.crt`, "--key-file", `${files}server.key`];
  await using cluster = new LocalCluster(1, ["--storage", "memory", ...tls], LIMITED);
  await cluster.start();
  const [member] = cluster.members;
  const port = Number(new URL(member.clientUrl).port);
  const idle: Deno.TcpConn[] = [];
  for (let i = 0; i < 500; i++) idle.push(await Deno.connect({ hostname: "127.0.0.1", port }));
  await member.line("connection limit reached");
  using client = Deno.createHttpClient({ caCerts: [Deno.readTextFileSync(`${files}ca.crt`)] });
  assert((await (await fetch(`${member.clientUrl}/health`, { client })).text()).includes("true"));
  for (const connection of idle) connection.close();
});

Deno.test("kvorum serve reaches its peers while silent connections fill both ports", async () => {
  await using cluster = new LocalCluster(3, ["--storage", "file"], LIMITED);
  await cluster.start();
  const [member, , other] = cluster.members;
  const ports = [cluster.peerUrls[0], member.clientUrl].map((url) => Number(new URL(url).port));
  const idle: Deno.TcpConn[] = [];
  for (let i = 0; i < 500; i++) {
    for (const port of ports) idle.push(await Deno.connect({ hostname: "127.0.0.1", port }));
  }
  await member.line("connection limit reached");
  // A restarted peer must be able to connect too.
  await other.end("SIGKILL");
  const [seen, seenByOther] = [member.lines.length, other.lines.length];
  other.start();
  await member.line("peer connected", seen);
  await other.line("ready to serve", seenByOther);
  await using client = connect([member.clientUrl]);
  await client.put("meanwhile", "x");
  for (const connection of idle) connection.close();
});
