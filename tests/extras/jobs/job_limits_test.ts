/** The documented limits, defaults and boundaries of job queues. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { NonRetryableError, PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { describe, detailsOf } from "../../../src/extras/jobs/worker/errors.ts";
import { checkWorkOptions } from "../../../src/extras/jobs/work.ts";
import { countBelow, until, withClient } from "../../client/recipes/fixture.ts";
import { crash, deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";

const NONE = { waiting: 0, delayed: 0, active: 0, dead: 0 };
const drain = (client, options, run) =>
  work(client, "q", { untilEmpty: true, onError() {}, ...options }, run);
const list = (queue, state) => Array.fromAsync(queue.list(state));
const fail = () => Promise.reject(new Error("fails"));
const bury = (client) => drain(client, { attempts: 1 }, fail);

Deno.test("a job's error, stack and causes are cut to their documented lengths", () => {
  const long = "x".repeat(5_000);
  assertEquals([describe(long).length, describe(undefined)], [1_000, "undefined"]);
  const { stack, cause } = detailsOf({ stack: long, cause: long });
  assertEquals([stack.length, cause.length], [4_000, 1_000]);
  assertEquals(detailsOf({ cause: { toString: () => "a", cause: null } }).cause, "a\nnull");
  assertEquals(detailsOf("text"), { stack: undefined, cause: undefined });
  const cycle = new Error("again");
  cycle.cause = cycle;
  assertEquals(detailsOf(cycle).cause.split("\n"), Array(8).fill("Error: again"));
});

Deno.test("work() has its documented defaults, and accepts the least value of each option", () => {
  const settingsOf = (options) => {
    const { policy: { onError: _, ...policy }, ...others } = checkWorkOptions(options);
    return { ...policy, ...others };
  };
  assertEquals(settingsOf({}), {
    attempts: 10,
    backoff: { minMs: 1_000, maxMs: 600_000 },
    timeoutMs: Infinity,
    concurrency: 1,
    gracePeriodMs: 0,
    untilEmpty: false,
  });
  const least = { attempts: 1, backoff: { minMs: 0, maxMs: 0 }, timeoutMs: 1, concurrency: 1 };
  assertEquals(settingsOf(least), { ...least, gracePeriodMs: 0, untilEmpty: false });
  const { attempts, concurrency } = settingsOf({ attempts: 2.9, concurrency: 3.9 });
  assertEquals([attempts, concurrency], [2, 3]);
  assertEquals(settingsOf({ backoff: { minMs: 900_000 } }).backoff.maxMs, 900_000);
  for (
    const invalid of [
      { attempts: 0.9 },
      { concurrency: 0.9 },
      { timeoutMs: 0 },
      { gracePeriodMs: -1 },
      { ttlSeconds: Infinity },
      { untilEmpty: 1 },
      { backoff: null },
      { backoff: { minMs: -1 } },
      { backoff: { maxMs: -1 } },
    ]
  ) assertThrows(() => checkWorkOptions(invalid), TypeError, Object.keys(invalid)[0]);
});

Deno.test("a retry waits from half to all of a delay that doubles up to maxMs", () =>
  withEachClaimer(async ({ client, suspend }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a" });
    for (const [at, fullMs] of [1_000, 2_000, 4_000, 5_000, 5_000, 5_000].entries()) {
      await drain(client, { backoff: { minMs: 1_000, maxMs: 5_000 } }, fail);
      const { runAt, attempts, error, stack } = await queue.get("a");
      assertEquals([attempts, error, stack], [at + 1, "Error: fails", undefined]);
      const delayMs = runAt.getTime() - client.clock.wallMs();
      assert(delayMs >= fullMs / 2 && delayMs <= fullMs, `${delayMs} of ${fullMs}`);
      suspend(delayMs);
    }
  }));

Deno.test("a shared crash does not lengthen the delay of a retry", () =>
  withEachClaimer(async (fixture) => {
    const { client } = fixture;
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a" });
    await crash(fixture, undefined, { concurrency: 2 });
    await drain(client, {}, fail);
    const { runAt, attempts } = await queue.get("a");
    assertEquals([attempts, runAt.getTime() <= 1_000], [2, true]);
  }));

Deno.test("a backoff without a bound still stores its retry", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job");
    await drain(client, { backoff: { minMs: Infinity } }, fail);
    assertEquals(await queue.counts(), { ...NONE, delayed: 1 });
  }));

Deno.test("enqueue() accepts the longest jobId and delay and the last priority, and no more", () =>
  withClient(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    for (const jobId of ["x", "x".repeat(1_000), "😀"]) {
      assert(await queue.enqueue("job", 65_535, { jobId, delayMs: 1e15 }));
      const { priority, runAt } = await queue.get(jobId);
      assertEquals([priority, runAt.getTime()], [65_535, 1e15]);
    }
    for (const jobId of ["", "x".repeat(1_001), "\ud83d"]) {
      await assertRejects(() => queue.enqueue("job", 0, { jobId }), TypeError, "jobId");
      await assertRejects(() => queue.get(jobId), TypeError);
    }
    await assertRejects(() => queue.enqueue("job", 0, { delayMs: 1e15 + 1 }), TypeError);
    assertThrows(() => queue.enqueueOp("job", 65_536), RangeError);
    assertEquals(await queue.counts(), { ...NONE, delayed: 3 });
  }));

Deno.test("a delayed job is due at its exact millisecond, for every reader", () =>
  withEachClaimer(async ({ client, suspend }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a", delayMs: 99.5 });
    suspend(99);
    assertEquals(await queue.counts(), { ...NONE, delayed: 1 });
    assertEquals((await queue.get("a")).state, "delayed");
    assertEquals((await list(queue, "delayed")).map(({ runAt }) => +runAt), [100]);
    assertEquals(await queue.purge({ state: "waiting" }), 0);
    const run = [];
    await drain(client, {}, (job) => void run.push(job));
    assertEquals(run, []);
    suspend(1);
    assertEquals(await queue.counts(), { ...NONE, waiting: 1 });
    const { state, runAt } = await queue.get("a");
    assertEquals([state, runAt], ["waiting", undefined]);
    assertEquals(texts(await list(queue, "waiting")), ["job"]);
    assertEquals(await queue.purge({ state: "delayed" }), 0);
    await drain(client, {}, (job) => void run.push(job));
    assertEquals(texts(run), ["job"]);
  }));

Deno.test("a job that is due when it is enqueued is an item that dequeue() sees", () =>
  withClient(async ({ client, suspend }) => {
    suspend(5_000);
    const queue = new Queue(client, "q");
    for (const options of [{ delayMs: 0 }, { runAt: new Date(5_000) }, { runAt: new Date(1) }]) {
      await queue.enqueue("now", options);
      assertEquals((await queue.tryDequeue())?.text(), "now");
    }
    await queue.enqueue("later", { delayMs: 1 });
    await queue.enqueue("later", { runAt: new Date(5_001) });
    assertEquals(await queue.counts(), { ...NONE, delayed: 2 });
  }));

Deno.test("list(), counts() and purge() cover every page of every state", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    const values = Array.from({ length: 101 }, (_, at) => `${at}`);
    const fill = (options = (_) => ({})) =>
      Promise.all(values.map((value) => queue.enqueue(value, options(value))));
    await fill();
    await drain(client, { attempts: 1, concurrency: 101 }, fail);
    await fill();
    await fill((value) => ({ delayMs: 1_000 + Number(value) }));
    assertEquals(await queue.counts(), { waiting: 101, delayed: 101, active: 0, dead: 101 });
    for (const state of ["dead", "delayed", "waiting"]) {
      assertEquals(texts(await list(queue, state)), values, state);
      assertEquals(await queue.purge({ state }), 101, state);
    }
    assertEquals(await countBelow(client, "__q/") + await countBelow(client, "q/"), 0);
  }));

Deno.test("counts(), list() and purge() leave out other data below the queue's name", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    await client.put("q/1-settings", "data");
    await queue.enqueue("job");
    assertEquals(await queue.counts(), { ...NONE, waiting: 1 });
    assertEquals(texts(await list(queue, "waiting")), ["job"]);
    assertEquals(await queue.purge(), 1);
    assertEquals((await client.get("q/1-settings")).text(), "data");
  }));

Deno.test("a crashed worker's job is waiting, and can be cancelled, rescheduled or purged", async () => {
  const changes = [
    [(queue) => queue.cancel("a"), true, NONE],
    [(queue) => queue.purge({ state: "waiting" }), 1, NONE],
    [(queue) => queue.reschedule("a", { delayMs: 500 }), true, { ...NONE, delayed: 1 }],
  ];
  for (const [change, result, counts] of changes) {
    await withEachClaimer(async (fixture) => {
      const queue = new Queue(fixture.client, "q");
      await queue.enqueue("job", { jobId: "a" });
      await crash(fixture);
      assertEquals(await queue.counts(), { ...NONE, waiting: 1 });
      assertEquals(texts(await list(queue, "waiting")), ["job"]);
      assertEquals((await queue.get("a")).state, "waiting");
      assertEquals([await change(queue), await queue.counts()], [result, counts]);
      if (counts === NONE) assertEquals(await countBelow(fixture.client, "__q/"), 0);
      else assertEquals((await queue.get("a")).attempts, 1);
    });
  }
});

Deno.test("a job leaves no key behind, however often it was rescheduled and however it ends", async () => {
  const endings = [
    (queue) => take(queue.client, 1),
    (queue) => queue.cancel("a"),
    (queue) => bury(queue.client).then(() => queue.purge()),
    async (queue) => {
      await bury(queue.client);
      assertEquals(await countBelow(queue.client, "__q/.data/"), 1);
      assertEquals(await queue.cancel("a"), false);
      assertEquals(await queue.reschedule("a", { delayMs: 0 }), false);
      await queue.deadLetters.delete((await queue.get("a")).id);
    },
    async (queue) => {
      await bury(queue.client);
      await queue.deadLetters.requeue((await queue.get("a")).id);
      await take(queue.client, 1);
    },
  ];
  for (const end of endings) {
    await withEachClaimer(async ({ client, suspend }) => {
      const queue = new Queue(client, "q");
      await queue.enqueue("job", { jobId: "a", delayMs: 500 });
      // A rescheduled job has one more key: the hint to its due time.
      const keyCount = await countBelow(client, "__q/") + 1;
      for (const delayMs of [900, 100, 100]) {
        assert(await queue.reschedule("a", { delayMs }));
        assertEquals(await countBelow(client, "__q/"), keyCount);
      }
      suspend(100);
      await end(queue);
      assertEquals(await countBelow(client, "__q/"), 0);
    });
  }
});

Deno.test("get() finds the newest dead letter of a jobId, and an unfinished job before that", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (let i = 0; i < 10; i++) {
      await queue.enqueue(`${i}`, { jobId: "a" });
      await bury(client);
      assertEquals(texts([await queue.get("a")]), [`${i}`]);
    }
    await queue.enqueue("unfinished", { jobId: "a" });
    assertEquals(texts([await queue.get("a")]), ["unfinished"]);
  }));

Deno.test("a text names a jobId before an id, and an object names only an id", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("by id");
    const [{ id }] = await list(queue, "waiting");
    assertEquals(texts([await queue.get(id)]), ["by id"]);
    await queue.enqueue("by jobId", { jobId: id });
    await queue.enqueue("other", { jobId: "a" });
    assertEquals(texts([await queue.get(id), await queue.get({ id })]), ["by jobId", "by id"]);
    assertEquals(await queue.get({ id: "a" }), null);
  }));

Deno.test("the id of a finished job does not name a later item with the same key", () =>
  withClient(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    await queue.enqueue("old", 1);
    const [old] = await list(queue, "waiting");
    await queue.dequeue();
    await queue.enqueue("new", 1);
    assertEquals((await list(queue, "waiting"))[0].item.name, old.item.name);
    assertEquals([await queue.get(old), await queue.cancel(old)], [null, false]);
    assertEquals((await queue.dequeue()).text(), "new");
  }));

Deno.test("reschedule() leaves a waiting item to dequeue() unless it delays it", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (const text of ["stays", "moves"]) await queue.enqueue(text);
    const [stays, moves] = await list(queue, "waiting");
    assert(await queue.reschedule(stays, { delayMs: 0 }));
    assert(await queue.reschedule(moves, { delayMs: 100 }));
    assertEquals([(await queue.tryDequeue()).text(), await queue.tryDequeue()], ["stays", null]);
    const { item } = await queue.get(moves);
    assertEquals([item.name, item.text()], [moves.item.name, "moves"]);
  }));

Deno.test("a handler that passes its job as the options does not pass on its jobId", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("first", { jobId: "a" });
    const run = [];
    await drain(client, {}, async (job) => {
      if (run.push([job.item.text(), job.jobId]) === 1) await queue.enqueue("second", job);
    });
    assertEquals(run, [["first", "a"], ["second", undefined]]);
  }));

Deno.test("an enqueueOp() that is committed twice overwrites no item", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    const txn = client.txn().do(queue.enqueueOp("job"));
    await txn.commit();
    await txn.commit();
    const { kvs } = await client.range({ prefix: "q/" });
    assertEquals(kvs.map(({ version }) => version), [1]);
    assertEquals(await queue.counts(), { ...NONE, waiting: 2 });
  }));

Deno.test("jobs with a jobId keep their order within a priority and a millisecond", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    const values = [..."abcdefgh"];
    for (const jobId of values) await queue.enqueue(jobId, 3, { jobId });
    assertEquals(texts(await take(client, values.length)), values);
  }));

Deno.test("an adopted job keeps its name through a retry, a dead letter and a requeue", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await client.put("q/report", "job");
    assertEquals(await queue.adopt(), 1);
    const names = [];
    await drain(client, { attempts: 2, backoff: { minMs: 0 } }, ({ item }) => {
      names.push(item.name);
      throw new Error("fails");
    });
    const [{ id, item }] = await deadLetters(client);
    await queue.deadLetters.requeue(id);
    const [job] = await take(client, 1);
    assertEquals([...names, item.name, job.item.name], Array(4).fill("q/report"));
    assertEquals(job.attempt, 1);
  }));

Deno.test("adopt() leaves leased keys, other queues and a key that is rewritten meanwhile", () =>
  withClient(async ({ client, sessions }) => {
    const [{ lease }] = await sessions(1);
    await client.put("q/leased", "lock", { lease });
    await new Queue(client, "q/inner").enqueue("item");
    await new PriorityQueue(client, "q/urgent").enqueue("item", 1);
    await client.put("q/changing", "old");
    const offered = [];
    let rewriting;
    const filter = ({ name }) => {
      offered.push(name);
      rewriting = client.put(name, "new");
      return true;
    };
    assertEquals([await new Queue(client, "q").adopt({ filter }), offered], [0, ["q/changing"]]);
    await rewriting;
    assertEquals(await countBelow(client, "q/"), 4);
  }));

Deno.test("a job that times out has its signal aborted, and one that is in time does not", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    for (const text of ["quick", "hangs"]) await queue.enqueue(text);
    const signals = [];
    const worker = drain(client, { timeoutMs: 500, attempts: 1 }, ({ signal }) => {
      if (signals.push(signal) === 2) return new Promise(() => {});
    });
    await until(() => signals.length === 2);
    await pass(400);
    assertEquals(signals.map(({ aborted }) => aborted), [false, false]);
    await pass(100);
    await worker;
    assertEquals(signals.map(({ reason }) => reason?.code), [undefined, "DEADLINE_EXCEEDED"]);
  }));

Deno.test("a requeued dead letter keeps its priority", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    await queue.enqueue("dead", 5);
    await drain(client, {}, () => Promise.reject(new NonRetryableError("invalid")));
    await queue.enqueue("urgent", 4);
    await queue.enqueue("ordinary", 6);
    await queue.deadLetters.requeue((await deadLetters(client))[0].id);
    assertEquals(texts(await take(client, 3)), ["urgent", "dead", "ordinary"]);
  }));

for (const [count, jobIdOf] of [[126, () => undefined], [125, String]]) {
  Deno.test(`a transaction takes ${count} delayed jobs`, () =>
    withClient(async ({ client }) => {
      const queue = new Queue(client, "q");
      const jobs = Array.from(
        { length: count },
        (_, i) => queue.enqueueOp("job", { delayMs: 9_000, jobId: jobIdOf(i) }),
      );
      await client.txn().do(...jobs).commit();
      assertEquals(await queue.counts(), { ...NONE, delayed: count });
    }));
}
