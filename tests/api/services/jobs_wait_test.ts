/** `Wait`: which workers wake, when, and at what cost. */
import { assert, assertEquals } from "@std/assert";
import { INTERNAL_CONTEXT } from "../../../src/api/call_context.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { connect, Queue } from "../../../src/entries/client.ts";
import { turn, until } from "../../client/recipes/fixture.ts";
import { LocalMember } from "../../support/local_member.ts";
import { TurningClock } from "../../support/manual_clock.ts";
import { next, raiseTo6 } from "./job_calls.ts";
import { IS_FULL } from "../../support/size.ts";

function test(name, run) {
  Deno.test(name, async () => {
    const clock = new TurningClock();
    clock.suspend(1_700_000_000_000);
    const member = await raiseTo6(new LocalMember(clock));
    const services = createServices(member);
    using server = new MultiplexServer({ backend: member, services });
    await using client = connect(() => server.connect(), { clock });
    const { id: lease } = await client.leases.grant(600);
    /** The numbers of the waiters that have woken, and the errors of those that have failed. */
    const [woken, errors] = [[], []];
    const stops = [];
    const addWaiters = (count, skewMs = 0, nowMs = 0) => {
      for (let i = 0; i < count; i++) {
        const stop = new AbortController();
        const number = stops.push(stop);
        const request = { namespace: new Uint8Array(), queue: encodeUtf8("q"), skewMs, nowMs };
        services.jobs.wait(request, { ...INTERNAL_CONTEXT, signal: stop.signal })
          .then(() => woken.push(number), (error) => errors.push(error.message));
      }
    };
    const pass = async (ms) => {
      await turn();
      clock.advance(ms);
      await turn();
      return woken;
    };
    const take = (fields) => next(client, { lease, ...fields });
    const queue = new Queue(client, "q");
    await run({
      member,
      services,
      client,
      clock,
      queue,
      lease,
      take,
      addWaiters,
      stops,
      errors,
      pass,
    });
    for (const stop of stops) stop.abort();
    await until(() => member.machine.watches.watcherCount === 0);
  });
}

test("each job wakes the newest waiter only", async ({ queue, take, addWaiters, pass }) => {
  addWaiters(10);
  assertEquals(await pass(10_000), []);
  await queue.enqueue("item");
  assertEquals(await pass(0), [10]);
  await queue.enqueueJob("record", { jobId: "a" });
  assertEquals(await pass(0), [10, 9]);
  await take({ finished: (await take({ limit: 2 })).taken });
  assertEquals(await pass(10_000), [10, 9]);
});

test("a job that is already there wakes only the first waiter, at once", async ({ queue, addWaiters, pass }) => {
  await queue.enqueue("job");
  addWaiters(1);
  assertEquals(await pass(0), [1]);
  addWaiters(5);
  assertEquals([[...await pass(249)], await pass(1)], [[1], [1, 2]]);
});

test("an unused wake-up passes to the oldest waiter", async ({ queue, take, addWaiters, pass }) => {
  addWaiters(5);
  await queue.enqueue("job");
  assertEquals(await pass(249), [5]);
  addWaiters(1);
  assertEquals(await pass(1), [5, 1]);
  assertEquals(await pass(250), [5, 1, 2]);
  await take();
  assertEquals(await pass(1_000), [5, 1, 2]);
});

test("1,000 unresponsive waiters delay a job by at most 4 s", async (fixture) => {
  const { queue, addWaiters, pass } = fixture;
  addWaiters(1_002);
  await queue.enqueue("job");
  for (let i = 0; i < 4; i++) await pass(250);
  assertEquals(await pass(0), [1_002, 1, 2, 3, 4]);
  for (let i = 0; i < 12; i++) await pass(250);
  assertEquals((await pass(0)).length, 1_002);
});

test("a waiter that has left gets no wake-up", async ({ queue, addWaiters, stops, pass }) => {
  addWaiters(3);
  stops[2].abort();
  await queue.enqueue("job");
  assertEquals(await pass(0), [2]);
});

test("a delayed job wakes one waiter when it is due by that waiter's clock", async (fixture) => {
  const { queue, take, clock, addWaiters, pass } = fixture;
  await queue.enqueueJob("later", { delayMs: 200_000 });
  addWaiters(3, 1_000);
  await queue.enqueueJob("sooner", { delayMs: 5_000 });
  assertEquals([[...await pass(3_999)], await pass(1)], [[], [3]]);
  await take({ nowMs: clock.wallMs() + 1_000 });
  assertEquals([[...await pass(194_999)], await pass(1)], [[3], [3, 2]]);
});

test("a skew from a server whose clock is ahead delays no due job", async (fixture) => {
  const { queue, clock, addWaiters, pass } = fixture;
  await queue.enqueueJob("job", { delayMs: 5_000 });
  addWaiters(1, -3_600_000, clock.wallMs());
  assertEquals([[...await pass(4_999)], await pass(1)], [[], [1]]);
});

test("an abandoned job wakes one waiter", async ({ client, queue, lease, take, addWaiters, pass }) => {
  await queue.enqueue("job");
  await take();
  addWaiters(3);
  assertEquals(await pass(1_000), []);
  await client.leases.revoke(lease);
  assertEquals(await pass(0), [3]);
});

test("the jobs of a queue with a longer name wake no waiter", async ({ client, addWaiters, pass }) => {
  addWaiters(1);
  await new Queue(client, "q/1").enqueue("foreign");
  assertEquals(await pass(1_000), []);
});

test("a job costs the same reads and events with 50 and with 500 waiters", async (fixture) => {
  const { member: { machine: { store, watches } }, queue, take, addWaiters, pass } = fixture;
  let reads = 0;
  const range = store.tree.range.bind(store.tree);
  store.tree.range = (interval) => (reads++, range(interval));
  const costWith = async (moreWaiters) => {
    addWaiters(moreWaiters);
    const before = [reads, watches.takenEventCount, (await pass(0)).length];
    await queue.enqueue("job");
    await pass(0);
    await take({ finished: (await take()).taken });
    const after = [reads, watches.takenEventCount, (await pass(1_000)).length];
    return [watches.watcherCount, ...after.map((count, i) => count - before[i])];
  };
  await costWith(2);
  assertEquals(await costWith(49), await costWith(451));
});

if (IS_FULL) {
  test("a member holds at most 10,000 waiters", async ({ addWaiters, stops, errors, pass }) => {
    addWaiters(10_001);
    await pass(0);
    assertEquals(errors.splice(0), ["kvorum: the limit of 10000 waiting workers is reached"]);
    stops[0].abort(new Error("left"));
    await pass(0);
    addWaiters(1);
    await pass(0);
    assertEquals(errors, ["left"]);
  });
}

test("waiters leave a member that has lost its leader", async ({ member, addWaiters, errors, pass }) => {
  addWaiters(2);
  member.state.leader = 0n;
  await pass(5_000);
  assertEquals(errors, Array(2).fill("etcdserver: no leader"));
});

test("waiters leave a server that stops", async ({ services, addWaiters, errors, pass }) => {
  addWaiters(2);
  services.close();
  await pass(0);
  assertEquals(errors, Array(2).fill("etcdserver: server stopped"));
});

test("a host that hibernates waits only for a due time that its timers keep", async (fixture) => {
  const { clock, queue, take, addWaiters, errors, pass } = fixture;
  clock.lazyFromMs = 1_000;
  addWaiters(2);
  await queue.enqueueJob("soon", { delayMs: 999 });
  assertEquals(await pass(999), [2]);
  await take();
  await queue.enqueueJob("later", { delayMs: 1_000 });
  await pass(0);
  assertEquals(errors.length, 1);
  assert(errors[0].includes("watch the queue"));
});

test("an item that a worker is copying wakes no waiter", async (fixture) => {
  const { client, queue, lease, addWaiters, pass } = fixture;
  const { id } = await queue.enqueueJob("large");
  await client.put(`__q/.active/${id}`, '{"attempts":1}');
  await client.put(`__q/hands/${id}`, "", { lease });
  addWaiters(1);
  assertEquals(await pass(1_000), []);
});
