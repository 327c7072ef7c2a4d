import { assertEquals } from "@std/assert";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { op, openStore } from "../../../src/entries/serverless.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

/** A store on SQLite whose wall clock moves only when the test says so. */
async function open(options = {}, paged = false) {
  const time = { wallMs: Date.now() };
  const clock = {
    nowMs: () => PLATFORM_CLOCK.nowMs(),
    wallMs: () => time.wallMs,
    after: (ms, run) => PLATFORM_CLOCK.after(ms, run),
    every: (ms, run) => PLATFORM_CLOCK.every(ms, run),
    defer: (run) => PLATFORM_CLOCK.defer(run),
  };
  const database = sqliteDatabase(`${tempDirectory()}/store.db`, { paged });
  return Object.assign(await openStore({ database, clock, ...options }), { time });
}

const keysOf = async ({ client }) => (await client.range({ prefix: "" })).count;

for (const paged of [false, true]) {
  Deno.test(`a key's own TTL of one second lasts one second, ${paged ? "paged" : "in memory"}`, async () => {
    await using store = await open({}, paged);
    const { client } = store, TTL = { ttlSeconds: 1 };
    await client.increment("counted", TTL);
    await client.put("put", "v", TTL);
    await client.txn().do(op.put("in txn", "v", TTL), op.put("touched", "v")).commit();
    await client.touch("touched", TTL);
    store.time.wallMs += 999;
    assertEquals(await keysOf(store), 4);
    store.time.wallMs += 3;
    assertEquals(await keysOf(store), 0);
    assertEquals((await client.increment("counted", TTL)).value, 1);
  });
}

Deno.test("clockSkewMs delays expiry on SQLite if it is set", async () => {
  await using store = await open({ clockSkewMs: 300 });
  await store.client.increment("n", { ttlSeconds: 1 });
  store.time.wallMs += 1_299;
  assertEquals(await keysOf(store), 1);
  store.time.wallMs += 3;
  assertEquals(await keysOf(store), 0);
});

Deno.test("the JSON routes of counters take each spelling of the TTL", async () => {
  await using store = await open({ allowUnauthenticated: true });
  const post = async (path, body) => {
    const request = { method: "POST", body: JSON.stringify(body) };
    return await (await store.fetch(new Request(`http://localhost/v3/keys/${path}`, request)))
      .json();
  };
  const spellings = [{ TTL: 60 }, { ttl: 60 }, { ttlSeconds: "60" }, { ttl: 5, TTL: 60 }];
  for (const [at, ttl] of spellings.entries()) {
    const [counted, touched, put] = ["a", "b", "c"].map((name) => btoa(name + at));
    await post("increment", { key: counted, ...ttl });
    await post("increment", { key: touched });
    await post("touch", { key: touched, ...ttl });
    await post("txn", { success: [{ request_expiring_put: { key: put, ...ttl } }] });
    for (const key of [counted, touched, put]) assertEquals((await post("get", { key })).TTL, "60");
  }
});
