/** What a waiter costs in a long line, and that it still gets its turn there. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { LEVEL_FIRST } from "../../../../src/base/level.ts";
import {
  connect,
  FetchTransport,
  lock,
  LockBusyError,
  namespaced,
  semaphore,
} from "../../../../src/client/mod.ts";
import { TestCluster } from "../../../../src/testing/mod.ts";
import { sized } from "../../../support/size.ts";
import { countBelow, turn, until, withClient } from "../fixture.ts";
import { intercept, keysIn } from "../intercept.ts";

const RECIPES = {
  lock: (client, run) => lock(client, "l", run),
  semaphore: (client, run) => semaphore(client, "l", { permits: 3 }, run),
};
const numbers = (count) => Array.from({ length: count }, (_, i) => i);

/** Adds what a client requests and receives to `cost`. */
function metered(client, cost) {
  intercept(client, async (_method, _request, send) => {
    const response = await send();
    cost.requests++;
    cost.keys += keysIn(response);
    return response;
  });
  const open = client.transport.open.bind(client.transport);
  client.transport.open = (...args) => {
    const stream = open(...args);
    const next = stream.next.bind(stream);
    cost.watches++;
    stream.next = async () => {
      const message = await next();
      cost.events += message?.events?.length ?? 0;
      return message;
    };
    return stream;
  };
  return client;
}

/** Lets a whole line form behind its holders, and then serves it. */
async function costPerWaiter(hold, waiterCount, clientCount) {
  const cost = { requests: 0, keys: 0, watches: 0, events: 0 };
  // Setting a level also puts the member on virtual time. On real time, it would disconnect the
  // clients in a slow run.
  await withClient(async ({ client, connect }) => {
    const clients = numbers(clientCount).map(() => metered(connect(), cost));
    const [formed, tokens] = [Promise.withResolvers(), []];
    const calls = [];
    for (const i of numbers(waiterCount)) {
      calls.push(hold(clients[i % clientCount], async ({ token }) => {
        tokens.push(token);
        await formed.promise;
        await turn();
      }));
      await turn();
    }
    // On a busy machine, a long line takes longer to form than `until` allows.
    while (await countBelow(client, "l/") < waiterCount) await turn();
    formed.resolve();
    await Promise.all(calls);
    // Holders of different permits may start in either order.
    const arrivals = tokens.toSorted((a, b) => a - b);
    assertEquals(tokens.filter((token, i) => arrivals.indexOf(token) >= i + 3), []);
  }, LEVEL_FIRST);
  return Object.fromEntries(Object.entries(cost).map(([name, sum]) => [name, sum / waiterCount]));
}

for (const [name, hold] of Object.entries(RECIPES)) {
  Deno.test(`${name}() costs a waiter no more in a long line`, async () => {
    const short = await costPerWaiter(hold, 100, 10);
    const long = await costPerWaiter(hold, sized(200, 1_000), 10);
    for (const unit of Object.keys(short)) {
      assert(long[unit] > 0 && long[unit] <= 1.2 * short[unit], JSON.stringify({ short, long }));
    }
  });
}

Deno.test("semaphore() shares watches among the waiters of a client", async () => {
  const { watches } = await costPerWaiter(RECIPES.semaphore, 50, 1);
  assert(watches < 2, `${watches} watches per waiter`);
});

Deno.test("semaphore() takes one connection for its wait over fetch", async () => {
  await using cluster = await TestCluster.start({ members: 1 });
  const urls = ["http://member-0:2379"];
  const fetch = (request) => cluster.member(0).fetch(request);
  await using client = connect(urls, { transport: new FetchTransport(urls, { fetch }) });
  const [options, released] = [{ permits: 6, ttlSeconds: 600 }, Promise.withResolvers()];
  const calls = numbers(20).map(() =>
    semaphore(cluster.client, "l", options, () => released.promise)
  );
  await until(async () => await countBelow(client, "l/") === 20);
  const cost = { requests: 0, keys: 0, watches: 0, events: 0 };
  calls.push(semaphore(metered(client, cost), "l", options, () => {}));
  await until(() => cost.watches > 0);
  released.resolve();
  await Promise.all(calls);
  assertEquals(cost.watches, 1);
});

Deno.test("semaphore() serves a long line past slow holders, cancelled waiters and data", () =>
  withClient(async ({ client }) => {
    const [releases, started, calls] = [[], [], []];
    const cancel = new AbortController();
    const isCancelled = (i) => i % 7 === 5;
    for (const i of numbers(40)) {
      if (i === 30) { for (const n of numbers(20)) await client.put(`l/data${n}`, ""); }
      const before = await countBelow(client, "l/");
      const options = { permits: 3, signal: isCancelled(i) ? cancel.signal : undefined };
      const run = () => {
        started.push(i);
        return new Promise((resolve) => releases.push(resolve));
      };
      calls.push(semaphore(client, "l", options, run).catch((error) => error.name));
      await until(async () => await countBelow(client, "l/") > before);
    }
    cancel.abort();
    const expected = numbers(40).filter((i) => !isCancelled(i));
    for (let count = 3; count <= expected.length; count++) {
      await until(() => started.length >= count);
      await turn();
      assertEquals(started, expected.slice(0, count));
      // The oldest, the middle and the newest holder take turns to leave.
      const [release] = releases.splice(count % 3, 1);
      release();
    }
    for (const release of releases) release();
    const results = numbers(40).map((i) => isCancelled(i) ? "AbortError" : undefined);
    assertEquals(await Promise.all(calls), results);
  }));

Deno.test("semaphore() is busy if its deadline passes while it reads the line again", () =>
  withClient(async ({ client, connect, pass }) => {
    const [release, leave] = [Promise.withResolvers(), new AbortController()];
    const enter = (client, options) =>
      semaphore(client, "l", { permits: 1, ...options }, () => release.promise);
    const ahead = numbers(12).map(() => enter(client));
    await until(async () => await countBelow(client, "l/") === 12);
    const neighbour = assertRejects(() => enter(client, { signal: leave.signal }));
    await until(async () => await countBelow(client, "l/") === 13);
    ahead.push(enter(client), enter(client));
    await until(async () => await countBelow(client, "l/") === 15);

    const cost = { requests: 0, keys: 0, watches: 0, events: 0 };
    const last = metered(connect(), cost);
    const failed = assertRejects(() => enter(last, { deadlineMs: 1_000 }), LockBusyError);
    await until(() => cost.watches > 0);
    const reading = Promise.withResolvers();
    const call = last.call.bind(last);
    last.call = (_method, _request, _toResult, { signal }) => {
      last.call = call;
      reading.resolve();
      return new Promise((_, reject) => signal.onabort = () => reject(signal.reason));
    };
    leave.abort();
    await reading.promise;
    await Promise.all([neighbour, failed, pass(1_000)]);
    release.resolve();
    await Promise.all(ahead);
  }));

Deno.test("semaphore() shares watches among the wrappers of a connection", async () => {
  const hold = (client, run) => semaphore(namespaced(client, "l/"), "s", { permits: 3 }, run);
  const { watches } = await costPerWaiter(hold, 50, 1);
  assert(watches < 2, `${watches} watches per waiter`);
});

Deno.test("semaphore() leaves a connection its streams, however many lines it waits in", () =>
  withClient(async ({ client, connect }) => {
    const cost = { requests: 0, keys: 0, watches: 0, events: 0 };
    const waiter = metered(connect(), cost);
    const leases = await Promise.all(numbers(120).map(() => client.leases.grant(60)));
    const calls = [];
    for (const name of numbers(20)) {
      await Promise.all(leases.map(({ id }) => client.put(`${name}/${id}`, "", { lease: id })));
      const before = cost.watches;
      calls.push(semaphore(waiter, `${name}`, { permits: 100 }, () => name));
      await until(() => cost.watches > before);
    }
    assertEquals(cost.watches, 1_010);
    for (const { id } of leases.slice(0, 21)) await client.leases.revoke(id);
    assertEquals(await Promise.all(calls), numbers(20));
  }, LEVEL_FIRST));
