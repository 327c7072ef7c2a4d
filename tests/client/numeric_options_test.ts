/** Null, NaN and strings in place of a number either do what the caller meant, or throw. */
import { assertEquals, assertRejects } from "@std/assert";
import * as kvorum from "../../src/entries/client.ts";
import { withClient } from "./recipes/fixture.ts";

const { op, Session } = kvorum;

/** Each sets the key `k`, and is given the options. */
const WRITES = {
  put: (client, options) => client.put("k", "1", options),
  "op.put": (client, options) => client.txn().do(op.put("k", "1", options)).commit(),
  transact: (client, options) => kvorum.transact(client, (tx) => tx.put("k", "1", options)),
  typed: (client, options) => kvorum.typed(client).put("k", 1, options),
};

for (const level of [2, 5]) {
  Deno.test(`a write with ttlSeconds: null makes a permanent key, at level ${level}`, () =>
    withClient(async ({ client, member }) => {
      await member.reachLevel(level);
      const increment = (client, options) => client.increment("k", options);
      for (const [name, write] of Object.entries({ ...WRITES, increment })) {
        for (const ttlSeconds of [null, false]) {
          await client.delete("k");
          await write(client, { ttlSeconds });
          assertEquals((await client.getWithTtl("k")).remainingSeconds, null, name);
        }
      }
      const { id } = await client.leases.grant(60);
      await client.put("k", "1", { ttlSeconds: null, lease: id });
      assertEquals((await client.get("k")).lease, id);
    }));
}

Deno.test("a put or a lease takes a numeric string as its TTL, and rejects other text", () =>
  withClient(async ({ client }) => {
    const grant = async (client, { ttlSeconds }) =>
      await client.put("k", "1", { lease: (await client.leases.grant(ttlSeconds)).id });
    for (const [name, write] of Object.entries({ ...WRITES, grant })) {
      await write(client, { ttlSeconds: "59.5" });
      for (const ttlSeconds of [NaN, "1m", {}, "", " ", 0, -1]) {
        const writing = async () => await write(client, { ttlSeconds });
        await assertRejects(writing, TypeError, "Invalid ttlSeconds");
      }
      assertEquals((await client.getWithTtl("k")).remainingSeconds, 60, name);
    }
    await assertRejects(() => client.leases.grant(null), TypeError, "got null");
    await assertRejects(() => client.touch("k", { ttlSeconds: null }), TypeError, "got null");
  }));

Deno.test("a recipe's session has its default TTL for null, and takes a numeric string", () =>
  withClient(async ({ client }) => {
    const ttlOf = async (key) =>
      (await client.leases.state((await client.get(key)).lease)).ttlSeconds;
    const held = ({ key }) => ttlOf(key);
    const recipes = {
      lock: (options) => kvorum.lock(client, "l", options, held),
      tryLock: async (options) => (await kvorum.tryLock(client, "l", options, held)).value,
      semaphore: (options) => kvorum.semaphore(client, "l", { ...options, permits: 1 }, held),
      async lead(options) {
        const ending = new AbortController();
        let ttl;
        await kvorum.lead(client, "l", { ...options, signal: ending.signal }, async (term) => {
          ttl = await held(term);
          ending.abort();
        });
        return ttl;
      },
      async Session(options) {
        await using session = await Session.open(client, options);
        return (await client.leases.state(session.lease)).ttlSeconds;
      },
    };
    for (const [name, run] of Object.entries(recipes)) {
      assertEquals(await run({ ttlSeconds: null }), await run({}), name);
      assertEquals(await run({ ttlSeconds: "30" }), 30, name);
      for (const ttlSeconds of [NaN, "", 0]) {
        await assertRejects(() => run({ ttlSeconds }), TypeError, "Invalid ttlSeconds");
      }
    }
  }));

Deno.test("other numeric options reject null, NaN and strings, unless null selects the default", () =>
  withClient(async ({ client }) => {
    const queue = new kvorum.Queue(client, "q");
    const work = (options) => kvorum.work(client, "q", { untilEmpty: true, ...options }, () => {});
    const rate = { count: 1, perSeconds: 1 };
    const calls = [
      ["deadlineMs revision?", (options) => client.get("k", options)],
      [
        "revision limit minModRevision maxModRevision minCreateRevision maxCreateRevision",
        (options) => client.range("k", options),
      ],
      ["limit pageSize", (options) => client.entries("k", options).next()],
      ["startRevision", (options) => client.watch("k", options).opened()],
      ["by", (options) => client.increment("k", options)],
      ["deadlineMs", (options) => kvorum.lock(client, "l", options, () => {})],
      ["permits", (options) => kvorum.semaphore(client, "l", options, () => {})],
      [
        "count perSeconds cost",
        (options) => kvorum.rateLimit(client, "r", { ...rate, ...options }),
      ],
      ["everySeconds", (options) => kvorum.schedule(client, "s", options, () => {})],
      ["ttlSeconds keysMax", (options) => kvorum.leasing(client, "cache/", options)],
      [
        "ttlSeconds quotaBytes",
        (options) => kvorum.issueToken(client, { permissions: [], ...options }),
      ],
      ["ttlSeconds", (options) => kvorum.databaseTokenAdd(client, "d", options)],
      ["delayMs runAt", (options) => queue.enqueue("job", options)],
      ["priority", ({ priority }) => new kvorum.PriorityQueue(client, "p").enqueue("", priority)],
      ["concurrency? gracePeriodMs? attempts timeoutMs", work],
      ["minMs maxMs", (backoff) => work({ backoff })],
      [
        "deadlineMs connectTimeoutMs silenceTimeoutMs",
        (options) => kvorum.connect(() => Promise.reject(new Error("not dialled")), options),
      ],
    ];
    for (const [names, call] of calls) {
      for (const [, name, takesNull] of names.matchAll(/(\w+)(\?)?/g)) {
        for (const value of [null, NaN, "5"]) {
          const calling = async () => await call({ [name]: value });
          if (value === null && takesNull) await calling();
          else await assertRejects(calling, Error, name, `${name}: ${value}`);
        }
      }
    }
    assertEquals((await client.range({ all: true })).count, 0);
  }));
