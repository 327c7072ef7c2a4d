/** Members and read replicas serve no outside client while authentication is disabled. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { authDisable, authEnable, connect, KvorumError, portChannel, Users } from "../../../mod.ts";
import { InProcessMember } from "../../../src/host/embedded/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";
import { until } from "../../support/until.ts";

const ROOT = { user: "root", password: "secret" };
const ADDRESS = { hostname: "127.0.0.1", port: 0, onListen() {} };

function open(options = {}) {
  const timing = { heartbeatIntervalMs: 20, electionTimeoutMs: 100 };
  return InProcessMember.open({ storage: memoryLogStore(new MemoryDisk()), timing, ...options });
}

async function statusOf(server, path = "/v3/kv/put") {
  const init = path.startsWith("/v3") ? { method: "POST", body: '{"key":"aw=="}' } : {};
  const response = await server.fetch(new Request(`http://localhost${path}`, init));
  await response.body?.cancel();
  return response.status;
}

async function enableAuthentication(client) {
  const users = new Users(client);
  await users.add(ROOT.user, ROOT.password);
  await users.grant(ROOT.user, "root");
  await authEnable(client);
}

const SERVERS = {
  member: async (resources, options) => {
    const member = resources.use(await open(options));
    await member.ready;
    return { member, server: member };
  },
  "read replica": async (resources, options) => {
    const member = resources.use(await open());
    const upstream = { endpoints: () => member.dial(), select: "selected", ...ROOT, onError() {} };
    return { member, server: resources.use(await ReadReplica.open({ ...upstream, ...options })) };
  },
};

for (const [name, start] of Object.entries(SERVERS)) {
  Deno.test(`a ${name} without authentication serves only probes and its own program`, async () => {
    await using resources = new AsyncDisposableStack();
    const { server } = await start(resources, {});
    for (const path of ["/v3/kv/put", "/v3/kv/range", "/kv/shop", "/kvorum/v1"]) {
      assertEquals(await statusOf(server, path), 403, path);
    }
    for (const path of ["/livez", "/readyz", "/health", "/version", "/metrics"]) {
      assertEquals(await statusOf(server, path), 200, path);
    }
    await using inside = connect(() => server.dial());
    assertEquals(await inside.get("k"), null);
  });

  Deno.test(`a ${name} with allowUnauthenticated serves every client`, async () => {
    await using resources = new AsyncDisposableStack();
    const { server } = await start(resources, { allowUnauthenticated: true });
    assertEquals(await statusOf(server), 200);
  });

  Deno.test(`a ${name} serves outside clients exactly while authentication is enabled`, async () => {
    using _hashes = cheapHashes();
    await using resources = new AsyncDisposableStack();
    const http = resources.use(Deno.serve(ADDRESS, (request) => server.fetch(request)));
    const { member, server } = await start(resources, {});
    const url = `http://127.0.0.1:${http.addr.port}`;
    await using own = member.connect();
    assertEquals(await statusOf(server), 403);
    await enableAuthentication(own);
    await using root = connect(url, ROOT);
    await root.put("k", "v");
    await using stranger = connect(url);
    await assertRejects(() => stranger.get("k"), KvorumError, "user name is empty");

    await authDisable(own);
    await until(async () => await statusOf(server, "/v3/kv/range") === 403);
    await until(() => stranger.status.state !== "connected");
    await assertRejects(() => stranger.get("k", { deadlineMs: 300 }), KvorumError);
    assertEquals((await own.get("k"))?.text(), "v");
  });

  Deno.test(`a ${name} ends an outside stream when authentication is disabled`, async () => {
    using _hashes = cheapHashes();
    await using resources = new AsyncDisposableStack();
    const { member, server } = await start(resources, {});
    await using own = member.connect();
    await enableAuthentication(own);
    const post = (path, body, headers = {}) =>
      server.fetch(new Request(`http://localhost/v3/${path}`, { method: "POST", body, headers }));
    const login = JSON.stringify({ name: ROOT.user, password: ROOT.password });
    const { token } = await (await post("auth/authenticate", login)).json();
    const watch = await post("watch", '{"create_request":{"key":"aw=="}}', {
      authorization: token,
    });
    const lines = watch.body.pipeThrough(new TextDecoderStream()).getReader();
    assertStringIncludes((await lines.read()).value, "created");

    await authDisable(own);
    await until(async () => await statusOf(server, "/v3/kv/range") === 403);
    await own.put("k", "v");
    assertStringIncludes((await lines.read()).value, "authentication is disabled");
    await lines.cancel();
  });
}

Deno.test("a member responds with 503 until it knows whether authentication is enabled", async () => {
  const members = ["a", "b", "c"].map((name) => ({ name }));
  await using member = await open({ name: "a", members, rootPassword: undefined });
  assertEquals([await statusOf(member), await statusOf(member, "/livez")], [503, 200]);
});

Deno.test("a member without authentication accepts a message port, but no WebSocket", async () => {
  await using resources = new AsyncDisposableStack();
  const http = resources.use(Deno.serve(ADDRESS, (request) => {
    const { socket, response } = Deno.upgradeWebSocket(request);
    member.accept(socket);
    return response;
  }));
  const member = resources.use(await open());
  await using outside = connect(`http://127.0.0.1:${http.addr.port}`);
  await until(() => outside.status.reason?.includes("allowUnauthenticated"));
  await assertRejects(() => outside.put("k", "v", { deadlineMs: 300 }), KvorumError);
  await using inside = connect(() => {
    const { port1, port2 } = new MessageChannel();
    member.accept(port1);
    return portChannel(port2);
  });
  assertEquals(await inside.get("k"), null);
});

Deno.test("a read replica's dial() gives a client without a login no key of the copy", async () => {
  using _hashes = cheapHashes();
  await using member = await open({ rootPassword: ROOT.password });
  await using replica = await ReadReplica.open({ endpoints: () => member.dial(), ...ROOT });
  await replica.client.put("k", "v");
  await using visitor = connect(() => replica.dial(), { token: "" });
  await assertRejects(() => visitor.get("k", { serializable: true }), KvorumError, "user name");
  await using root = connect(() => replica.dial(), ROOT);
  assert(await root.get("k", { serializable: true }));
});

Deno.test("InProcessMember.fetch() throttles failed logins by the client's address", async () => {
  using _hashes = cheapHashes();
  await using member = await open({ rootPassword: ROOT.password });
  await member.ready;
  const logIn = async (hostname: string, password: string) => {
    const init = { method: "POST", body: JSON.stringify({ name: ROOT.user, password }) };
    const request = new Request("http://localhost/v3/auth/authenticate", init);
    return await (await member.fetch(request, { remoteAddr: { hostname } })).text();
  };
  let guess = 0;
  await until(async () => (await logIn("192.0.2.1", `${guess++}`)).includes("too many requests"));
  assert((await logIn("192.0.2.2", ROOT.password)).includes('"token"'));
});
