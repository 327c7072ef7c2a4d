/** How interrupted jobs return to their queue, and what that costs the other jobs. */
import { assert, assertEquals } from "@std/assert";
import { KvorumError, outcomeUnknown } from "../../../src/client/errors.ts";
import { PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { aborted } from "../../../src/client/recipes/wait.ts";
import { JOBS } from "../../../src/proto/jobs.ts";
import { LEASE } from "../../../src/proto/lease.ts";
import { countBelow, until, withClient } from "../../client/recipes/fixture.ts";
import { intercept, keysIn, puts } from "../../client/recipes/intercept.ts";
import { crash, deadLetters, take, texts, withEachClaimer, withNext } from "./job_fixture.ts";

const QUIET = { ttlSeconds: 600, reportStranded: false, onError() {} };
const times = (count, make) => Promise.all(Array.from({ length: count }, make));
const isClaim = (method, request) => method === JOBS.NextOwn || puts(request, "__q/hands/");

/** A worker that runs until it is disposed. So do the jobs "long" and "filler", until `finish`. */
function startWorker(client, options = {}) {
  const [stop, started, ends] = [new AbortController(), [], {}];
  const working = work(client, "q", { ...QUIET, ...options, signal: stop.signal }, (job) => {
    started.push(`${job.item} ${job.attempt}`);
    if (!/long|filler/.test(job.item)) return;
    return Promise.race([aborted(job.signal), new Promise((end) => ends[job.item] = end)]);
  });
  return {
    started,
    finish: (text) => ends[text](),
    [Symbol.asyncDispose]: () => (stop.abort(), working),
  };
}

Deno.test("a job reaches a handler however many of its claims are lost in outages", () =>
  withEachClaimer(async ({ client, connect }) => {
    await new Queue(client, "q").enqueue("job");
    const options = { ...QUIET, attempts: 1, untilEmpty: true };
    const run = [];
    for (let outages = 0; outages < 3; outages++) {
      const [worker, claimed] = [connect(), Promise.withResolvers()];
      intercept(worker, async (_method, _request, send) => {
        const response = await send();
        const { kvs: [claim] } = await client.range({ prefix: "__q/hands/" });
        return claim === undefined ? response : new Promise(() => claimed.resolve(claim));
      });
      work(worker, "q", options, (job) => void run.push(job));
      const { lease } = await claimed.promise;
      await worker.transport.close();
      await client.leases.revoke(lease);
    }
    await work(client, "q", options, (job) => void run.push(job));
    assertEquals(texts(run), ["job"]);
  }));

const isStart = (request) => puts(request, "__q/.active/") && !puts(request, "__q/hands/");
const LOST_RESPONSES = {
  "never arrives": () => new Promise(() => {}),
  "is an unknown outcome": () =>
    Promise.reject(outcomeUnknown(new KvorumError("UNAVAILABLE", "the response was lost"))),
};
for (const [name, loseResponse] of Object.entries(LOST_RESPONSES)) {
  Deno.test(`a last attempt reaches its handler if the response to its start ${name}`, () =>
    withEachClaimer(async (fixture) => {
      const { client, connect, pass } = fixture;
      await new Queue(client, "q").enqueue("job");
      await crash(fixture);
      const process = connect();
      let isRecorded = false;
      intercept(process, async (_method, request, send) => {
        const response = await send();
        if (!isStart(request)) return response;
        isRecorded = true;
        return loseResponse();
      });
      const worker = startWorker(process, { attempts: 1, ttlSeconds: 10 });
      await until(() => isRecorded);
      await pass(9_000);
      assertEquals(worker.started, ["job 2"]);
      await worker[Symbol.asyncDispose]();
      assertEquals(await countBelow(client, "__q/"), 0);
    }));
}

Deno.test("a failure is recorded although the handler ran before the response to its start", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    await new Queue(client, "q").enqueue("job");
    await crash(fixture);
    const [process, failed] = [connect(), Promise.withResolvers()];
    intercept(
      process,
      (_method, request, send) => isStart(request) ? failed.promise.then(send) : send(),
    );
    const options = { attempts: 1, untilEmpty: true, ttlSeconds: 10, onError: failed.resolve };
    const working = work(process, "q", options, () => Promise.reject(new Error("fails")));
    await until(async () => (await pass(100), await countBelow(client, "__q/.dead/") === 1));
    await working;
    const [{ attempts, error }] = await deadLetters(client);
    assertEquals([attempts, error], [2, "Error: fails"]);
  }));

Deno.test("a worker with a long job keeps working after a claim with an unknown outcome", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    const [queue, process] = [new Queue(client, "q"), connect()];
    await queue.enqueue("long");
    await using worker = startWorker(process, { concurrency: 2 });
    await until(() => worker.started.length === 1);
    await pass(1_000);
    const restore = intercept(process, async (method, request, send) => {
      const response = await send();
      if (!isClaim(method, request)) return response;
      restore();
      throw outcomeUnknown(new KvorumError("UNAVAILABLE", "the response was lost"));
    });
    await Promise.all([queue.enqueue("a"), queue.enqueue("b")]);
    await until(() => worker.started.length === 3);
    assertEquals(worker.started, ["long 1", "a 1", "b 1"]);
  }));

Deno.test("jobs keep their order after a lost claim, although keysOnly omits the lease", () =>
  withClient(async ({ client, connect }) => {
    const [queue, process] = [new Queue(client, "q"), connect()];
    for (const text of ["a", "b", "c"]) await queue.enqueue(text);
    let isLost = false;
    intercept(process, async (method, request, send) => {
      const response = await send();
      if (isLost || !isClaim(method, request)) return withoutLeases(request, response);
      isLost = true;
      throw outcomeUnknown(new KvorumError("UNAVAILABLE", "the response was lost"));
    });
    assertEquals(texts(await take(process, 3, { ...QUIET, concurrency: 1 })), ["a", "b", "c"]);
  }));

/** A transaction's response as etcd 3.7 sends it. */
function withoutLeases({ success = [] }, response) {
  for (const [index, { requestRange }] of success.entries()) {
    if (!requestRange?.keysOnly) continue;
    for (const kv of response.results[index]?.kvs ?? []) kv.lease = 0n;
  }
  return response;
}

const PAIRS = { attempts: 2, concurrency: 2 };

/** Interrupts the job "victim" beside two workers that each run a long job and have a free slot. */
async function interruptBesideBusyWorkers(fixture) {
  const { client, connect, pass } = fixture;
  const queue = new Queue(client, "q");
  const { id } = await queue.enqueueJob("victim");
  const [workers, stack] = [[], new AsyncDisposableStack()];
  await crash(fixture, async () => {
    for (let i = 0; i < 2; i++) {
      for (const text of ["long", "filler"]) await queue.enqueue(text);
      workers.push(stack.use(startWorker(connect(), PAIRS)));
      await until(() => workers[i].started.length === 2);
    }
    for (const worker of workers) worker.finish("filler");
  }, QUIET);
  await until(async () => (await pass(100), await client.get("__q/.drain") !== null));
  return Object.assign(stack, { queue, id, workers });
}

Deno.test("an idle worker takes a job that must run alone from busy ones", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    await using _busy = await interruptBesideBusyWorkers(fixture);
    await using idle = startWorker(connect(), PAIRS);
    await until(async () => (await pass(100), await client.get("__q/.drain") === null));
    assertEquals(idle.started, ["victim 2"]);
  }));

Deno.test("if all workers are busy, one drains for a job that must run alone", () =>
  withEachClaimer(async (fixture) => {
    await using busy = await interruptBesideBusyWorkers(fixture);
    const hasRun = (job) => ({ started }) => started.includes(job);
    for (const text of ["a", "b", "c"]) await busy.queue.enqueue(text);
    await until(async () => (await fixture.pass(100), busy.workers.some(hasRun("c 1"))));
    const draining = busy.workers.find(({ started }) => started.length === 2);
    draining.finish("long");
    await until(async () => (await fixture.pass(100), hasRun("victim 2")(draining)));
  }));

Deno.test("returned jobs are due within 500 ms, however many a worker has returned", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    const [queue, dying, interrupted] = [new Queue(client, "q"), connect(), []];
    await times(20, () => queue.enqueue("short"));
    const hang = (job) => new Promise(() => interrupted.push(job));
    work(dying, "q", { ...QUIET, concurrency: 20 }, hang);
    await until(() => interrupted.length === 20);
    await queue.enqueue("long");
    await using worker = startWorker(connect(), PAIRS);
    await until(() => worker.started.length === 1);
    // Another worker drains, so this one keeps claiming and returning jobs.
    await client.put("__q/.drain", "");
    const { lease } = await client.get(interrupted[0].key);
    await dying.transport.close();
    await client.leases.revoke(lease);
    await until(async () => (await pass(10), (await queue.counts()).delayed === 20));
    const delays = await Array.fromAsync(
      queue.list("delayed"),
      ({ runAt }) => runAt - client.clock.wallMs(),
    );
    assert(Math.max(...delays) <= 501, `${delays}`);
  }));

Deno.test("returned jobs do not keep a worker on a slow link from other jobs", () =>
  withNext(async ({ client, connect, pass }) => {
    const [queue, dying, slow, interrupted] = [new Queue(client, "q"), connect(), connect(), []];
    await times(20, () => queue.enqueue("short"));
    const hang = (job) => new Promise(() => interrupted.push(job));
    work(dying, "q", { ...QUIET, concurrency: 20 }, hang);
    await until(() => interrupted.length === 20);
    await queue.enqueue("long");
    await using worker = startWorker(slow, PAIRS);
    await until(() => worker.started.length === 1);
    await client.put("__q/.drain", "");
    const restore = intercept(slow, async (_method, _request, send) => {
      await new Promise((resolve) => slow.clock.after(100, resolve));
      return await send();
    });
    const { lease } = await client.get(interrupted[0].key);
    await dying.transport.close();
    await client.leases.revoke(lease);
    for (let step = 0; step < 200; step++) {
      if (step === 100) await queue.enqueue("other");
      await pass(100);
    }
    const started = [...worker.started];
    restore();
    await pass(100);
    assertEquals(started, ["long 1", "other 1"]);
  }));

Deno.test("a job that waits to run alone does not start after its cancellation", () =>
  withEachClaimer(async (fixture) => {
    const { client, pass } = fixture;
    await using busy = await interruptBesideBusyWorkers(fixture);
    await busy.queue.cancel({ id: busy.id });
    for (const worker of busy.workers) worker.finish("long");
    await until(async () => (await pass(100), await countBelow(client, "__q/") === 0));
    assertEquals(busy.workers.map(({ started }) => started.length), [2, 2]);
  }));

Deno.test("idle workers run a batch of jobs that must run alone in parallel", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    const options = { attempts: 2, concurrency: 4 };
    await times(3, () => new Queue(client, "q").enqueue("long"));
    await crash(fixture, undefined, { ...QUIET, ...options });
    await using stack = new AsyncDisposableStack();
    const workers = await times(3, () => stack.use(startWorker(connect(), options)));
    await until(async () => (await pass(100), workers.every(({ started }) => started.length > 0)));
    assertEquals(workers.map(({ started }) => started), Array(3).fill(["long 2"]));
  }));

Deno.test("a job that kills its process takes no job of another queue with it", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    for (const name of ["q", "harmless"]) await new Queue(client, name).enqueue(name);
    let isFinished = false;
    for (let starts = 0; !isFinished || (await deadLetters(client)).length === 0; starts++) {
      assert(starts < 8, "The crashes do not end");
      const [process, running] = [connect(), new Map()];
      for (const name of ["harmless", "q"]) {
        work(
          process,
          name,
          { ...QUIET, attempts: 1 },
          () => new Promise((end) => running.set(name, end)),
        );
      }
      for (let tenths = 0; tenths < 60 && !running.has("q"); tenths++) {
        await pass(100);
        if (tenths !== 30 || !running.has("harmless")) continue;
        isFinished = true;
        running.get("harmless")();
      }
      await pass(100);
      await process.transport.close();
      for (const lease of await client.leases.list()) await client.leases.revoke(lease);
    }
    assertEquals(await countBelow(client, "__harmless/"), 0);
  }));

Deno.test("a job that runs alone after one crash does not pause its client's other queues", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    await new Queue(client, "q").enqueue("long");
    await crash(fixture);
    const [process, stop] = [connect(), new AbortController()];
    const mailing = work(process, "mails", { ...QUIET, signal: stop.signal }, () => stop.abort());
    await using worker = startWorker(process, PAIRS);
    await until(() => worker.started.length === 1);
    await new Queue(client, "mails").enqueue("mail");
    await until(async () => (await pass(100), stop.signal.aborted));
    await mailing;
    assertEquals(worker.started, ["long 2"]);
  }));

Deno.test("a job that runs alone can await a new worker of its client, and is then not blamed", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect } = fixture;
    for (const name of ["q", "child"]) await new Queue(client, name).enqueue(name);
    await crash(fixture);
    const [process, childRan] = [connect(), Promise.withResolvers()];
    work(process, "q", { ...QUIET, ...PAIRS }, async () => {
      await work(process, "child", { untilEmpty: true }, () => {});
      await new Promise(() => childRan.resolve());
    });
    await childRan.promise;
    await process.transport.close();
    for (const lease of await client.leases.list()) await client.leases.revoke(lease);
    assertEquals(texts(await take(client, 1, PAIRS)), ["q"]);
  }));

Deno.test("a drain of the whole client lets a job finish that awaits another", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    await new Queue(client, "parents").enqueue("parent");
    await new Queue(client, "q").enqueue("crashed", { jobId: "a" });
    const { kvs: [{ key }] } = await client.range({ prefix: "__q/.retry/" });
    await client.put(key, JSON.stringify({ attempts: 3, crashedAttempt: 3, sharedCrashes: 3 }));
    const [process, running] = [connect(), Promise.withResolvers()];
    const parents = work(
      process,
      "parents",
      { ...QUIET, untilEmpty: true },
      () => new Promise(running.resolve),
    );
    const finishParent = await running.promise;
    await using worker = startWorker(process);
    await until(async () => await client.get("__q/.drain") !== null);
    await new Queue(client, "q").enqueue("child");
    await until(async () => (await pass(100), worker.started.length === 1));
    finishParent();
    await until(async () => (await pass(100), worker.started.length === 2));
    await parents;
    assertEquals(worker.started, ["child 1", "crashed 4"]);
  }));

Deno.test("a worker that stops gives up its drain before its jobs have ended", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    await new PriorityQueue(client, "q").enqueue("victim", 1);
    await crash(fixture);
    await new PriorityQueue(client, "q").enqueue("long", 0);
    const worker = startWorker(connect(), { ...PAIRS, gracePeriodMs: Infinity });
    await until(async () => (await pass(100), await client.get("__q/.drain") !== null));
    const stopping = worker[Symbol.asyncDispose]();
    await until(async () => await client.get("__q/.drain") === null);
    worker.finish("long");
    await stopping;
    assertEquals(worker.started, ["long 1"]);
  }));

Deno.test("a job that is cancelled just before it starts alone leaves no dead letter", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect } = fixture;
    const queue = new Queue(client, "q");
    const { id } = await queue.enqueueJob("job");
    await crash(fixture);
    const process = connect();
    intercept(process, async (_method, request, send) => {
      if (isStart(request)) await queue.cancel({ id });
      return send();
    });
    const options = { ...QUIET, attempts: 1, untilEmpty: true };
    await work(process, "q", options, () => Promise.reject(new Error("fails")));
    assertEquals(await countBelow(client, "__q/"), 0);
  }));

Deno.test("interrupted jobs are requeued at once, go first, and cost a few keys each", () =>
  withEachClaimer(async (fixture) => {
    const { client } = fixture;
    const queue = new PriorityQueue(client, "q");
    await times(200, () => queue.enqueue("urgent", 0));
    const allClaimed = () => until(async () => await countBelow(client, "q/") === 0);
    await crash(fixture, allClaimed, { ...QUIET, concurrency: 200 });
    await queue.enqueue("ordinary", 1);
    await take(client, 1, QUIET);
    assertEquals(await countBelow(client, "__q/.active/"), 0);
    let keys = 0;
    intercept(client, async (_method, _request, send) => {
      const response = await send();
      keys += keysIn(response);
      return response;
    });
    assertEquals(texts(await take(client, 200, QUIET)).indexOf("ordinary"), 199);
    assert(keys <= 5 * 200, `${keys} keys`);
  }));

Deno.test("a worker does not requeue a job that another has recovered and finished", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect } = fixture;
    await new Queue(client, "q").enqueue("job");
    await crash(fixture);
    const slow = connect();
    let left;
    intercept(slow, async (_method, request, send) => {
      if (!puts(request, "__q/.retry/")) return send();
      await take(client, 1);
      const response = await send();
      left = await countBelow(client, "__q/");
      return response;
    });
    await work(slow, "q", { untilEmpty: true }, () => {});
    assertEquals(left, 0);
  }));

Deno.test("an interrupted job goes first although another worker has just requeued it", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect } = fixture;
    const queue = new PriorityQueue(client, "q");
    await times(2, () => queue.enqueue("urgent", 0));
    await crash(fixture, undefined, { ...QUIET, concurrency: 2 });
    await queue.enqueue("ordinary", 1);
    const slow = connect();
    const restore = intercept(slow, async (_method, _request, send) => {
      const response = await send();
      if (keysIn(response) === 0) return response;
      restore();
      await take(client, 1, QUIET);
      return response;
    });
    assertEquals(texts(await take(slow, 2, QUIET)), ["urgent", "ordinary"]);
  }));

for (const priority of [0, 60_000]) {
  Deno.test(`priority ${priority} of q/hands hides no interrupted job behind a running one`, () =>
    withEachClaimer(async (fixture) => {
      const { client, connect, pass } = fixture;
      await new PriorityQueue(client, "q/hands").enqueue("other", priority);
      for (const text of ["long", "job"]) await new Queue(client, "q").enqueue(text);
      await using busy = startWorker(connect());
      await until(() => busy.started.length === 1);
      let taking;
      await crash(fixture, async () => {
        taking = take(client, 1, QUIET);
        await pass(3_000);
      }, QUIET);
      assertEquals(texts(await taking), ["job"]);
    }));
}

Deno.test("a record keeps unknown fields through a crash, a retry, its death and a requeue", () =>
  withEachClaimer(async (fixture) => {
    const { client } = fixture;
    const queue = new Queue(client, "q");
    const { id } = await queue.enqueueJob("job", { jobId: "a" });
    const readRecord = async () => (await client.range({ prefix: "__q/.retry/" })).kvs[0];
    const record = { attempts: 0, jobId: "a", future: 7 };
    await client.put((await readRecord()).key, JSON.stringify(record));
    await crash(fixture);
    const options = { ...QUIET, attempts: 3, backoff: { minMs: 0 }, untilEmpty: true };
    await work(queue, options, () => Promise.reject(new Error("fails")));
    assert(await queue.deadLetters.requeue(id));
    assertEquals((await readRecord()).json(), record);
  }));

Deno.test("a worker that has lost a race reads the queue before it opens another session", () =>
  withNext(async ({ client, pass }) => {
    let [grants, wake] = [0, null];
    // As if its instance saw each job just before a worker of another instance took it.
    intercept(client, (method, _request, send) => {
      if (method === LEASE.LeaseGrant) grants++;
      if (method !== JOBS.Wait) return send();
      return Promise.race([send(), new Promise((resolve) => wake = resolve)]);
    });
    await using worker = startWorker(client);
    for (let i = 0; i < 6; i++) {
      await pass(4_000);
      wake();
    }
    assertEquals(grants, 2);
    await new Queue(client, "q").enqueue("job");
    await until(async () => (await pass(100), worker.started.length === 1));
  }));

Deno.test("a drain ends when its job is rescheduled, and does not start the job early", () =>
  withEachClaimer(async (fixture) => {
    const { client, pass } = fixture;
    await using busy = await interruptBesideBusyWorkers(fixture);
    await until(() => busy.queue.reschedule({ id: busy.id }, { delayMs: 3_600_000 }));
    for (const worker of busy.workers) worker.finish("long");
    await until(async () => (await pass(100), await client.get("__q/.drain") === null));
    await pass(2_000);
    assertEquals(busy.workers.map(({ started }) => started.length), [2, 2]);
  }));

Deno.test("a busy worker keeps working while another holds the drain key", () =>
  withEachClaimer(async (fixture) => {
    await using busy = await interruptBesideBusyWorkers(fixture);
    const passTenSeconds = async () => {
      for (let i = 0; i < 20; i++) await fixture.pass(500);
    };
    await passTenSeconds();
    await busy.queue.enqueue("late");
    await passTenSeconds();
    assert(busy.workers.some(({ started }) => started.includes("late 1")));
  }));

Deno.test("a drain that loses its claim acquires the drain key again", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    await new PriorityQueue(client, "q").enqueue("victim", 1);
    await crash(fixture);
    await new PriorityQueue(client, "q").enqueue("long", 0);
    const process = connect();
    await using worker = startWorker(process, PAIRS);
    await until(async () => (await pass(100), await client.get("__q/.drain") !== null));
    let [claims, acquisitions] = [0, 0];
    intercept(process, async (_method, request, send) => {
      if (puts(request, "__q/.drain")) acquisitions++;
      if (puts(request, "__q/hands/") && claims++ === 0) {
        const { kvs: [{ key, value }] } = await client.range({ prefix: "__q/.retry/" });
        await client.put(key, value);
      }
      return send();
    });
    worker.finish("long");
    await until(async () => (await pass(100), worker.started.length === 2));
    assertEquals(acquisitions, 1);
  }));

Deno.test("list() yields an interrupted job once, although a worker requeues it meanwhile", () =>
  withEachClaimer(async (fixture) => {
    const { client } = fixture;
    const queue = new PriorityQueue(client, "q");
    await queue.enqueue("job", 1);
    await crash(fixture);
    const list = queue.list("waiting");
    assertEquals((await list.next()).value.item.text(), "job");
    await queue.enqueue("long", 0);
    await using worker = startWorker(client);
    await until(async () =>
      worker.started.length > 0 && await countBelow(client, "__q/.retry/") > 0
    );
    assertEquals(await Array.fromAsync(list), []);
  }));
