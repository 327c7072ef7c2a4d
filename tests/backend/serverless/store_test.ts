import {
  assert,
  assertEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { hash } from "bcryptjs";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import {
  authDisable,
  authEnable,
  connect,
  KvorumError,
  lock,
  openStore,
  Queue,
  Roles,
  status,
  type Store,
  type StoreOptions,
  Users,
} from "../../../src/entries/serverless.ts";
import { sleep } from "../../support/sleep.ts";
import { until } from "../../support/until.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";

function serve(store: Store) {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, store.fetch);
  return {
    url: `http://127.0.0.1:${server.addr.port}`,
    async [Symbol.asyncDispose]() {
      await store.close();
      await server.shutdown();
    },
  };
}

async function post(store: Store, path: string, body: object, headers = {}) {
  const init = { method: "POST", body: JSON.stringify(body), headers };
  const response = await store.fetch(new Request(`http://localhost${path}`, init));
  return { status: response.status, text: await response.text() };
}

Deno.test("openStore() instances that start together share one store, its locks and queues", async () => {
  using kv = await Deno.openKv(":memory:");
  const stores = await Promise.all([0, 1, 2, 3].map(() => openStore({ kv })));
  const seen: string[] = [];
  const watching = (async () => {
    for await (const { events } of stores[0].client.watch("count", { startRevision: 1 })) {
      if (seen.push(events[0].kv.text()) === 20) break;
    }
  })();
  await Promise.all(stores.map(async ({ client }) => {
    for (let i = 0; i < 5; i++) {
      await lock(client, "counter", async () => {
        await client.put("count", `${Number((await client.get("count"))?.text() ?? 0) + 1}`);
      });
    }
  }));
  await watching;
  assertEquals(seen, Array.from({ length: 20 }, (_, i) => `${i + 1}`));
  const dequeued = new Queue(stores[1].client, "jobs").dequeue();
  await new Queue(stores[2].client, "jobs").enqueue("job");
  assertEquals((await dequeued).text(), "job");
  await Promise.all(stores.map((store) => store.close()));

  await using later = await openStore({ kv });
  await using other = await openStore({ kv, name: "other" });
  assertEquals((await later.client.get("count"))?.text(), "20");
  assertEquals(await other.client.get("count"), null);
});

Deno.test("Store.fetch() serves nothing without authentication or the opt-out", async () => {
  using kv = await Deno.openKv(":memory:");
  await using closed = await openStore({ kv });
  await using open = await openStore({ kv, allowUnauthenticated: true });
  const put = { key: btoa("k"), value: btoa("v") };
  const refused = await post(closed, "/v3/kv/put", put);
  assertEquals(refused.status, 403);
  assertStringIncludes(refused.text, "rootPassword or allowUnauthenticated");
  assertEquals((await closed.fetch(new Request("http://localhost/kvorum/v1"))).status, 403);
  assertEquals(await closed.client.get("k"), null);
  assertEquals((await post(open, "/v3/kv/put", put)).status, 200);
  assertEquals((await post(open, "/v3/kv/put", put, { origin: "https://a.example" })).status, 403);
});

Deno.test("Store.fetch() enforces users and roles on every instance", async () => {
  using _hashes = cheapHashes();
  using kv = await Deno.openKv(":memory:");
  await using earlier = await openStore({ kv });
  const [a, b] = await Promise.all([0, 1].map(() => openStore({ kv, rootPassword: "secret" })));
  await using served = serve(a);
  await using _b = b;
  await new Roles(b.client).add("reader");
  await new Roles(b.client).grant("reader", "read", { prefix: "public/" });
  await new Users(b.client).add("ann", "word");
  await new Users(b.client).grant("ann", "reader");
  await b.client.put("public/k", "1");

  const login = await post(earlier, "/v3/auth/authenticate", { name: "ann", password: "word" });
  await using ann = connect(served.url, { token: JSON.parse(login.text).token });
  assertEquals((await ann.get("public/k"))?.text(), "1");
  await assertRejects(() => ann.put("public/k", "2"), KvorumError, "permission denied");
  await using anonymous = connect(served.url, { deadlineMs: 500 });
  await assertRejects(() => anonymous.get("public/k"), KvorumError);

  await authDisable(a.client);
  await until(() => anonymous.status.state !== "connected");
  await assertRejects(() => anonymous.put("k", "1"), KvorumError);
  assertEquals(await a.client.get("k"), null);
});

Deno.test("a sleeping instance gives an open connection no access once authentication is off", async () => {
  using kv = await Deno.openKv(":memory:");
  await using admin = await openStore({ kv, rootPassword: "secret" });
  await using served = serve(await openStore({ kv, pollIntervalMs: 1 }));
  await using anonymous = connect(served.url, { deadlineMs: 500 });
  await until(() => anonymous.status.state === "connected");
  await authDisable(admin.client);
  // The staleness bound is 5 ms.
  await sleep(10);
  await assertRejects(() => anonymous.put("k", "v"), KvorumError);
  assertEquals(await admin.client.get("k"), null);
});

Deno.test("Store.fetch() logs in a user whose bcrypt hash was imported from etcd", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv, allowUnauthenticated: true });
  const hashedPassword = btoa(await hash("secret", 4));
  await new Users(store.client).add("root", "replaced");
  await post(store, "/v3/auth/user/changepw", { name: "root", hashedPassword });
  await new Users(store.client).grant("root", "root");
  await authEnable(store.client);
  const logIn = (password: string) =>
    post(store, "/v3/auth/authenticate", { name: "root", password });
  assertStringIncludes((await logIn("secret")).text, '"token"');
  assertStringIncludes((await logIn("wrong")).text, "authentication failed");
});

Deno.test("Store.connect() never gives full access to a client with credentials", async () => {
  using _hashes = cheapHashes();
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv });
  for (const options of [{ token: undefined }, { token: "" }, { user: "" }, { password: "x" }]) {
    assertThrows(() => store.connect(options as object), TypeError, "must not be empty");
  }
  await using early = store.connect({ user: "ann", password: "unchecked", deadlineMs: 1_000 });
  await early.get("k", { deadlineMs: 30_000 });
  await (await openStore({ kv, rootPassword: "secret" })).close();
  await assertRejects(() => early.put("k", "v"), KvorumError);
  await using empty = store.connect({ token: () => "", deadlineMs: 1_000 });
  await assertRejects(() => empty.put("k", "v"), KvorumError);
  await using root = store.connect({ user: "root", password: "secret" });
  assertEquals(await root.get("k"), null);
});

Deno.test("Store.fetch() throttles failed logins by the client's address", async () => {
  using _hashes = cheapHashes();
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv, rootPassword: "secret" });
  const logIn = async (hostname: string, password: string) => {
    const init = { method: "POST", body: JSON.stringify({ name: "root", password }) };
    const request = new Request("http://localhost/v3/auth/authenticate", init);
    return await (await store.fetch(request, { remoteAddr: { hostname } })).text();
  };
  let guess = 0;
  await until(async () => (await logIn("192.0.2.1", `${guess++}`)).includes("too many requests"));
  assertStringIncludes(await logIn("192.0.2.2", "secret"), '"token"');
});

Deno.test("a read replica follows a serverless store", async () => {
  using _hashes = cheapHashes();
  using kv = await Deno.openKv(":memory:");
  await using writer = await openStore({ kv, rootPassword: "secret" });
  await using served = serve(await openStore({ kv }));
  await using replica = await ReadReplica.open({
    endpoints: [served.url],
    user: "root",
    password: "secret",
    select: { prefix: "shop/" },
  });
  await writer.client.put("shop/price", "7");
  await until(async () => await replica.client.get("shop/price", { serializable: true }) !== null);
});

Deno.test("an oversized request is rejected with the limit named", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv });
  await store.client.put("k", new Uint8Array(749_990));
  for (const size of [750_000, 1_600_000, 20_000_000]) {
    const error = await assertRejects(
      () => store.client.put("k", new Uint8Array(size)),
      KvorumError,
    );
    assertStringIncludes(error.message, "the limit on Deno KV is 750000");
    assertEquals([error.code, error.retryable], ["INVALID_ARGUMENT", false]);
  }
  assertEquals((await store.client.get("k"))?.value.length, 749_990);
});

Deno.test("a full store names its quota, and accepts writes again after a delete", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv, quotaBytes: 4_000_000 });
  const value = new Uint8Array(300_000);
  for (let i = 0; i < 40; i++) await store.client.put("overwritten", value);
  const error = await assertRejects(async () => {
    for (let i = 0; i < 20; i++) await store.client.put(`k/${i}`, value);
  }, KvorumError);
  assertStringIncludes(error.message, "the quota is 4000000");
  assertEquals(error.code, "RESOURCE_EXHAUSTED");
  assert((await store.client.delete({ prefix: "k/" })).deleted >= 8);
  await store.client.put("k/0", value);
  assertEquals((await status(store.client)).errors, []);
});

Deno.test("openStore() names an invalid option", async () => {
  using kv = await Deno.openKv(":memory:");
  const cases: [object | undefined, string][] = [
    [undefined, "exactly one of the options kv and database"],
    [{ kv: Promise.resolve(kv) }, "await the result of openKv()"],
    [{ kv, name: "a/b" }, 'store name "a/b"'],
    [{ kv, rootPassword: "" }, "rootPassword"],
    [{ kv, allowUnauthenticated: "false" }, "allowUnauthenticated"],
    [{ kv, quotaBytes: NaN }, "quotaBytes"],
    [{ kv, featureLevel: 99 }, "featureLevel"],
    [{ kv, password: "x" }, "Unknown option password"],
  ];
  for (const [options, text] of cases) {
    await assertRejects(() => openStore(options as StoreOptions), TypeError, text);
  }
});
