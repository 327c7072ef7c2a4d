/** The packed package's `TestCluster` under the fake timers of the real Vitest. */
import { assert, assertMatch } from "@std/assert";
import { npmPackage } from "../runtimes/npm_program.ts";
import { newestNode, runtimesIgnored as ignore } from "../runtimes/runtimes.ts";
import { installedPackage } from "../support/bundle_program.ts";

const CASES = `
import { afterEach, expect, test, vi } from "vitest";
import { Session } from "@kvorum/kvorum";
afterEach(() => vi.useRealTimers());

async function check(cluster) {
  const { client } = cluster;
  await client.put("session", "", { ttlSeconds: 120 });
  expect(await client.get("session")).not.toBeNull();
  const watch = client.watch("session");
  await watch.opened();
  vi.advanceTimersByTime(125_000);
  for await (const _ of watch) break;
  expect(await client.get("session")).toBeNull();
  if (cluster.size > 1) await cluster.stop(cluster.leader);
  vi.useRealTimers();
  await client.put("later", "");
  await cluster.close();
}

test("a key has expired as soon as fake time has passed", async () => {
  vi.useFakeTimers({ shouldAdvanceTime: true });
  const cluster = await TestCluster.start({ members: 1 });
  await cluster.client.put("session", "", { ttlSeconds: 10 });
  await vi.advanceTimersByTimeAsync(15_000);
  expect(await cluster.client.get("session")).toBeNull();
  await cluster.close();
});

const setReal = setTimeout;
test("real time does not replace a later advance", async () => {
  vi.useFakeTimers();
  const cluster = await TestCluster.start({ members: 1 });
  await new Promise((resolve) => setReal(resolve, 600));
  const before = cluster.client.clock.nowMs();
  vi.advanceTimersByTime(2_000);
  expect(cluster.client.clock.nowMs() - before).toBeGreaterThan(1_800);
  await cluster.close();
});

for (const advance of ["advanceTimersByTimeAsync", "advanceTimersByTime"]) {
  test(advance + " skips an hour with few messages, and expires a key", async () => {
    vi.useFakeTimers();
    let deliveries = 0;
    const cluster = await TestCluster.start({ onDelivery: () => deliveries++ });
    await cluster.client.put("hour", "", { ttlSeconds: 3_600 });
    await cluster.client.put("day", "", { ttlSeconds: 86_400 });
    const watch = cluster.client.watch("hour");
    await watch.opened();
    for (let minute = 0; minute < 60; minute++) await vi[advance](60_000);
    await vi[advance](1_000);
    for await (const _ of watch) break;
    const { kvs } = await cluster.client.range({ all: true });
    expect(kvs.map(({ name }) => name)).toEqual(["day"]);
    // A heartbeat every 20 ms would make 720,000 deliveries.
    expect(deliveries).toBeLessThan(72_000);
    await cluster.close();
  });
}

test("a session outlasts an asynchronous advance, and an election then runs on time", async () => {
  vi.useFakeTimers();
  const cluster = await TestCluster.start();
  const session = await Session.open(cluster.client);
  await vi.advanceTimersByTimeAsync(900_000);
  expect(session.lost.aborted).toBe(false);
  await session.close();
  await vi.advanceTimersByTimeAsync(300_000);
  const old = cluster.leader;
  cluster.isolate(old);
  await vi.advanceTimersByTimeAsync(3_000);
  expect([0, 1, 2].filter((index) => index !== old)).toContain(cluster.leader);
  await cluster.close();
});

test("a partition in the middle of a long advance fails no call, and costs no session", async () => {
  vi.useFakeTimers();
  const cluster = await TestCluster.start();
  const old = cluster.leader;
  const client = cluster.connect({}, (old + 1) % 3);
  const session = await Session.open(client);
  let outcome = "pending";
  setTimeout(() => {
    cluster.isolate(old);
    client.put("after", "").then(() => outcome = "stored", (error) => outcome = error.code);
  }, 120_000);
  await vi.advanceTimersByTimeAsync(135_000);
  expect({ outcome, isLost: session.lost.aborted }).toEqual({ outcome: "stored", isLost: false });
  await cluster.close();
});

for (const members of [1, 3]) {
  test("a key has expired right after a long advance just past its TTL", async () => {
    vi.useFakeTimers();
    const cluster = await TestCluster.start({ members });
    await cluster.client.put("session", "", { ttlSeconds: 600 });
    await vi.advanceTimersByTimeAsync(600_110);
    expect(await cluster.client.get("session")).toBeNull();
    await cluster.close();
  });

  test.for([false, true])("a watch sees each expiry on time in a long advance", async (isNested) => {
    vi.useFakeTimers();
    const cluster = await TestCluster.start({ members });
    const { client } = cluster;
    const TTLS = [140, 150, 151];
    for (const ttlSeconds of TTLS) await client.put(String(ttlSeconds), "", { ttlSeconds });
    const watch = client.watch({ all: true });
    await watch.opened();
    let eventCount = 0;
    const watching = (async () => {
      for await (const _ of watch) if (++eventCount === TTLS.length) break;
    })();
    // With shouldAdvanceTime, a real timer advances the clock like this at any moment.
    if (isNested) setTimeout(() => vi.advanceTimersByTime(0), 1_000);
    const seen = [];
    for (const seconds of TTLS) setTimeout(() => seen.push(eventCount), seconds * 1_000 + 110);
    await vi.advanceTimersByTimeAsync(152_000);
    await watching;
    expect(seen).toEqual([1, 2, 3]);
    await cluster.close();
  });
}

// Jest fakes microtasks by default.
const toFake = ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance", "queueMicrotask"];
for (const members of [1, 3]) {
  for (const options of [{}, { shouldAdvanceTime: true }, { toFake }]) {
    test("fake timers before the start", async () => {
      vi.useFakeTimers(options);
      await check(await TestCluster.start({ members }));
    });
    test("fake timers after the start", async () => {
      const cluster = await TestCluster.start({ members });
      vi.useFakeTimers(options);
      await check(cluster);
    });
  }
}`;

const FILES = {
  "imported.test.js": `import { TestCluster } from "@kvorum/kvorum/testing";${CASES}`,
  "faked_first.test.js": `vi.useFakeTimers();
    const { TestCluster } = await import("@kvorum/kvorum/testing");
    vi.useRealTimers();${CASES}`,
};

Deno.test("TestCluster runs under vi.useFakeTimers()", { ignore }, async () => {
  const cwd = await installedPackage();
  const vitest = await npmPackage("vitest", "4.1.12");
  await Deno.symlink(vitest, `${cwd}/node_modules/vitest`);
  for (const [name, text] of Object.entries(FILES)) {
    await Deno.writeTextFile(`${cwd}/${name}`, text);
  }
  const args = [`${vitest}/vitest.mjs`, "run", "--testTimeout=60000"];
  const options = { args, cwd, env: { NO_COLOR: "1" }, stdin: "null" } as const;
  const { success, stdout, stderr } = await new Deno.Command(await newestNode(), options).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  assert(success, output);
  assertMatch(output, /Tests +48 passed \(48\)/);
});
