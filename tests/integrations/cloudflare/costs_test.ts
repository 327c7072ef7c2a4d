/** The calls that a Durable Object serves in one request and one commit. */
import { assert, assertEquals } from "@std/assert";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { until } from "../../support/until.ts";
import { Workerd } from "./workerd.ts";

Deno.test("A Durable Object serves a recipe's steps together", { ignore }, async (t) => {
  const script = await bundleProgram(new URL("./costs_worker.js", import.meta.url));
  await using workerd = await Workerd.start(script, { Store: "Store" });
  const run = (action: string, object: string, parameters: unknown = null) =>
    workerd.run(action, object, JSON.stringify(parameters));

  await t.step(
    "each use takes its requests and commits, and sets no alarm of its own",
    async () => {
      const expected = {
        "put in a transaction": [1, 1],
        "put with ttlSeconds": [1, 1],
        "put with ttlSeconds, same key": [1, 1],
        "set if absent, with ttlSeconds": [1, 1],
        "increment, with ttlSeconds": [1, 1],
        "touch": [1, 1],
        "lock, uncontended": [2, 2],
        "rateLimit, new visitor": [1, 1],
        "rateLimit, allowed": [1, 1],
        "rateLimit, refused": [1, 0],
      };
      for (const [at, [use, [requests, commits]]] of Object.entries(expected).entries()) {
        const object = `Store/use${at}`;
        await run("use", object, { use, n: 0, ttlSeconds: 600 });
        const before = await run("meter", object);
        await run("use", object, { use, n: 1, ttlSeconds: 600 });
        const after = await run("meter", object);
        const spent = ["requests", "commits", "rows"].map((name) => after[name] - before[name]);
        assertEquals(spent, [requests, commits, 2 * commits], use);
      }
    },
  );

  await t.step("a job that runs from the alarm takes five commits and one alarm", async () => {
    const use = "job, enqueued and run from the alarm";
    const runJob = async (n: number) => {
      await run("use", "Store/job", { use, n });
      await until(async () => (await run("meter", "Store/job")).runs > n);
      await until(async () => await run("leaseCount", "Store/job") === 0);
      return await run("meter", "Store/job");
    };
    const [before, after] = [await runJob(0), await runJob(1)];
    // The enqueue, the lease, the claim, the outcome and the revocation.
    assertEquals([after.commits - before.commits, after.alarms - before.alarms], [5, 1]);
  });

  await t.step(
    "trimming the log bills no row per entry, and works beside an open cursor",
    async () => {
      assertEquals(await run("checkpoint", "Store/trimmed", false), 0);
      const { rows } = await run("meter", "Store/trimmed");
      assert(rows < 2.5 * 200, `${rows}`);
      assertEquals(await run("checkpoint", "Store/cursor", true), 0);
    },
  );

  await t.step(`an expiring put keeps one lease per key`, async () => {
    const object = `Store/put`;
    assertEquals(await run("put", object, ["k", "1", { ttlSeconds: 600 }]), null);
    assertEquals(await run("put", object, ["k", "2", { ttlSeconds: 600 }]), null);
    assertEquals(await run("put", object, ["k", "3", { ttlSeconds: 600, previous: true }]), "2");
    assertEquals([await run("keys", object), await run("leaseCount", object)], [["app/k"], 1]);
  });

  await t.step(`an expiring put revokes no lease that is in use`, async () => {
    const object = `Store/leased`;
    await run("replaceLeased", object);
    assertEquals(await run("keys", object), ["other", "own", "shared"]);
    assertEquals(await run("leaseCount", object), 4);
  });

  await t.step(`concurrent calls get exactly a limit's count`, async () => {
    const object = `Store/limit`;
    const limit = { count: 20, perSeconds: 600 };
    const costs = Array.from({ length: 30 }, (_, i) => i % 5 === 0 ? 3 : 1);
    const permits = await run("rateLimits", object, costs.map((cost) => ({ ...limit, cost })));
    assertEquals(costs.filter((_, i) => permits[i].isAllowed).reduce((a, b) => a + b), 20);
    const [{ isAllowed, remaining, retryAfterMs, resetAfterMs }] = await run(
      "rateLimits",
      object,
      [
        { ...limit, peek: true },
      ],
    );
    assertEquals([isAllowed, remaining, retryAfterMs], [false, 0, resetAfterMs]);
    assert(resetAfterMs > 0 && resetAfterMs <= 600_000);
    assertEquals([await run("keys", object), await run("leaseCount", object)], [["app/limit"], 1]);
    await run("put", object, ["limit", "data"]);
    assertEquals(await run("rateLimits", object, [limit]), ["FAILED_PRECONDITION"]);
  });

  await t.step("a call whose response is lost is counted once", async () => {
    for (const remaining of [2, 1, 0]) {
      await run("loseResponse", "Store/lost");
      const [permit] = await run("rateLimits", "Store/lost", [{ count: 3, perSeconds: 600 }]);
      assertEquals([permit.isAllowed, permit.remaining], [true, remaining]);
    }
  });

  await t.step("a window ends on time, and the next one begins", async () => {
    const call = async () =>
      (await run("rateLimits", "Store/ends", [{ count: 1, perSeconds: 1 }]))[0];
    const startMs = Date.now();
    assert((await call()).isAllowed);
    await until(async () => (await call()).isAllowed);
    assert(Date.now() - startMs >= 1_000);
  });
});
