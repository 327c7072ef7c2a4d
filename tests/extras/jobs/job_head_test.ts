/** When a worker may claim from its cached view, and how it adapts to a server's limits. */
import { assert, assertEquals } from "@std/assert";
import { outcomeUnknown } from "../../../src/client/errors.ts";
import { KvorumError, PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { JobHead } from "../../../src/extras/jobs/worker/head.ts";
import { JobKeys } from "../../../src/extras/jobs/layout/keys.ts";
import { countBelow, turn, until, watched, withClient } from "../../client/recipes/fixture.ts";
import { intercept, puts } from "../../client/recipes/intercept.ts";
import { crash, take, texts, withEachClaimer } from "./job_fixture.ts";

const keys = new JobKeys("q");
const FULL = new KvorumError("RESOURCE_EXHAUSTED", "database space exceeded");
const TOO_LARGE = new KvorumError("INVALID_ARGUMENT", "request is too large");
const drain = (client, run = () => {}) => work(client, "q", { untilEmpty: true }, run);

/** Drains the queue, through any backoff, and returns the length of each job that ran. */
async function drainedLengths(client, pass) {
  const lengths = [];
  const options = { untilEmpty: true, onError() {} };
  const draining = work(client, "q", options, ({ item }) => void lengths.push(item.value.length));
  const state = watched(draining);
  await until(async () => (await pass(100), state.isSettled));
  await draining;
  return lengths;
}

async function readHead(session, wanted = 1) {
  const head = new JobHead(session, keys);
  const { operations, apply } = head.read(wanted, true);
  const { revision, results } = await session.client.txn().do(...operations).commit();
  await apply(revision, results);
  return head;
}

Deno.test("a view is reused for 100 ms, and is read again and searched after a second", () =>
  withClient(async ({ client, sessions, sleep }) => {
    for (const text of "ab") await new Queue(client, "q").enqueue(text);
    const head = await readHead((await sessions(1))[0]);
    assertEquals([head.covers(2), head.covers(3), head.guard(false)], [true, false, []]);
    head.advance(1);
    assertEquals(head.guard(false).length, 1);
    const after = (stepMs) => {
      sleep(stepMs);
      return [head.covers(1), head.isScanDue, head.guard(true) !== null];
    };
    assertEquals([99, 1, 899, 1, 1].map(after), [
      [true, false, true],
      [false, false, true],
      [false, false, true],
      [false, true, true],
      [false, true, false],
    ]);
  }));

Deno.test("a view holds until an item arrives ahead of its last one, or a retry is due", () =>
  withClient(async ({ client, sessions, suspend }) => {
    const [session] = await sessions(1);
    const queue = new PriorityQueue(client, "q");
    await queue.enqueue("delayed", 5, { delayMs: 10 });
    await queue.enqueue("seen", 5);
    const head = await readHead(session);
    const holds = async () => (await client.txn().when(...head.guard(true)).commit()).succeeded;
    await queue.enqueue("behind", 6);
    assertEquals([await holds(), head.covers(1)], [true, true]);
    const fresh = await readHead(session);
    await queue.enqueue("ahead", 4);
    assertEquals((await client.txn().when(...fresh.guard(true)).commit()).succeeded, false);
    suspend(10);
    assertEquals(head.covers(1), false);
  }));

Deno.test("a worker copies a large value in the parts that its server accepts", () =>
  withEachClaimer(async ({ client }) => {
    const value = Array.from({ length: 10_000 }, (_, at) => at).join();
    await new Queue(client, "q").enqueue(value);
    intercept(client, (_method, { success = [] }, send) => {
      if (!success.some(({ requestPut }) => requestPut?.value.length > 3_000)) return send();
      throw new KvorumError("INVALID_ARGUMENT", "request is too large");
    });
    const options = { backoff: { minMs: 0 }, onError() {} };
    const jobs = await take(client, 1, options, ({ attempt }) => assert(attempt > 1));
    assertEquals([texts(jobs), await countBelow(client, "__q/")], [[value], 0]);
  }));

Deno.test("a worker that loses its claim while it copies a value leaves the item in the queue", () =>
  withEachClaimer(async ({ client, connect }) => {
    await new Queue(client, "q").enqueue("x".repeat(300_000));
    const worker = connect();
    const seen = Promise.withResolvers();
    const restore = intercept(worker, async (_method, request, send) => {
      if (!puts(request, "__q/.data/")) return send();
      restore();
      await client.delete({ prefix: keys.claims });
      const response = await send();
      seen.resolve([await countBelow(client, "q/"), await countBelow(client, "__q/.data/")]);
      return response;
    });
    const [job] = await take(worker, 1);
    assertEquals([await seen.promise, job.attempt], [[1, 0], 1]);
  }));

// The response is lost, and the retry finds a full store, or a member with a smaller limit.
for (const rejection of [FULL, TOO_LARGE]) {
  Deno.test(`a large job runs although its copy has an unknown outcome: ${rejection.message}`, () =>
    withEachClaimer(async ({ client, connect, pass }) => {
      await new Queue(client, "q").enqueue("x".repeat(300_000));
      const worker = connect();
      const restore = intercept(worker, async (_method, request, send) => {
        const response = await send();
        if (!puts(request, "__q/.data/")) return response;
        restore();
        throw outcomeUnknown(rejection);
      });
      assertEquals(await drainedLengths(worker, pass), [300_000]);
    }));
}

Deno.test("a worker whose copy a full store rejects does not delete the next worker's copy", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    await new Queue(client, "q").enqueue("x".repeat(300_000));
    const worker = connect();
    let copying;
    intercept(worker, async (_method, request, send) => {
      if (!puts(request, "__q/.data/")) return send();
      // Another worker takes the job over, and stops after it has moved the value.
      copying ??= client.delete({ prefix: keys.claims }).then(() => crash({ client, connect }));
      await copying;
      throw FULL;
    });
    assertEquals(await drainedLengths(worker, pass), [300_000]);
  }));

Deno.test("a successor is postponed for longer each time, up to two seconds", () =>
  withEachClaimer(async ({ client, connect, suspend }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("old", { jobId: "a" });
    const [started, finish] = [Promise.withResolvers(), Promise.withResolvers()];
    const running = take(connect(), 1, {}, () => (started.resolve(), finish.promise));
    await started.promise;
    await queue.enqueue("new", { jobId: "a", replace: true });
    const delays = [];
    for (let i = 0; i < 8; i++) {
      await drain(client);
      delays.push((await queue.get("a")).runAt - client.clock.wallMs());
      suspend(delays.at(-1));
    }
    finish.resolve();
    await running;
    assertEquals(delays, [50, 100, 200, 400, 800, 1_600, 2_000, 2_000]);
  }));

Deno.test("a worker keeps its lease for two idle seconds, and for as long as a job runs", () =>
  withEachClaimer(async ({ client, pass }) => {
    await new Queue(client, "q").enqueue("job");
    const stop = new AbortController();
    const [started, finish] = [Promise.withResolvers(), Promise.withResolvers()];
    const options = { concurrency: 2, signal: stop.signal };
    const worker = work(client, "q", options, () => (started.resolve(), finish.promise));
    const leaseCount = async () => (await client.leases.list()).length;
    await started.promise;
    await pass(5_000);
    assertEquals(await leaseCount(), 1);
    finish.resolve();
    await until(async () => await countBelow(client, "__q/") === 0);
    await turn();
    await pass(1_900);
    assertEquals(await leaseCount(), 1);
    await pass(100);
    await until(async () => await leaseCount() === 0);
    stop.abort();
    await worker;
  }));

Deno.test("a new item's key follows those from a clock that is ahead, but by at most a day", () =>
  withClient(async ({ client, connect }) => {
    for (const [wallOffsetMs, order] of [[86_399_999, "ab"], [86_400_001, "ba"]]) {
      const queue = new Queue(connect(), "q");
      await new Queue(connect({ wallOffsetMs }), "q").enqueue("a");
      await queue.enqueue("b");
      const { kvs } = await client.range({ prefix: "q/" });
      assertEquals(kvs.map((kv) => kv.text()).join(""), order);
      await queue.purge();
    }
  }));
