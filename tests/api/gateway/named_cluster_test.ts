/** Each server refuses a JSON request that names another cluster. */
import { assertEquals } from "@std/assert";
import { createServices } from "../../../src/api/services/services.ts";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { connect, FetchTransport } from "../../../src/client/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { FEED } from "../../../src/proto/feed.ts";
import { createFetchHandler } from "../../support/fetch_handler.ts";
import { LocalMember } from "../../support/local_member.ts";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";

const memberOf = (value: bigint) =>
  Object.defineProperty(new LocalMember(), "clusterId", { value });

/** Sends a put that names a cluster, if one is given. */
async function put(serve, clusterId?: bigint | string) {
  const query = clusterId === undefined ? "" : `?kvorum-cluster-id=${clusterId}`;
  const init = { method: "POST", body: '{"key":"aw=="}' };
  const response = await serve(new Request(`http://localhost/v3/kv/put${query}`, init));
  return { status: response.status, ...await response.json() };
}

async function assertRefusesOthers(serve) {
  const { header } = await put(serve);
  const message = "kvorum: the request names another cluster";
  assertEquals(await put(serve, BigInt(header.cluster_id) ^ 4n), {
    status: 400,
    code: 9,
    error: message,
    message,
    own_cluster_id: header.cluster_id,
  });
  const next = await put(serve, header.cluster_id);
  assertEquals(Number(next.header.revision), Number(header.revision) + 1);
}

Deno.test("A member refuses a write that names another cluster", () =>
  assertRefusesOthers(createFetchHandler({ backend: memberOf(2n ** 64n - 1n) })));

Deno.test("A serverless store refuses a write that names another cluster", async () => {
  const database = sqliteDatabase(`${tempDirectory()}/store.db`);
  await using store = await openStore({ database, allowUnauthenticated: true });
  await assertRefusesOthers((request) => store.fetch(request));
});

Deno.test("A read replica refuses a write that names another cluster", async () => {
  using server = new MultiplexServer({ backend: memberOf(1n) });
  await using replica = await ReadReplica.open({ endpoints: [() => server.connect()] });
  await assertRefusesOthers((request) => replica.fetch(request));
});

Deno.test("A server reports another cluster before it asks for a login", async () => {
  using _hashes = cheapHashes();
  const database = sqliteDatabase(`${tempDirectory()}/store.db`);
  await using store = await openStore({ database, rootPassword: "a long enough password" });
  const { message } = await put((request) => store.fetch(request), 1n);
  assertEquals(message, "kvorum: the request names another cluster");
});

Deno.test("A server that does not know its cluster refuses no write", async () => {
  assertEquals((await put(createFetchHandler({ backend: memberOf(0n) }), 1n)).status, 200);
});

Deno.test("A server rejects a malformed cluster ID", async () => {
  const serve = createFetchHandler({ backend: memberOf(1n) });
  for (const text of ["", "0", "-1", "0x1", "1".repeat(21)]) {
    const { status, message } = await put(serve, text);
    assertEquals([status, message.endsWith("malformed kvorum-cluster-id")], [400, true], text);
  }
});

for (const hasNewCopy of [true, false]) {
  const copy = hasNewCopy ? "a new copy" : "the old copy";
  Deno.test(`FetchTransport reaches a restored cluster through a hidden read replica with ${copy}`, async () => {
    const restored = memberOf(2n);
    const services = createServices(restored, {});
    const served = services.served.filter(({ rpc }) => hasNewCopy || rpc !== FEED.Follow);
    using before = new MultiplexServer({ backend: memberOf(1n) });
    using after = new MultiplexServer({ backend: restored, services: { ...services, served } });
    let channel = null;
    let server = before;
    const endpoints = [() => channel = server.connect()];
    await using replica = await ReadReplica.open({ endpoints, onError() {} });
    const fetch = (request: Request) => {
      const { pathname } = new URL(request.url);
      return pathname === "/v3/kv/put" ? replica.fetch(request) : new Response("", { status: 404 });
    };
    const transport = new FetchTransport(["http://a", "http://b"], { fetch });
    await using client = connect([], { transport });
    await client.put("k", "1");
    // A read fails at both gateways, so the client must verify the next one that it uses.
    const failOver = () => Promise.allSettled([client.get("k", { deadlineMs: 100 })]);

    server = after;
    channel.close(1000, "");
    await until(async () => (await put((it) => replica.fetch(it), 3n)).own_cluster_id === "2");
    for (const value of ["2", "3"]) {
      await failOver();
      await client.put("k", value);
    }
    assertEquals(restored.machine.store.revision, 3);
  });
}
