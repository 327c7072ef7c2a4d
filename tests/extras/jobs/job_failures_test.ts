// deno-lint-ignore-file no-console -- a test captures what is logged
/** How workers handle crashes, shutdowns, retries and stranded jobs. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { lead, Lock, PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { aborted } from "../../../src/client/recipes/wait.ts";
import { countBelow, until, watched, withClient } from "../../client/recipes/fixture.ts";
import { crash, deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";

for (
  const [attempts, queues, concurrency] of [
    [1, ["q"], 8],
    [3, ["q"], 8],
    [10, ["q"], 8],
    [1, [
      "q",
      "r",
      "s",
    ], 1],
  ]
) {
  Deno.test(`only the job that crashes its process becomes a dead letter: ${attempts} attempts, ${queues.length} queues`, () =>
    withEachClaimer(async ({ client, connect, pass }) => {
      await new Queue(client, "q").enqueue("bad");
      for (let i = 0; i < 7; i++) {
        await new Queue(client, queues[i % queues.length]).enqueue(`${i}`);
      }
      const done = new Set();
      const isOver = async () => done.size === 7 && (await deadLetters(client)).length > 0;
      let crashes = 0;
      while (!await isOver()) {
        const process = connect();
        let hasCrashed = false;
        for (const name of queues) {
          work(process, name, { attempts, concurrency, onError() {} }, async ({ item }) => {
            const isBad = item.text() === "bad";
            await new Promise((resolve) => client.clock.after(isBad ? 200 : 1_000, resolve));
            hasCrashed ||= isBad;
            if (hasCrashed) await new Promise(() => {});
            done.add(item.text());
          });
        }
        for (let steps = 0; !hasCrashed && !await isOver(); await pass(100)) {
          assert(steps++ < 600, "No progress");
        }
        await process.transport.close();
        for (const lease of await client.leases.list()) await client.leases.revoke(lease);
        // Beside other queues, a job first runs alone in the whole client after three crashes.
        const blamedCrash = queues.length > 1 ? 4 : 2;
        if (hasCrashed) assert(++crashes <= Math.max(blamedCrash, attempts), `${crashes} crashes`);
      }
      assertEquals(texts(await deadLetters(client)), ["bad"]);
    }));
}

Deno.test("a crash that another job may have caused leaves a job all its attempts", () =>
  withEachClaimer(async (fixture) => {
    const { client, pass } = fixture;
    await new Queue(client, "q").enqueue("job");
    const options = { attempts: 3, concurrency: 2, backoff: { minMs: 100 }, onError() {} };
    await crash(fixture, undefined, options);
    const stop = new AbortController();
    const attempts = [];
    const worker = work(client, "q", { ...options, signal: stop.signal }, ({ attempt }) => {
      attempts.push(attempt);
      throw new Error("fails");
    });
    await until(async () => (await pass(100), (await deadLetters(client)).length > 0));
    stop.abort();
    await worker;
    assertEquals(attempts, [2, 3, 4]);
  }));

Deno.test("a stop lets running jobs finish within gracePeriodMs, and returns the others uncounted", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    for (const text of ["quick", "slow", "unclaimed"]) await queue.enqueue(text);
    const stop = new AbortController();
    const [started, errors] = [[], []];
    const options = {
      concurrency: 2,
      attempts: 1,
      gracePeriodMs: 30_000,
      signal: stop.signal,
      onError: (error) => void errors.push(error),
    };
    const worker = watched(work(client, "q", options, async ({ item, signal }) => {
      started.push(item.text());
      if (item.text() === "quick") {
        return await new Promise((resolve) => client.clock.after(15_000, resolve));
      }
      await aborted(signal);
      throw new Error("a library's own error for an abort");
    }));
    await until(() => started.length === 2);
    stop.abort();
    await pass(29_900);
    assertEquals(
      [worker.isSettled, await queue.counts()],
      [false, {
        waiting: 1,
        delayed: 0,
        active: 1,
        dead: 0,
      }],
    );
    await pass(100);
    await until(() => worker.isSettled);
    assertEquals([started, errors], [["quick", "slow"], []]);
    // Both run side by side: a returned job is no suspect.
    let running = 0;
    const jobs = await take(
      client,
      2,
      { attempts: 1, concurrency: 2 },
      () => (running++, until(() => running === 2)),
    );
    assertEquals(jobs.map(({ item, attempt }) => `${item} ${attempt}`).sort(), [
      "slow 1",
      "unclaimed 1",
    ]);
  }));

Deno.test("lead() treats a wrapped abort as a stop", () =>
  withClient(async ({ client }) => {
    for (
      const wrap of [(cause) => new Error("failed", { cause }), () => ({ code: "ERR_CANCELED" })]
    ) {
      const stop = new AbortController();
      await lead(client, "e", { signal: stop.signal }, ({ signal }) => {
        stop.abort();
        throw wrap(signal.reason);
      });
    }
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("a worker whose request is rejected keeps its claims until its jobs have returned", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("running");
    const finish = Promise.withResolvers();
    let job;
    const worker = work(client, "q", { concurrency: 2 }, (given) => (job = given, finish.promise))
      .catch(String);
    await until(() => job !== undefined);
    await client.put("__q/.retry/0000000000000001/17322720001230000000001.7", "not JSON");
    await pass(2_000);
    assertEquals((await client.get(job.key))?.createRevision, job.token);
    finish.resolve();
    assertMatch(await worker, /SyntaxError/);
  }));

for (const ordinaryPriority of [5, 9]) {
  Deno.test(`an urgent retry overtakes 200 earlier retries and a backlog of priority ${ordinaryPriority}`, () =>
    withEachClaimer(async ({ client, pass }) => {
      const queue = new PriorityQueue(client, "q");
      const fail = async (count) => {
        const stop = new AbortController();
        const options = { signal: stop.signal, onError: () => void (--count || stop.abort()) };
        await work(
          client,
          "q",
          { ...options, backoff: { minMs: 5_000 } },
          () => Promise.reject(new Error("fails")),
        );
      };
      await Promise.all(Array.from({ length: 200 }, () => queue.enqueue("low", 9)));
      await fail(200);
      await queue.enqueue("urgent", 0, { delayMs: 6_000 });
      await Promise.all(
        Array.from({ length: 50 }, () => queue.enqueue("ordinary", ordinaryPriority)),
      );
      await pass(6_000);
      const order = texts(await take(client, 251));
      assertEquals([order[0], order[1]], ["urgent", ordinaryPriority === 5 ? "ordinary" : "low"]);
      assertEquals((await client.range({ prefix: "__q/." })).count, 0);
    }));
}

Deno.test("a worker reports jobs stored with put, and adopt() hands them to it", () =>
  withEachClaimer(async ({ client, sessions, pass }) => {
    const queue = new Queue(client, "q");
    const [session] = await sessions(1);
    await Lock.acquire(session, "q");
    for (let i = 0; i < 40; i++) await new Queue(client, "q/a").enqueue("another queue");
    await client.put("__q/taken/held", "running in the first layout");
    await client.put("__q/hands/held", "", { lease: session.lease });
    const reports = [];
    const onError = ({ message }, { item, attempt }) =>
      void reports.push([item.name, attempt, /adopt/.test(message)]);
    // The worker pauses for a minute after each search. One that saw only some puts would report
    // too.
    const after = client.clock.after.bind(client.clock);
    let hasSearched = false;
    client.clock.after = (delayMs, fn) => (hasSearched ||= delayMs === 60_000, after(delayMs, fn));
    const done = take(client, 4, { onError, reportStranded: true });
    await until(() => hasSearched);
    await pass(1_000);
    assertEquals(reports, []);
    for (const key of ["q/order-2", "q/order-1", "q/42", "q/settings", "__q/taken/order-0"]) {
      await client.put(key, "");
    }
    await pass(125_000);
    assertEquals(reports, [["__q/taken/order-0", 0, true]]);
    assertEquals(await queue.adopt({ filter: ({ name }) => name !== "q/settings" }), 4);
    assertEquals((await done).map(({ item }) => item.name), [
      "q/order-0",
      "q/order-2",
      "q/order-1",
      "q/42",
    ]);
    assertEquals([await countBelow(client, "q/"), await countBelow(client, "__q/")], [42, 2]);
  }));

Deno.test("adopt() orders keys by their latest write", () =>
  withEachClaimer(async ({ client }) => {
    for (const name of ["a", "b", "c", "a"]) await client.put(`q/${name}`, name);
    assertEquals(await new Queue(client, "q").adopt(), 3);
    assertEquals(texts(await take(client, 3)), ["b", "c", "a"]);
  }));

Deno.test("a worker logs a key that is no job, and by default keeps it from onError", () =>
  withEachClaimer(async ({ client }) => {
    await client.put("q/settings", "");
    const [logged, errors] = [[], []];
    const { error } = console;
    console.error = (_format, name) => logged.push(name);
    try {
      const done = take(client, 1, { onError: (error) => void errors.push(error) });
      await until(() => logged.length + errors.length > 0);
      await new Queue(client, "q").enqueue("job");
      await done;
    } finally {
      console.error = error;
    }
    assertEquals([logged, errors], [["q/settings"], []]);
  }));
