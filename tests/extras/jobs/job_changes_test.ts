/** Finding, cancelling, rescheduling, replacing and purging jobs. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import {
  jsonCodec,
  KvorumError,
  NonRetryableError,
  PriorityQueue,
  Queue,
  work,
} from "../../../src/entries/client.ts";
import { countBelow, until, watched, withClient } from "../../client/recipes/fixture.ts";
import { intercept, puts } from "../../client/recipes/intercept.ts";
import { crash, deadLetters, nextDueMs, take, texts, withEachClaimer } from "./job_fixture.ts";

const QUIET = { untilEmpty: true, onError() {} };
const fail = () => Promise.reject(new Error("fails"));
const first = async (queue, state) => (await queue.list(state).next()).value;

async function runAll(queue) {
  const runs = [];
  await work(queue, QUIET, ({ item }) => void runs.push(item.text()));
  return runs;
}

/** Starts the next job, and holds it until `end` is called, with an error or without. */
async function hold(queue, options = {}) {
  const [started, ended] = [Promise.withResolvers(), Promise.withResolvers()];
  const stop = new AbortController();
  const working = work(queue, {
    onError() {},
    gracePeriodMs: Infinity,
    ...options,
    signal: stop.signal,
  }, (job) => {
    stop.abort();
    started.resolve(job);
    return ended.promise;
  });
  const job = await started.promise;
  return { job, end: (error) => (error ? ended.reject(error) : ended.resolve(), working) };
}

/** Counts the requests of a client from now on. */
function countRequests({ transport }) {
  const counter = { count: 0 };
  for (const name of ["call", "open"]) {
    const send = transport[name].bind(transport);
    transport[name] = (...args) => (counter.count++, send(...args));
  }
  return counter;
}

/** Every way in which a job can wait: its state, and how to create it. */
const WAITING = {
  item: ["waiting", ({ queue }) => queue.enqueue("job")],
  "priority item": ["waiting", ({ client }) => new PriorityQueue(client, "q").enqueue("job", 7)],
  deduplicated: ["waiting", ({ queue }) => queue.enqueue("job", { jobId: "a/b" })],
  delayed: ["delayed", ({ queue }) => queue.enqueue("job", { jobId: "a/b", delayMs: 5_000 })],
  retried: ["delayed", async ({ queue }) => (await queue.enqueue("job"), work(queue, QUIET, fail))],
  abandoned: ["waiting", async (fixture) => (await fixture.queue.enqueue("job"), crash(fixture))],
  "half copied": ["waiting", async ({ client }) => {
    const source = "q/17322720001230000000001";
    const id = `${source.slice(2)}.${(await client.put(source, "job")).revision}`;
    await client.put(`__q/.active/${id}`, JSON.stringify({ attempts: 1, source }));
    for (const part of ["00000", "00001"]) await client.put(`__q/.data/${id}/${part}`, "j");
  }],
  "left below taken/": [
    "waiting",
    ({ client }) => client.put("__q/taken/17322720001230000000001", "job"),
  ],
  "delayed without a priority in its key": ["delayed", async ({ client }) => {
    const id = "17322720001230000000001.0123";
    const due = String(Math.ceil(client.clock.wallMs()) + 5_000).padStart(16, "0");
    await client.put(`__q/.data/${id}/00000`, "job");
    await client.put(`__q/.retry/${due}/${id}`, JSON.stringify({ attempts: 0, jobId: "a/b" }));
    await client.put("__q/.ids/a/b", id);
  }],
};

/** The keys that are left, apart from the marker of etcd's priority queue. */
const leftovers = async (client) =>
  (await client.range({ all: true })).kvs.map(({ name }) => name).filter((name) =>
    name !== "__q/00007"
  );

for (const [kind, [state, create]] of Object.entries(WAITING)) {
  const test = (name, run) =>
    Deno.test(`${name}: ${kind}`, () =>
      withEachClaimer(async (fixture) => {
        const queue = new Queue(fixture.client, "q");
        await create({ ...fixture, queue });
        const listed = await first(queue, state);
        await run({ ...fixture, queue, listed, ref: listed.jobId ?? listed.id });
        assertEquals(await leftovers(fixture.client), []);
      }));

  test("get() finds a job, and cancel() removes it", async ({ queue, listed, ref }) => {
    const summary = (job) => ({ ...job, item: job.item.text() });
    for (const each of [ref, listed]) assertEquals(summary(await queue.get(each)), summary(listed));
    assertEquals(
      [await queue.cancel(ref), await queue.cancel(ref), await queue.get(ref)],
      [true, false, null],
    );
  });

  test("reschedule() moves a job in both directions", async ({ client, queue, listed, ref, pass }) => {
    const runAt = new Date(client.clock.wallMs() + 60_000);
    for (const options of [{ delayMs: 90_000 }, { runAt }, { runAt }]) {
      assert(await queue.reschedule(ref, options));
    }
    const { id, state, attempts, runAt: stored } = await queue.get(ref);
    assertEquals([id, state, attempts, stored], [listed.id, "delayed", listed.attempts, runAt]);
    await pass(6_000);
    assertEquals(await runAll(queue), []);
    assert(await queue.reschedule(ref, { delayMs: 0 }));
    assertEquals(await runAll(queue), ["job"]);
  });

  test("purge() removes a job", async ({ queue }) => {
    assertEquals(await queue.purge({ state: state === "waiting" ? "delayed" : "waiting" }), 0);
    assertEquals(await queue.purge(), 1);
  });
}

Deno.test("a running job cannot be removed, rescheduled or purged", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a" });
    const { job, end } = await hold(queue);
    assertEquals(
      [await queue.cancel("a"), await queue.reschedule(job, { delayMs: 5 }), await queue.purge()],
      [false, false, 0],
    );
    assertEquals([(await queue.get("a")).state, job.signal.aborted], ["active", false]);
    await end();
    assertEquals(await leftovers(client), []);
  }));

const RUNNING = {
  item: ["job"],
  "large item": ["x".repeat(100_000)],
  named: ["job", { jobId: "a" }],
};
for (const [kind, [value, options]] of Object.entries(RUNNING)) {
  Deno.test(`cancel() ends the retries of a running job, however its attempt ends: ${kind}`, () =>
    withEachClaimer(async (fixture) => {
      const queue = new Queue(fixture.client, "q");
      const failed = await queue.enqueueJob(value, options);
      const { end } = await hold(queue);
      assertEquals(await queue.cancel(failed), false);
      await end(new Error("fails"));
      assertEquals(await leftovers(fixture.client), []);

      const crashed = await queue.enqueueJob(value, options);
      await crash(fixture, () => queue.cancel(crashed));
      assertEquals([await runAll(queue), await leftovers(fixture.client)], [[], []]);
    }));
}

Deno.test("a large item that is cancelled while its worker copies it runs once", () =>
  withEachClaimer(async ({ client, connect }) => {
    const queue = new Queue(client, "q");
    const job = await queue.enqueueJob("x".repeat(300_000));
    const [worker, events] = [connect(), []];
    intercept(worker, async (_method, request, send) => {
      if (puts(request, "__q/.data/")) events.push(await queue.cancel(job));
      return send();
    });
    await work(worker, "q", { untilEmpty: true, onError() {} }, ({ item }) => {
      events.push(item.value.length);
      throw new Error("fails");
    });
    assertEquals([events, await leftovers(client)], [[false, 300_000], []]);
  }));

Deno.test("a cancelled job that fails on its last attempt leaves no dead letter", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a" });
    await work(queue, { attempts: 1, untilEmpty: true, onError() {} }, async () => {
      await queue.cancel("a");
      throw new Error("fails");
    });
    assertEquals(await leftovers(client), []);
  }));

Deno.test("cancel(), reschedule() and purge() lose to a claim that comes before their write", async () => {
  const changes = [
    (queue, job) => queue.cancel(job),
    (queue, job) => queue.reschedule(job, { delayMs: 9_000 }),
    (queue) => queue.purge(),
  ];
  for (const change of changes) {
    for (const [size, options] of [[1, {}], [100_000, {}], [1, { jobId: "a" }]]) {
      await withEachClaimer(async ({ client, connect }) => {
        const queue = new Queue(client, "q");
        await queue.enqueue("x".repeat(size), options);
        const { transport } = client;
        const call = transport.call.bind(transport);
        let held;
        transport.call = async (method, request, ...rest) => {
          const isWrite = request.success?.some(({ requestRange }) => !requestRange);
          if (isWrite) held ??= await hold(new Queue(connect(), "q"));
          return call(method, request, ...rest);
        };
        assert(!await change(queue, await first(queue, "waiting")));
        await held.end();
        assertEquals(await leftovers(client), []);
      });
    }
  }
});

Deno.test("cancel() loses to the claim of a large item that is not yet copied", () =>
  withClient(async ({ client, connect, sessions }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job");
    const { id, item } = await first(queue, "waiting");
    const [worker, [{ lease }]] = [connect(), await sessions(1)];
    const { transport } = client;
    const call = transport.call.bind(transport);
    transport.call = async (method, request, ...rest) => {
      if (request.success?.some(({ requestDeleteRange }) => requestDeleteRange)) {
        transport.call = call;
        await worker.put(`__q/hands/${id}`, "", { lease });
        await worker.put(`__q/.active/${id}`, JSON.stringify({ attempts: 1, source: item.name }));
      }
      return call(method, request, ...rest);
    };
    assertEquals([await queue.cancel(id), (await queue.counts()).active], [false, 1]);
  }));

Deno.test("finding and changing a job reads no more with a backlog", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    const { transport } = client;
    const call = transport.call.bind(transport);
    let bytes = 0;
    transport.call = (method, request, toResult, options) =>
      call(method, request, (response) => {
        bytes += JSON.stringify(
          response,
          (_, value) => typeof value === "bigint" || typeof value === "number" ? 0 : value,
        ).length;
        return toResult(response);
      }, options);
    const cost = async () => {
      await queue.enqueue("job", { jobId: "a", delayMs: 9_000_000 });
      bytes = 0;
      await queue.get("a");
      await queue.reschedule("a", { delayMs: 8_000_000 });
      await queue.cancel("a");
      return bytes;
    };
    const alone = await cost();
    await Promise.all(
      Array.from({ length: 500 }, (_, i) => queue.enqueue("x", { jobId: `${i}`, delayMs: i + 1 })),
    );
    assert(await cost() < 1.2 * alone);
    assertEquals([await queue.purge(), await leftovers(client)], [500, []]);
  }));

Deno.test("replace keeps only the newest waiting job, in the order of the calls", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    const added = await Promise.all(
      [9_000, 0, 5_000, 0].map((delayMs, i) =>
        queue.enqueue(`${i}`, { jobId: "a", replace: true, delayMs })
      ),
    );
    assertEquals(
      [added, await runAll(queue), await leftovers(client)],
      [[true, true, true, true], ["3"], []],
    );
  }));

Deno.test("a burst of replacements stores the newest in a few requests, and spares other jobs", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    const options = { jobId: "a", replace: true, delayMs: 9_000 };
    await queue.enqueue("stored", options);
    const requests = countRequests(client);
    const edits = Array.from({ length: 2_000 }, (_, i) => `${i}`.padEnd(20_000));
    const calls = edits.map((edit) => queue.enqueue(edit, options));
    await queue.enqueue("other", { delayMs: 9_000 });
    assertEquals(new Set(await Promise.all(calls)), new Set([true]));
    assert(requests.count <= 4, `${requests.count} requests`);
    assertEquals((await queue.get("a")).item.text(), edits.at(-1));
    assertEquals((await queue.counts()).delayed, 2);
  }));

Deno.test("concurrent calls with one jobId give the results of calls in sequence", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    // Bit 0 says whether the ID is taken at the start, and the others which calls replace.
    for (let bits = 0; bits < 32; bits++) {
      const calls = [1, 2, 3, 4].map((i) => (jobId) =>
        queue.enqueue(`${i}`, { jobId, delayMs: 9_000, replace: !!(bits >> i & 1) })
      );
      const ids = [`serial ${bits}`, `concurrent ${bits}`];
      if (bits & 1) { for (const jobId of ids) await queue.enqueue("0", { jobId }); }
      const serial = [];
      for (const call of calls) serial.push(await call(ids[0]));
      assertEquals(await Promise.all(calls.map((call) => call(ids[1]))), serial);
      const [expected, stored] = texts(await Promise.all(ids.map((id) => queue.get(id))));
      assertEquals(stored, expected);
    }
  }));

for (const error of [undefined, new Error("fails")]) {
  Deno.test(`replace queues one successor, which waits for a job that ${error ? "fails" : "succeeds"}`, () =>
    withEachClaimer(async ({ client, pass }) => {
      const queue = new Queue(client, "q");
      await queue.enqueue("running", { jobId: "a" });
      const { end } = await hold(queue);
      for (const text of ["old", "new"]) await queue.enqueue(text, { jobId: "a", replace: true });
      await queue.enqueue("other");
      assertEquals(await runAll(queue), ["other"]);
      await pass(3_000);
      assertEquals(await runAll(queue), []);
      await end(error);
      await pass(2_000);
      assertEquals([await runAll(queue), await leftovers(client)], [["new"], []]);
    }));
}

Deno.test("a replaced job does not run again after a crash", () =>
  withEachClaimer(async (fixture) => {
    const queue = new Queue(fixture.client, "q");
    await queue.enqueue("crashes", { jobId: "a" });
    await crash(fixture, () => queue.enqueue("new", { jobId: "a", replace: true }));
    assertEquals([await runAll(queue), await leftovers(fixture.client)], [["new"], []]);
  }));

Deno.test("cancelling a successor returns the jobId to the running job", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("running", { jobId: "a" });
    const { end } = await hold(queue);
    await queue.enqueue("next", { jobId: "a", replace: true });
    assertEquals([await queue.cancel("a"), (await queue.get("a")).state], [true, "active"]);
    await end();
    assertEquals(await leftovers(client), []);
  }));

Deno.test("purging a successor returns the jobId too, also beside a requeued job with that ID", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("dead", { jobId: "a" });
    await work(queue, { ...QUIET, attempts: 1 }, fail);
    await queue.enqueue("running", { jobId: "a" });
    const { end } = await hold(queue);
    await queue.enqueue("next", { jobId: "a", replace: true });
    await queue.deadLetters.requeue((await first(queue, "dead")).id);
    const results = [await queue.purge(), await queue.enqueue("beside", { jobId: "a" })];
    await end();
    assertEquals([results, await leftovers(client)], [[2, false], []]);
  }));

Deno.test("untilEmpty runs the successor of its own job, but waits for no other delay", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("running", { jobId: "a" });
    await queue.enqueue("later", { delayMs: 9_000_000 });
    const ended = Promise.withResolvers();
    const runs = [];
    const working = watched(work(queue, { ...QUIET, concurrency: 2 }, ({ item }) => {
      runs.push(item.text());
      return ended.promise;
    }));
    await until(() => runs.length === 1);
    await queue.enqueue("next", { jobId: "a", replace: true });
    await pass(4_000);
    // The worker postpones the successor by random delays.
    await until(async () => (await pass(100), (await queue.get("a")).state === "delayed"));
    ended.resolve();
    await until(async () => (await pass(100), working.isSettled));
    assertEquals(runs, ["running", "next"]);
  }));

Deno.test("a dead letter keeps its stack, causes and time, and get() finds it by its jobId", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    const cause = new RangeError("inner", { cause: "x".repeat(9_000) });
    for (
      const remove of [
        (id) => queue.deadLetters.delete(id),
        () => queue.purge({ state: "dead" }),
        async (id) => (await queue.deadLetters.requeue(id), runAll(queue)),
      ]
    ) {
      await queue.enqueue("job", { jobId: "a" });
      await work(queue, QUIET, function send() {
        throw new NonRetryableError("outer", { cause });
      });
      const [letter] = await deadLetters(client);
      assertMatch(letter.stack, /send/);
      assertMatch(letter.cause, /^RangeError: inner\nx{982}$/);
      assertEquals(letter.failedAt, new Date(client.clock.wallMs()));
      assertEquals([(await queue.get("a")).state, await queue.cancel("a")], ["dead", false]);
      await remove(letter.id);
      assertEquals(await leftovers(client), []);
    }
  }));

Deno.test("get() does not take the dead letter of a longer jobId", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    // More than a lookup tries.
    for (const jobId of ["a", ...Array(9).fill("a/b")]) {
      await queue.enqueue(jobId, { jobId });
      await work(queue, { ...QUIET, attempts: 1 }, fail);
    }
    assertEquals((await queue.get("a"))?.item.text(), "a");
  }));

Deno.test("purge() counts a delayed job as waiting once it is due", () =>
  withClient(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    for (const delayMs of [100, 9_000, 9_000]) await queue.enqueue("job", { delayMs });
    await pass(200);
    const purge = (state) => queue.purge({ state });
    assertEquals([await purge("delayed"), await purge("waiting")], [2, 1]);
  }));

Deno.test("a queue names the fix for a mistaken call", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    await assertRejects(() => queue.enqueue({ to: "ann" }), TypeError, "jsonCodec()");
    await assertRejects(() => queue.enqueue("x", { replace: true }), TypeError, "without a jobId");
    assertThrows(
      () => queue.enqueueOp("x", { jobId: "a", replace: true }),
      TypeError,
      "use enqueue",
    );
    await assertRejects(() => queue.reschedule("a", { delay: 5 }), TypeError, "delayMs, runAt");
    await assertRejects(() => queue.cancel(undefined), TypeError, "a jobId");
    await assertRejects(
      () => queue.purge({ state: "active" }),
      TypeError,
      "waiting, delayed or dead",
    );
  }));

Deno.test("work() takes a queue with its codec, and untilEmpty returns when nothing is due", () =>
  withEachClaimer(async ({ client, member }) => {
    const queue = new Queue(client, "q", jsonCodec());
    assertEquals(await nextDueMs(client), Infinity);
    await queue.enqueue({ n: 0 });
    const { end } = await hold(queue);
    await queue.enqueue({ n: 9 }, { delayMs: 5_000 });
    for (const n of [1, 2]) await queue.enqueue({ n });
    const seen = [];
    await work(queue, { untilEmpty: true, concurrency: 2 }, async ({ data }) => {
      if (seen.push(data.n) === 2) await queue.enqueue({ n: 3 });
    });
    assertEquals(
      [seen, await nextDueMs(client)],
      [[1, 2, 3], Math.ceil(client.clock.wallMs() + 5_000)],
    );
    const { proposed } = member;
    await work(queue, { untilEmpty: true }, fail);
    assertEquals(member.proposed, proposed);
    await end();
  }));

Deno.test("a worker that becomes idle only revokes its lease, and still runs the job that it saw", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    await new Queue(client, "q").enqueue("delayed", { delayMs: 30_000 });
    const worker = connect();
    const requests = countRequests(worker);
    const done = watched(take(worker, 1, { ttlSeconds: 600 }));
    await pass(1_000);
    const { count } = requests;
    await pass(28_000);
    assertEquals([requests.count - count, await client.leases.list()], [1, []]);
    await pass(2_000);
    await until(() => done.isSettled);
  }));

for (const [when, waitMs] of [["has a session", 1_000], ["has ended its session", 5_000]]) {
  Deno.test(`work() rejects when a watch fails for good while it ${when}`, () =>
    withClient(async ({ connect, pass }) => {
      const worker = connect();
      const denied = Promise.withResolvers();
      const open = worker.transport.open.bind(worker.transport);
      worker.transport.open = (...args) => {
        const stream = open(...args);
        const next = stream.next.bind(stream);
        stream.next = () => Promise.race([next(), denied.promise]);
        return stream;
      };
      const working = work(worker, "q", { reportStranded: false }, () => {});
      await pass(waitMs);
      denied.reject(new KvorumError("PERMISSION_DENIED", "denied"));
      await assertRejects(() => working, KvorumError, "denied");
    }));
}

Deno.test("an idle worker holds no lease and makes no call, and wakes for every kind of job", () =>
  withEachClaimer(async (fixture) => {
    const { client, connect, pass } = fixture;
    const queue = new Queue(client, "q");
    await queue.enqueue("abandoned");
    const { job, end } = await hold(queue, { ttlSeconds: 600 });
    await queue.enqueue("moved", { jobId: "a", delayMs: 9_000_000 });
    const worker = connect();
    const requests = countRequests(worker);
    let runs = 0;
    const done = take(worker, 4, {}, () => void runs++);
    const triggers = [
      async () => await client.leases.revoke((await client.get(job.key)).lease),
      () => queue.enqueue("item"),
      () => queue.enqueue("delayed", { delayMs: 500 }),
      () => queue.reschedule("a", { delayMs: 500 }),
    ];
    for (const [i, trigger] of triggers.entries()) {
      await trigger();
      await pass(3_000);
      await until(() => runs === i + 1);
      if (i !== 2) continue;
      await pass(65_000);
      const { count } = requests;
      await pass(130_000);
      assertEquals([requests.count, await client.leases.list()], [count, []]);
    }
    assertEquals(texts(await done), ["abandoned", "item", "delayed", "moved"]);
    await end();
    assertEquals(await countBelow(client, ""), 0);
  }));
