/** Workers and producers that overtake each other at a chosen request. */
import { assert, assertEquals } from "@std/assert";
import { NonRetryableError, Queue, work } from "../../../src/entries/client.ts";
import { JobKeys } from "../../../src/extras/jobs/layout/keys.ts";
import { countBelow, until, withClient } from "../../client/recipes/fixture.ts";
import { deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";

/** A request as JSON, with its keys as text. */
function textOf(request) {
  return JSON.stringify(request, (_name, value) => {
    if (value instanceof Uint8Array) return new TextDecoder().decode(value);
    return typeof value === "bigint" ? `${value}` : value;
  });
}

/** Hands a client's next request that matches to `intercept`, which must send it. */
function interceptOnce(client, pattern, intercept) {
  const { transport } = client;
  const { call } = transport;
  const intercepted = Promise.withResolvers();
  transport.call = (method, request, ...rest) => {
    const send = () => call.call(transport, method, request, ...rest);
    if (!pattern.test(textOf(request))) return send();
    transport.call = call;
    const response = intercept(send);
    intercepted.resolve(response);
    return response;
  };
  return intercepted.promise;
}

const CLAIM = /"requestPut":\{"key":"__q\/hands\//;
const NEXT = /"finished":/;

/** Makes a dead letter of the only job, and returns its ID. */
async function bury(client) {
  const stop = new AbortController();
  await work(client, "q", { signal: stop.signal, onError: () => stop.abort() }, () => {
    throw new NonRetryableError("failed");
  });
  return (await deadLetters(client))[0].id;
}

Deno.test("an idle worker wakes for the soonest of the delayed jobs", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    const runs = [];
    const done = take(client, 3, {}, () => void runs.push(client.clock.wallMs()));
    // By now the worker has given up its session, and no timer of its own wakes it.
    await pass(5_000);
    for (const atMs of [13_000, 8_000, 14_000]) {
      await pass(500);
      await queue.enqueue(`${atMs}`, { runAt: new Date(atMs) });
    }
    await pass(8_500);
    assertEquals(texts(await done), ["8000", "13000", "14000"]);
    assertEquals(runs, [8_000, 13_000, 14_000]);
  }));

Deno.test("an idle worker finds a job whose event was compacted", () =>
  withClient(async ({ client, connect, pass }) => {
    const worker = connect();
    // The worker's first read only looks for overdue claims. Its watch follows the second.
    let readCount = 0;
    const secondRead = { test: (text) => /\.retry\/.*hands\//.test(text) && ++readCount === 2 };
    const compacted = interceptOnce(worker, secondRead, async (send) => {
      const emptyQueue = await send();
      await new Queue(client, "q").enqueue("a");
      await client.put("other", "");
      await client.compact((await client.put("other", "")).revision);
      return emptyQueue;
    });
    let hasRun = false;
    const done = take(worker, 1, {}, () => void (hasRun = true));
    await compacted;
    await pass(2_000);
    assert(hasRun);
    await done;
  }));

Deno.test("a requeued job leaves the jobId of a newer job in place", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("old", { jobId: "order" });
    const id = await bury(client);
    assertEquals(await countBelow(client, "__q/.ids/"), 0);
    assertEquals(await queue.enqueue("new", { jobId: "order", delayMs: 60_000 }), true);
    await queue.deadLetters.requeue(id);
    assertEquals(texts(await take(client, 1)), ["old"]);
    assertEquals(await queue.enqueue("duplicate", { jobId: "order" }), false);
  }));

Deno.test("one of two producers takes a jobId that a finished job left behind", () =>
  withClient(async ({ client, connect }) => {
    await client.put("__q/.ids/order", "17322720001230000000000.01");
    const slow = connect();
    const enqueue = (each, value) => new Queue(each, "q").enqueue(value, { jobId: "order" });
    interceptOnce(slow, /requestDeleteRange/, async (send) => {
      assertEquals(await enqueue(client, "fast"), true);
      return await send();
    });
    assertEquals(await enqueue(slow, "slow"), false);
    assertEquals(texts(await Array.fromAsync(new Queue(client, "q").list("waiting"))), ["fast"]);
  }));

Deno.test("a dead letter that is requeued meanwhile is not requeued or deleted", () =>
  withEachClaimer(async ({ client, connect }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("a");
    const id = await bury(client);
    const slow = connect();
    interceptOnce(slow, /requestDeleteRange/, async (send) => {
      assertEquals(await queue.deadLetters.requeue(id), true);
      return await send();
    });
    assertEquals(await new Queue(slow, "q").deadLetters.requeue(id), false);
    assertEquals(await queue.deadLetters.delete(id), false);
    assertEquals(texts(await take(client, 1)), ["a"]);
  }));

Deno.test("a worker whose claim has passed to another records no outcome", () =>
  withEachClaimer(async ({ client, connect }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("a");
    const finish = Promise.withResolvers();
    let second;
    await take(connect(), 1, {}, async ({ key }) => {
      await client.delete(key);
      let hasStarted = false;
      second = take(client, 1, {}, () => (hasStarted = true, finish.promise));
      await until(() => hasStarted);
    });
    const { active } = await queue.counts();
    finish.resolve();
    await second;
    assertEquals(active, 1);
  }));

Deno.test("a large item is claimed once, although it stays in the queue until it is copied", () =>
  withClient(async ({ client, connect }) => {
    await new Queue(client, "q").enqueue(new Uint8Array(100_000));
    const [slow, fast] = [connect(), connect()];
    const [claimed, copy] = [Promise.withResolvers(), Promise.withResolvers()];
    interceptOnce(fast, CLAIM, async (send) => {
      const response = await send();
      claimed.resolve();
      await copy.promise;
      return response;
    });
    let fastJobs;
    const slowClaim = interceptOnce(slow, CLAIM, async (send) => {
      fastJobs = take(fast, 1);
      await claimed.promise;
      return await send();
    });
    const stop = new AbortController();
    const attempts = [];
    const slowWork = work(slow, "q", { signal: stop.signal }, (job) => void attempts.push(job.id));
    const { revision } = await slowClaim;
    const [claim] = (await client.range({ prefix: "__q/hands/" }, { revision })).kvs;
    assertEquals(claim.version, 1);
    copy.resolve();
    await fastJobs;
    stop.abort();
    await slowWork;
    assertEquals(attempts, []);
  }));

Deno.test("a worker that was paused past its session does not start the job that it claimed", () =>
  withEachClaimer(async ({ client, connect, member, sleep, pass }) => {
    await new Queue(client, "q").enqueue("a");
    const worker = connect();
    const claim = member.machine.level < 7 ? CLAIM : NEXT;
    const lateClaim = interceptOnce(worker, claim, async (send) => {
      const response = await send();
      sleep(600_000);
      return response;
    });
    const done = take(worker, 1);
    const response = await lateClaim;
    const { revision } = response.header ?? response;
    const [{ lease }] = (await client.range({ prefix: "__q/hands/" }, { revision })).kvs;
    await client.leases.revoke(lease);
    await pass(5_000);
    const [job] = await done;
    assert(job.token > revision, "The job ran under the lapsed claim");
  }));

Deno.test("a replacement waits for the job that a worker claims before it is written", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    await new Queue(client, "q").enqueue("old", { jobId: "order" });
    const producer = connect();
    const finish = Promise.withResolvers();
    const started = [];
    let done;
    interceptOnce(producer, /requestDeleteRange/, async (send) => {
      done = take(client, 2, { concurrency: 2 }, ({ item }) => {
        started.push(item.text());
        return finish.promise;
      });
      await until(() => started.length === 1);
      return await send();
    });
    await new Queue(producer, "q").enqueue("new", { jobId: "order", replace: true });
    await pass(2_000);
    assertEquals(started, ["old"]);
    finish.resolve();
    await pass(5_000);
    assertEquals(texts(await done), ["old", "new"]);
  }));

Deno.test("get() finds a delayed job that an earlier release wrote behind many others", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    await Promise.all(Array.from({ length: 5_100 }, () => queue.enqueue("", { delayMs: 1_000 })));
    await queue.enqueue("last", { delayMs: 500, jobId: "order" });
    // The job's ID holds only its first due time.
    await queue.reschedule("order", { delayMs: 2_000 });
    const { id } = await queue.get("order");
    // Earlier releases write no hint at the due time.
    await client.delete({ prefix: new JobKeys("q").dueHintsOf(id) });
    assertEquals((await queue.get("order")).runAt, new Date(2_000));
  }));
