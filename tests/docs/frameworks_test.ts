/** The adapters of the frameworks guide, in the libraries that they are written for. */
import { assert, assertEquals } from "@std/assert";
import { once } from "node:events";
import { pathToFileURL } from "node:url";
import { TestCluster } from "../../src/testing/mod.ts";
import { run } from "../../tools/release/npm_package.ts";
import { Workerd } from "../integrations/cloudflare/workerd.ts";
import { npmPackage, npmProgram } from "../runtimes/npm_program.ts";
import { runtimesIgnored as ignore } from "../runtimes/runtimes.ts";
import { bundleProgram } from "../support/bundle_program.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { forbidWarnings, warningsIn } from "../support/warnings.ts";
import { AUTH_STORAGE, AUTH_WORKER, EXPRESS, importBlock, UNSTORAGE } from "./framework_blocks.ts";
import { loadPackage } from "./load_package.ts";

/** Bundles the guide's Worker with its adapter, Kvorum and better-auth. */
async function bundleAuthWorker(): Promise<string> {
  const directory = tempDirectory();
  const write = (name: string, text: string) => Deno.writeTextFile(`${directory}/${name}`, text);
  await write(
    "exports.js",
    `export { namespaced } from "@kvorum/kvorum";
     export { connectObject, KvorumObject } from "@kvorum/kvorum/cloudflare";`,
  );
  await write("kvorum.js", await bundleProgram(pathToFileURL(`${directory}/exports.js`)));
  await write("auth_storage.js", AUTH_STORAGE);
  await write("worker.js", AUTH_WORKER);
  await Deno.symlink(
    `${await npmPackage("better-auth", "1.7.33")}/..`,
    `${directory}/node_modules`,
  );
  return await run(await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild"), [
    "worker.js",
    "--bundle",
    "--format=esm",
    "--conditions=workerd,worker",
    "--log-level=error",
    "--external:cloudflare:*",
    "--external:node:*",
    "--alias:@kvorum/kvorum=./kvorum.js",
    "--alias:@kvorum/kvorum/cloudflare=./kvorum.js",
  ], { cwd: directory });
}

/** Checks that `key` expires in `seconds`, less the time that a slow test takes. */
async function assertExpiresIn(client, key: string, seconds: number): Promise<void> {
  const left = (await client.getWithTtl(key))?.remainingSeconds;
  assert(left > seconds - 100 && left <= seconds, `${key} expires in ${left} s`);
}

const cookieOf = (response: Response) => response.headers.getSetCookie()[0].split(";")[0];

Deno.test("frameworks.md: better-auth runs in a Worker", { ignore }, async (t) => {
  const origin = "https://app.example";
  await using workerd = await Workerd.start(
    await bundleAuthWorker(),
    { KVORUM: "KvorumObject" },
    { BETTER_AUTH_URL: origin, BETTER_AUTH_SECRET: crypto.randomUUID() },
    [],
    ["nodejs_compat"],
  );
  async function request(path: string, { cookie = "", address = "192.0.2.1", body = undefined }) {
    const response = await fetch(`${workerd.url}/api/auth/${path}`, {
      method: body === undefined ? "GET" : "POST",
      headers: { origin, cookie, "cf-connecting-ip": address, "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    const text = await response.text();
    assert(response.ok || response.status === 429, `${response.status} ${text}\n${workerd.log}`);
    return { response, result: JSON.parse(text) };
  }

  await t.step("a session lasts from sign-up to sign-out, through a restart", async () => {
    const body = { name: "Ann", email: "ann@app.example", password: "correct horse" };
    const cookie = cookieOf((await request("sign-up/email", { body })).response);
    await workerd.restart();
    assertEquals((await request("get-session", { cookie })).result.user.email, body.email);
    await request("sign-out", { cookie, body: {} });
    assertEquals((await request("get-session", { cookie })).result, null);
  });

  await t.step("50 racing requests cannot exceed the rate limit", async () => {
    const statusFor = async (address) => (await request("ok", { address })).response.status;
    const statuses = await Promise.all(Array.from({ length: 50 }, () => statusFor("192.0.2.2")));
    assertEquals(statuses.sort(), [...Array(20).fill(200), ...Array(30).fill(429)]);
    assertEquals(await statusFor("192.0.2.3"), 200);
  });
  assertEquals(warningsIn(workerd.log), []);
});

Deno.test("frameworks.md: better-auth's tokens are used once, and its keys expire", async () => {
  using _warnings = forbidWarnings();
  await using cluster = await TestCluster.start({ members: 1 });
  const { client } = cluster;
  const storage = (await importBlock(AUTH_STORAGE)).authStorage(client);
  await storage.set("token", "secret", 600);
  await assertExpiresIn(client, "auth/token", 600);
  const taken = await Promise.all([1, 2, 3].map(() => storage.getAndDelete("token")));
  assertEquals(taken.sort(), [null, null, "secret"]);

  assertEquals([await storage.increment("hits", 600), await storage.increment("hits", 9)], [1, 2]);
  await assertExpiresIn(client, "auth/hits", 600);
  await storage.set("ending", "session", 0);
  const ending = await client.getWithTtl("auth/ending");
  assert(ending === null || Number.isFinite(ending.remainingSeconds));
});

Deno.test("frameworks.md: the driver works in unstorage", { ignore }, async () => {
  using _warnings = forbidWarnings();
  await using cluster = await TestCluster.start({ members: 1 });
  const { client } = cluster;
  const { createStorage } = await loadPackage("unstorage", "1.17.6");
  const driver = (await importBlock(UNSTORAGE)).storageDriver(client);
  const storage = createStorage({ driver });
  await client.put("other", "kept");
  await storage.setItem("users:ann", { age: 7 }, { ttl: 600 });
  await storage.setItems([{ key: "users:bob", value: "" }, { key: "usersettings", value: 0 }]);
  await storage.setItemRaw("logo", Uint8Array.of(0, 255));

  assertEquals(await storage.getItem("users:ann"), { age: 7 });
  assertEquals([await storage.getItem("users:bob"), await storage.getItem("absent")], ["", null]);
  assertEquals([...await storage.getItemRaw("logo")], [0, 255]);
  assertEquals([await storage.hasItem("users:bob"), await storage.hasItem("users")], [true, false]);
  assertEquals(await storage.getKeys("users"), ["users:ann", "users:bob"]);
  assert((await storage.getMeta("users:ann")).ttl > 500);
  assertEquals((await storage.getMeta("users:bob")).ttl, undefined);

  await storage.removeItem("users:ann");
  assertEquals(await storage.getKeys(), ["logo", "users:bob", "usersettings"]);
  await storage.clear();
  assertEquals((await client.range({ all: true })).kvs.map((kv) => kv.name), ["other"]);
});

Deno.test("frameworks.md: the store works in express-session", { ignore }, async () => {
  using _warnings = forbidWarnings();
  await using cluster = await TestCluster.start({ members: 1 });
  const { client } = cluster;
  const express = await loadPackage("express", "5.3.0");
  const session = globalThis.session = await loadPackage("express-session", "1.19.0");
  const store = (await importBlock(EXPRESS)).sessionStore(client);
  const server = express()
    .use(session({ store, secret: "secret", resave: false, saveUninitialized: false }))
    .get("/login", ({ session, query }, response) => {
      if (query.maxAge) session.cookie.maxAge = Number(query.maxAge);
      session.user = "ann";
      response.end();
    })
    .get("/user", ({ session }, response) => response.end(session.user))
    .get("/logout", ({ session }, response) => session.destroy(() => response.end()))
    .listen(0, "127.0.0.1");
  await once(server, "listening");
  await using _ = { [Symbol.asyncDispose]: () => once(server.close(), "close") };
  async function request(path: string, cookie = "") {
    const url = `http://127.0.0.1:${server.address().port}${path}`;
    const response = await fetch(url, { headers: { cookie } });
    return { response, text: await response.text() };
  }
  const stored = async () => (await client.range({ prefix: "sessions/" })).kvs;

  const cookie = cookieOf((await request("/login?maxAge=600000")).response);
  const [{ name }] = await stored();
  await assertExpiresIn(client, name, 600);
  await client.touch(name, { ttlSeconds: 300 });
  assertEquals((await request("/user", cookie)).text, "ann");
  await assertExpiresIn(client, name, 600);

  await request("/logout", cookie);
  assertEquals((await request("/user", cookie)).text, "");
  // Neither a touch that raced with the logout nor an expired cookie leaves a session.
  await store.touch(name.slice("sessions/".length), {
    cookie: { expires: new Date(Date.now() + 600_000) },
  });
  await request("/login?maxAge=-1");
  assertEquals(await stored(), []);

  await request("/login");
  await assertExpiresIn(client, (await stored())[0].name, 86_400);
});
