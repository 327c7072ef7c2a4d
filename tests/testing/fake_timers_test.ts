/** The packed package's `TestCluster` under the fake timers of the real Vitest. */
import { assert, assertMatch } from "@std/assert";
import { npmPackage } from "../runtimes/npm_program.ts";
import { node, runtimesIgnored as ignore } from "../runtimes/runtimes.ts";
import { installedPackage } from "../support/bundle_program.ts";

const CASES = `
import { afterEach, expect, test, vi } from "vitest";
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

test("after an advance, calls keep their order, and pending timers skip no further", async () => {
  vi.useFakeTimers();
  const cluster = await TestCluster.start({ members: 1 });
  const [first, second] = [cluster.connect(), cluster.connect()];
  await first.put("session", "", { ttlSeconds: 45 });
  await second.get("session");
  await vi.advanceTimersByTimeAsync(30_000);
  await Promise.all([first.put("last", "first"), second.put("last", "second")]);
  expect((await first.get("last")).text()).toBe("second");
  const before = Date.now();
  await vi.runOnlyPendingTimersAsync();
  expect(Date.now() - before).toBeLessThan(15_000);
  await cluster.close();
});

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
  const vitest = await npmPackage("vitest", "5.1.2");
  await Deno.symlink(vitest, `${cwd}/node_modules/vitest`);
  for (const [name, text] of Object.entries(FILES)) {
    await Deno.writeTextFile(`${cwd}/${name}`, text);
  }
  const args = [`${vitest}/vitest.mjs`, "run", "--testTimeout=60000"];
  const options = { args, cwd, env: { NO_COLOR: "1" }, stdin: "null" } as const;
  const { success, stdout, stderr } = await new Deno.Command(await node(), options).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  assert(success, output);
  assertMatch(output, /Tests +30 passed \(30\)/);
});
