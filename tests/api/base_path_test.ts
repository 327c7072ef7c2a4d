import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { checkBasePath } from "../../src/api/base_path.ts";
import { connect, databaseCreate, FetchTransport } from "../../src/client/mod.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import { openStore } from "../../src/host/serverless/mod.ts";
import { loadPackage } from "../docs/load_package.ts";
import { runtimesIgnored as ignore } from "../runtimes/runtimes.ts";

const LISTEN = { hostname: "127.0.0.1", port: 0, onListen() {} };

/** Uses each protocol of the handler at `url`. */
async function checkProtocols(url: string): Promise<void> {
  await using overSocket = connect(url);
  await using overHttp = connect(url, { transport: new FetchTransport([url]) });
  await overSocket.put("url", url);
  assertEquals((await overHttp.get("url")).text(), url);
  assertEquals((await (await fetch(`${url}/health`)).json()).health, "true");
  const denied = await fetch(`${url}/v3/kv/range`, { headers: { origin: "https://a.example" } });
  assertEquals([denied.status, (await denied.json()).code], [403, 7]);
}

Deno.test("checkBasePath() normalizes a path, and rejects other text", () => {
  assertEquals(
    [undefined, "", "/", "/kv", "/a/b/", "/bücher"].map((path) => checkBasePath(path)),
    ["", "", "", "/kv", "/a/b", "/b%C3%BCcher"],
  );
  for (const path of ["kv", "//kv", "/kv/*", "/kv?a", "https://a.example/kv", 7, null]) {
    assertThrows(() => checkBasePath(path), TypeError, "basePath: must be a path such as /kv");
  }
});

Deno.test("A store and a read replica serve below a path in Hono", { ignore }, async () => {
  const { Hono } = await loadPackage("hono", "5.0.10");
  using kv = await Deno.openKv(":memory:");
  await assertRejects(() => openStore({ kv, basePath: "kv" }), TypeError, "basePath");
  const app = new Hono();
  await using server = Deno.serve(LISTEN, app.fetch);
  const origin = `http://127.0.0.1:${server.addr.port}`;
  await using store = await openStore({ kv, allowUnauthenticated: true, basePath: "/kv" });
  app.all("/kv/*", (c) => store.fetch(c.req.raw, c.env));
  app.all("/near/by/*", (c) => replica.fetch(c.req.raw));
  await using replica = await ReadReplica.open({
    endpoints: `${origin}/kv`,
    basePath: "/near/by/",
    allowUnauthenticated: true,
  });
  const { token } = await databaseCreate(store.client, "shop");

  for (const url of [`${origin}/kv`, `${origin}/near/by`]) {
    await checkProtocols(url);
    const response = await fetch(`${url}/kv/shop`, {
      method: "POST",
      headers: { authorization: `Bearer ${token}` },
      body: JSON.stringify({ supportedVersions: [1, 2, 3] }),
    });
    const { endpoints } = await response.json();
    assertEquals(new URL(endpoints[0].url, response.url).href, `${url}/kv/shop/strong`);
  }
  for (const path of ["/kv", "/kv/"]) {
    assertStringIncludes(await (await fetch(origin + path)).text(), "<!doctype html>");
  }
  for (const path of ["/health", "/kvorum/v1", "/"]) {
    const response = await store.fetch(new Request(origin + path));
    assertEquals(response.status, 404);
    assertStringIncludes(await response.text(), "not below basePath /kv");
  }
});
