/** Calls that send a lease grant together with the write that uses it. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  compare,
  KvorumError,
  lock,
  namespaced,
  op,
  rateLimit,
  semaphore,
  transact,
  tryLock,
} from "../../../../src/entries/client.ts";
import { countBelow, turn, until, withClient } from "../fixture.ts";

/** Routes a client's calls through `intercept`, which gets the method's name and sends the call. */
function intercepting(client, intercept) {
  const call = client.transport.call.bind(client.transport);
  client.transport.call = (method, request, toResult, options) =>
    intercept(
      method.name.replace(/.*\//, ""),
      (changes = {}) => call(method, { ...request, ...changes }, toResult, options),
      options,
    );
}

/** Returns a function that runs an action and lists its calls, one string per round trip. */
function recorder(client) {
  let trips: string[][] = [];
  let pendingCount = 0;
  intercepting(client, (name, send) => {
    if (pendingCount++ === 0) trips.push([]);
    trips.at(-1).push(name);
    return send().finally(() => pendingCount--);
  });
  return async (action) => {
    trips = [];
    await action();
    return trips.map((names) => names.join("+"));
  };
}

const setIfAbsent = (client, value) =>
  client.txn().when(compare.missing("k")).do(op.put("k", value, { ttlSeconds: 60 })).commit();

Deno.test("A lease grant shares the round trip of its write", () =>
  withClient(async ({ client }) => {
    const tripsOf = recorder(client);
    const limit = () => rateLimit(client, "r", { count: 3, perSeconds: 60 });
    const held = ["LeaseGrant+Txn", "LeaseRevoke"];
    const rows = [
      // The first expiring put finds out that the store is below feature level 5.
      [() => client.put("first", "", { ttlSeconds: 60 }), ["Txn", "LeaseGrant+Put"]],
      [() => client.put("a", "", { ttlSeconds: 60 }), ["LeaseGrant+Put"]],
      [() => setIfAbsent(client, ""), ["LeaseGrant+Txn"]],
      [() => lock(client, "l", () => {}), held],
      [() => semaphore(client, "l", { permits: 2 }, () => {}), held],
      [() => tryLock(client, "l", () => {}), ["Range", ...held]],
      [limit, ["Txn", "LeaseGrant+Txn", "LeaseKeepAlive", "Txn"]],
      [limit, ["Txn", "Now+LeaseTimeToLive"]],
      [limit, ["Now+Txn"]],
      [limit, ["Now+Txn"]],
    ];
    for (const [action, trips] of rows) assertEquals(await tripsOf(action), trips, `${action}`);
  }));

Deno.test("lock() reads the line once", () =>
  withClient(async ({ client, connect }) => {
    const waiter = connect();
    const tripsOf = recorder(waiter);
    let waiting;
    await lock(client, "l", async () => {
      assertEquals(await tripsOf(() => tryLock(waiter, "l", () => {})), ["Range"]);
      waiting = tripsOf(() => lock(waiter, "l", () => {}));
      await until(async () => await countBelow(client, "l/") === 2);
    });
    assertEquals(await waiting, ["LeaseGrant+Txn", "Range", "LeaseRevoke"]);
  }));

const GRANTS = {
  "overtakes its grant": async (send) => {
    for (let i = 0; i < 5; i++) await turn();
    return send();
  },
  "is granted another lease ID": (send) => send({ id: 0n }),
};
for (const [situation, grant] of Object.entries(GRANTS)) {
  Deno.test(`A write that ${situation} is applied once, on the granted lease`, () =>
    withClient(async ({ client }) => {
      intercepting(client, (name, send) => name === "LeaseGrant" ? grant(send) : send());
      await client.put("a", "", { ttlSeconds: 60 });
      assert((await setIfAbsent(client, "")).succeeded);
      assertEquals((await rateLimit(client, "r", { count: 3, perSeconds: 60 })).remaining, 2);
      await lock(client, "l", async ({ key }) => {
        const { kvs } = await client.range({ all: true });
        assertEquals(kvs.map(({ name }) => name), ["a", "k", key, "r"]);
        assertEquals(kvs.map(({ version }) => version), [1, 1, 1, 2]);
        assertEquals(new Set(kvs.map(({ lease }) => lease)), new Set(await client.leases.list()));
      });
    }));
}

Deno.test("lock() leaves no entry behind if it is cancelled before the grant's response", () =>
  withClient(async ({ client }) => {
    const stop = new AbortController();
    intercepting(client, async (name, send) => {
      const response = await send();
      if (name !== "LeaseGrant") return response;
      stop.abort();
      throw stop.signal.reason;
    });
    await assertRejects(() => lock(client, "l", { signal: stop.signal }, () => {}), DOMException);
    await until(async () => (await client.leases.list()).length === 0);
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("put() with ttlSeconds and rateLimit() have one deadline for all their requests", () =>
  withClient(async ({ client, sleep }) => {
    await client.put("a", "", { ttlSeconds: 60 });
    const ends = new Set();
    intercepting(client, (_name, send, { deadlineMs }) => {
      ends.add(client.clock.nowMs() + deadlineMs);
      return send().finally(() => sleep(10));
    });
    await client.put("a", "", { ttlSeconds: 60, deadlineMs: 1_000 });
    assertEquals(ends.size, 1);
    await rateLimit(client, "r", { count: 1, perSeconds: 60, deadlineMs: 1_000 });
    assertEquals(ends.size, 2);
  }));

Deno.test("op.put() with ttlSeconds keeps exactly the leases that keys are on", () =>
  withClient(async ({ client: outer }) => {
    const client = namespaced(outer, "app/");
    const ttls = async () => {
      const states = (await client.leases.list()).map((id) => client.leases.state(id));
      return (await Promise.all(states)).map(({ ttlSeconds }) => ttlSeconds).sort();
    };
    assert((await setIfAbsent(client, "first")).succeeded);
    assert(!(await setIfAbsent(client, "second")).succeeded);
    assertEquals([(await client.get("k")).text(), await ttls()], ["first", [60]]);

    const either = op.put("both", "", { ttlSeconds: 40 });
    const txn = client.txn().when(compare.missing("k"))
      .do(op.put("k", "unused", { ttlSeconds: 10 }), either)
      .otherwise(either, op.put("k", "third", { ttlSeconds: 29.5, previous: true }));
    for (const replaced of ["first", "third"]) {
      const { results: [hidden, shown] } = await txn.commit();
      assertEquals([hidden.previous, shown.previous.text()], [null, replaced]);
      assertEquals(await ttls(), [30, 40]);
    }
    await transact(client, (keys) => keys.put("k", "fourth", { ttlSeconds: 50 }));
    assertEquals(await ttls(), [40, 50]);

    await assertRejects(() => client.txn().do(either, either).commit(), KvorumError, "duplicate");
    assertEquals(await ttls(), [40, 50]);
    for (const options of [{ ttlSeconds: NaN }, { ttlSeconds: 5, keepLease: true }]) {
      assertThrows(() => op.put("k", "", options), TypeError, "ttlSeconds");
    }
    const tooLong = () => client.put("k", "", { ttlSeconds: 1e10 });
    assertEquals((await assertRejects(tooLong, KvorumError)).code, "OUT_OF_RANGE");
  }));
