import { assert, assertEquals, assertRejects } from "@std/assert";
import { KvorumError, rateLimit } from "../../../src/entries/client.ts";
import { testOnBoth, until, watched, withClient } from "../../client/recipes/fixture.ts";

testOnBoth("rateLimit() allows exactly its count of concurrent calls", async ({ client }) => {
  const limit = { count: 10, perSeconds: 60 };
  const permits = await Promise.all(
    Array.from({ length: 30 }, () => rateLimit(client, "r", limit)),
  );
  const allowed = permits.filter(({ isAllowed }) => isAllowed);
  assertEquals(allowed.length, 10);
  assertEquals(allowed.map(({ remaining }) => remaining).sort(), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  assertEquals((await rateLimit(client, "another", limit)).remaining, 9);
  assertEquals((await client.leases.list()).length, 2);
});

Deno.test("rateLimit() starts a new window when its lease ends", () =>
  withClient(async ({ client }) => {
    const limit = { count: 1, perSeconds: 60 };
    const isAllowed = async () => (await rateLimit(client, "r", limit)).isAllowed;
    assertEquals([await isAllowed(), await isAllowed()], [true, false]);
    const [lease] = await client.leases.list();
    await client.leases.revoke(lease);
    assertEquals([await isAllowed(), await isAllowed()], [true, false]);
    assertEquals(await rateLimit(client, "closed", { count: 0, perSeconds: 1 }), {
      isAllowed: false,
      remaining: 0,
      retryAfterMs: Infinity,
      resetAfterMs: 0,
    });
    await assertRejects(() => rateLimit(client, "r", { count: 1 } as typeof limit), TypeError);
  }));

Deno.test("rateLimit() rejects a name whose key holds other data, and leaves it unchanged", () =>
  withClient(async ({ client }) => {
    for (const [value, ttlSeconds] of [["data"], [""], ["lasting"], ["data", 60]]) {
      const { revision } = await client.put("r", value, { ttlSeconds });
      for (const peek of [false, true]) {
        const call = () => rateLimit(client, "r", { count: 3, perSeconds: 60, peek });
        assertEquals((await assertRejects(call, Error, "other data")).code, "FAILED_PRECONDITION");
      }
      assertEquals((await client.get("r")).modRevision, revision);
    }
  }));

Deno.test("rateLimit() charges a cost, and peeks without writing", () =>
  withClient(async ({ client, member }) => {
    const call = async (options) =>
      Object.values(await rateLimit(client, "r", { count: 10, perSeconds: 60, ...options }));
    assertEquals([await call({ peek: true }), member.proposed], [[true, 10, 0, 0], 0]);
    assertEquals(await call({ cost: 4 }), [true, 6, 0, 60_000]);
    assertEquals(await call({}), [true, 5, 0, 60_000]);
    assertEquals(await call({ cost: 6 }), [false, 5, 60_000, 60_000]);
    assertEquals(await call({ cost: 11 }), [false, 5, Infinity, 60_000]);
    assertEquals(await call({ cost: 5, peek: true }), [true, 5, 0, 60_000]);
    assertEquals(await call({ cost: 5 }), [true, 0, 0, 60_000]);
    assertEquals(await call({ peek: true }), [false, 0, 60_000, 60_000]);
    member.state.nowMs += 60_000;
    assertEquals(await call({ peek: true }), [true, 10, 0, 0]);
    assertEquals(await call({ cost: 10 }), [true, 0, 0, 60_000]);
    for (const cost of [0, -1, 1.5, "2"]) {
      await assertRejects(() => call({ cost }), TypeError, "cost");
    }
  }));

Deno.test("rateLimit() never exceeds its count under concurrent calls with costs", () =>
  withClient(async ({ client, pass }) => {
    const costs = Array.from({ length: 40 }, (_, i) => 1 + i % 4);
    const limit = { count: 50, perSeconds: 600 };
    const permits = Promise.all(costs.map((cost) => rateLimit(client, "r", { ...limit, cost })));
    await pass(10_000);
    const used = (await permits).reduce(
      (sum, { isAllowed }, i) => sum + (isAllowed ? costs[i] : 0),
      0,
    );
    assert(used > 46 && used <= 50, `${used} used`);
    assertEquals((await rateLimit(client, "r", { ...limit, peek: true })).remaining, 50 - used);
  }));

Deno.test("rateLimit() adds up the costs of calls that overtake a window's first call", () =>
  withClient(async ({ client, connect }) => {
    const limit = { count: 10, perSeconds: 60 };
    const { leases } = client;
    const renew = leases.renew.bind(leases);
    const remaining = [];
    // The first call has been counted when it renews the window's lease.
    leases.renew = async (...request) => {
      remaining.push((await rateLimit(connect(), "r", { ...limit, cost: 3 })).remaining);
      return renew(...request);
    };
    await rateLimit(client, "r", { ...limit, cost: 4 });
    remaining.push((await rateLimit(client, "r", { ...limit, peek: true })).remaining);
    assertEquals(remaining, [3, 3]);
    assertEquals((await rateLimit(client, "r", { ...limit, cost: 4 })).isAllowed, false);
  }));

Deno.test("rateLimit() counts one client's concurrent costs in a few writes", () =>
  withClient(async ({ client, member }) => {
    const limit = { count: 1_000, perSeconds: 600 };
    const costs = [...Array(300).fill(7), 7, 6];
    const permits = await Promise.all(
      costs.map((cost) => rateLimit(client, "r", { ...limit, cost })),
    );
    assertEquals(permits.map(Object.values), [
      ...Array.from({ length: 142 }, (_, i) => [true, 993 - 7 * i, 0, 600_000]),
      ...Array(159).fill([false, 6, 600_000, 600_000]),
      [true, 0, 0, 600_000],
    ]);
    assert(member.proposed < 30, `${member.proposed} proposals`);
  }));

Deno.test("rateLimit() gives up at its deadline if it loses every race", () =>
  withClient(async ({ client, connect, pass }) => {
    const limit = { count: 1e9, perSeconds: 600, cost: 2 };
    const rival = connect();
    const call = client.transport.call.bind(client.transport);
    client.transport.call = async (...request) => {
      await rateLimit(rival, "r", limit);
      return call(...request);
    };
    const losing = rateLimit(client, "r", { ...limit, cost: 1, deadlineMs: 1_000 });
    const state = watched(losing);
    await until(async () => {
      await pass(100);
      return state.isSettled;
    });
    assertEquals((await assertRejects(() => losing, KvorumError)).code, "DEADLINE_EXCEEDED");
  }));

Deno.test("rateLimit() starts the window at the first call, however long the lease grant took", () =>
  withClient(async ({ client, member }) => {
    const { leases } = client;
    const call = client.transport.call.bind(client.transport);
    client.transport.call = async (method, ...rest) => {
      const response = await call(method, ...rest);
      if (method.name.endsWith("/LeaseGrant")) member.state.nowMs += 50_000;
      return response;
    };
    await rateLimit(client, "r", { count: 1, perSeconds: 60 });
    const [lease] = await leases.list();
    assertEquals((await leases.state(lease)).remainingSeconds, 60);
  }));

Deno.test("rateLimit() ends every window on time, and says when to retry", () =>
  withClient(async ({ client, member }) => {
    for (const perSeconds of [1, 1.5, 2, 60]) {
      const call = () => rateLimit(client, `r${perSeconds}`, { count: 2, perSeconds });
      for (let window = 0; window < 3; window++) {
        assertEquals(await call(), {
          isAllowed: true,
          remaining: 1,
          retryAfterMs: 0,
          resetAfterMs: 1_000 * perSeconds,
        });
        if (window === 1) { // A window that is not used up leaves nothing to the next.
          member.state.nowMs += 1_000 * perSeconds;
          continue;
        }
        member.state.nowMs += 1_000 * perSeconds - 250;
        assertEquals(await call(), {
          isAllowed: true,
          remaining: 0,
          retryAfterMs: 0,
          resetAfterMs: 250,
        });
        assertEquals(await call(), {
          isAllowed: false,
          remaining: 0,
          retryAfterMs: 250,
          resetAfterMs: 250,
        });
        member.state.nowMs += 249;
        assertEquals((await call()).retryAfterMs, 1);
        member.state.nowMs += 1;
      }
    }
  }));
