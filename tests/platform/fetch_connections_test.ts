import { assertEquals, assertNotStrictEquals, assertStrictEquals } from "@std/assert";
import { FetchConnections } from "../../src/platform/fetch_connections.ts";
import { ManualClock } from "../support/manual_clock.ts";

function rig() {
  const clock = new ManualClock();
  const connections = new FetchConnections(clock);
  /** Makes a request that ends with a status, or fails. Returns Deno's pool for it, if any. */
  async function poolOf(
    status: number | "aborted" | "refused",
    durationMs = 0,
    url = "https://a/path",
    isLocalRead = false,
  ) {
    let pool;
    const responding = connections.fetch(url, (init) => {
      pool = init?.client;
      clock.advance(durationMs);
      if (status === "refused") return Promise.reject(new TypeError("fetch failed"));
      return status === "aborted"
        ? Promise.reject()
        : Promise.resolve(new Response("", { status }));
    }, isLocalRead);
    await Promise.allSettled([responding]);
    return pool;
  }
  return { clock, connections, poolOf, [Symbol.dispose]: () => connections.close() };
}

Deno.test("FetchConnections keeps the runtime's connection while that works", async () => {
  using it = rig();
  for (const [status, durationMs] of [[200, 60_000], ["aborted", 100], [404, 5_000], [503, 0]]) {
    await it.poolOf(status, durationMs);
  }
  await it.poolOf("aborted", 5_000, "https://other");
  await it.poolOf("aborted", 5_000, "http://a");
  assertEquals([await it.poolOf(200), await it.poolOf(200, 0, "http://a")], [undefined, undefined]);
});

for (const [failure, url] of [["aborted", "https://a"], [503, "https://a"], [503, "http://a"]]) {
  Deno.test(`FetchConnections leaves a connection after many short failures (${failure} at ${url})`, async () => {
    using it = rig();
    let previous;
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 4; i++) assertStrictEquals(await it.poolOf(failure, 500, url), previous);
      const next = await it.poolOf(200, 0, url);
      assertNotStrictEquals(next, previous);
      previous = next;
    }
  });
}

Deno.test("FetchConnections replaces a connection once for all its silent streams", async () => {
  using it = rig();
  await it.poolOf(200);
  it.connections.onSilence("https://a");
  const pool = await it.poolOf(200);
  it.clock.advance(1_000);
  it.connections.onSilence("https://a");
  assertNotStrictEquals(pool, undefined);
  assertStrictEquals(await it.poolOf(200), pool);
});

Deno.test("FetchConnections keeps a replacement when an older request times out", async () => {
  using it = rig();
  const older = Promise.withResolvers<Response>();
  const responding = it.connections.fetch("https://a/path", () => older.promise);
  await it.poolOf("aborted", 3_000);
  const pool = await it.poolOf(200);
  older.reject();
  await Promise.allSettled([responding]);
  assertNotStrictEquals(pool, undefined);
  assertStrictEquals(await it.poolOf(200), pool);
});

Deno.test("FetchConnections keeps the runtime's route through refused connections", async () => {
  using it = rig();
  for (let i = 0; i < 10; i++) assertEquals(await it.poolOf("refused", 500), undefined);
  assertEquals(await it.poolOf(200), undefined);
});

Deno.test("FetchConnections gives up a replacement that cannot connect", async () => {
  using it = rig();
  await it.poolOf("aborted", 3_000);
  assertNotStrictEquals(await it.poolOf("refused"), undefined);
  assertEquals(await it.poolOf(200), undefined);
});

Deno.test("FetchConnections leaves a connection on which only local reads succeed", async () => {
  using it = rig();
  for (let i = 0; i < 4; i++) {
    assertEquals(await it.poolOf(200, 0, "https://a", true), undefined);
    await it.poolOf(503, 500);
  }
  assertNotStrictEquals(await it.poolOf(200), undefined);
});

Deno.test("FetchConnections keeps a connection for local reads until they fail", async () => {
  using it = rig();
  await it.poolOf(503);
  for (const status of [200, 200, "aborted"]) {
    assertEquals(await it.poolOf(status, 3_000, "https://a", true), undefined);
  }
  assertNotStrictEquals(await it.poolOf(200), undefined);
});
