import { assert, assertEquals, assertRejects } from "@std/assert";
import { type Job, KvorumError, PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { aborted } from "../../../src/client/recipes/wait.ts";
import { countBelow, testOnBoth, turn, until, withClient } from "../../client/recipes/fixture.ts";
import { crash, deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";
import { sized } from "../../support/size.ts";

testOnBoth(
  "work() hands each item to one worker, and leaves nothing behind",
  async ({ client }) => {
    const queue = new Queue(client, "q");
    const done: string[] = [];
    const stop = new AbortController();
    const workers = [1, 2, 3].map(() =>
      work(client, "q", { signal: stop.signal }, ({ item }) => void done.push(item.text()))
    );
    const items = Array.from({ length: 20 }, (_, i) => `${i}`);
    for (const item of items) await queue.enqueue(item);
    await until(() => done.length >= items.length);
    await until(async () => await countBelow(client, "__q/") === 0);
    stop.abort();
    await Promise.all(workers);
    assertEquals(done.sort(), items.sort());
    assertEquals(await countBelow(client, "q/"), 0);
  },
);

Deno.test("work() hands the job of a lost worker to another", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("a");
    await queue.enqueue("b");
    let first: Job | undefined;
    const stop = new AbortController();
    const { signal } = stop;
    const lost = work(client, "q", { signal, ttlSeconds: 6 }, async (job) => {
      first ??= job;
      await aborted(job.signal);
    });
    await until(() => first !== undefined);
    // Other consumers do not see the claimed item.
    assertEquals((await queue.tryDequeue())?.text(), "b");
    assertEquals(await queue.tryDequeue(), null);
    const seen: Job[] = [];
    const heir = work(client, "q", { signal }, (job) => void seen.push(job));
    await pass(1_000);
    assertEquals(seen, []);
    const [lease] = (await client.range({ prefix: "__q/hands/" })).kvs.map((kv) => kv.lease);
    await client.leases.revoke(lease);
    await until(() => seen.length === 1);
    assertEquals(seen[0].item.text(), "a");
    assertEquals(seen[0].token > first!.token, true);
    await pass(3_000);
    stop.abort();
    await Promise.all([lost, heir]);
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("work() continues after its lease was revoked while it was idle", () =>
  withEachClaimer(async ({ client, pass }) => {
    const stop = new AbortController();
    const seen: string[] = [];
    const worker = work(client, "q", { signal: stop.signal }, ({ item }) => {
      seen.push(item.text());
      stop.abort();
    });
    await until(async () => (await client.leases.list()).length === 1);
    await pass(100);
    for (const lease of await client.leases.list()) await client.leases.revoke(lease);
    await new Queue(client, "q").enqueue("a");
    // It opens another session after a pause.
    await Promise.all([worker, pass(2_000)]);
    assertEquals(seen, ["a"]);
  }));

Deno.test("work() ends with what onError throws, and the job is retried by another worker", () =>
  withEachClaimer(async ({ client, pass }) => {
    await new Queue(client, "q").enqueue("a");
    const fails = () => Promise.reject(new RangeError("mine"));
    const onError = (error: unknown) => Promise.reject(error);
    await assertRejects(() => work(client, "q", { onError }, fails), RangeError, "mine");
    await pass(1_000);
    assertEquals((await take(client, 1)).map(({ item, attempt }) => `${item} ${attempt}`), ["a 2"]);
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("work() loses no job when a priority queue reuses the key of one in flight", () =>
  withEachClaimer(async (fixture) => {
    const queue = new PriorityQueue(fixture.client, "q");
    await queue.enqueue("A", 5);
    await crash(fixture, async () => {
      await queue.enqueue("B", 5);
      assertEquals(texts(await take(fixture.client, 1)), ["B"]);
    });
    assertEquals(texts(await take(fixture.client, 1)), ["A"]);
  }));

Deno.test("work() runs jobs by priority, including one enqueued by the previous job", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    for (const priority of [9, 3, 7]) await queue.enqueue(`${priority}`, priority);
    const jobs = await take(client, 4, {}, async ({ item }) => {
      if (item.text() === "3") await queue.enqueue("urgent", 0);
    });
    assertEquals(texts(jobs), ["3", "urgent", "7", "9"]);
  }));

Deno.test("work() reads the head of a backlog once for several jobs", () =>
  withClient(async ({ client }) => {
    const items = Array.from({ length: 60 }, (_, i) => `${i}`);
    for (const item of items) await new Queue(client, "q").enqueue(item);
    let reads = 0;
    const send = client.transport.call.bind(client.transport);
    client.transport.call = (method, request, ...rest) => {
      if (request.success?.some(({ requestRange }) => requestRange)) reads++;
      return send(method, request, ...rest);
    };
    assertEquals(texts(await take(client, 60)), items);
    // One of them looks for overdue claims when the worker starts.
    assert(reads <= 7, `${reads} reads`);
  }));

Deno.test("work() notices what changes in a backlog between two reads of its head", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    for (let i = 0; i < 30; i++) await queue.enqueue(`${i}`, 5);
    const jobs = await take(client, 9, {}, async ({ item }) => {
      if (item.text() === "2") await queue.enqueue("urgent", 0);
      if (item.text() === "5") assertEquals((await queue.tryDequeue()).text(), "6");
    });
    assertEquals(texts(jobs), ["0", "1", "2", "urgent", "3", "4", "5", "7", "8"]);
  }));

Deno.test("work() retries with backoff, then keeps a dead letter that can be requeued", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    for (const text of ["bad", "1", "2"]) await queue.enqueue(text);
    const failures = [];
    let isFixed = false;
    const options = {
      attempts: 3,
      backoff: { minMs: 2_000 },
      onError: (_error, { attempt }) => void failures.push([attempt, client.clock.nowMs()]),
    };
    const done = take(client, 3, options, ({ item }) => {
      // The kind of error that a worker retries when its own request fails.
      if (item.text() === "bad" && !isFixed) throw new KvorumError("DEADLINE_EXCEEDED", "mine");
    });
    await pass(20_000);
    assertEquals(failures.map(([attempt]) => attempt), [1, 2, 3]);
    const [first, second, third] = failures.map(([, atMs]) => atMs);
    assert(second - first >= 1_000 && second - first <= 2_200, `${failures}`);
    assert(third - second >= 2_000 && third - second <= 4_200, `${failures}`);
    const [{ id, item, attempts, error }] = await deadLetters(client);
    assertEquals([item.text(), attempts, error], ["bad", 3, "KvorumError: mine"]);
    assertEquals(await queue.deadLetters.count(), 1);
    isFixed = true;
    assertEquals(
      [await queue.deadLetters.requeue(id), await queue.deadLetters.requeue(id)],
      [true, false],
    );
    const jobs = await done;
    assertEquals(jobs.map(({ item, attempt }) => `${item} ${attempt}`), ["1 1", "2 1", "bad 1"]);
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("work() makes a dead letter of a job that crashes its workers", () =>
  withEachClaimer(async (fixture) => {
    const { client } = fixture;
    const queue = new Queue(client, "q");
    for (const text of ["fatal", "next"]) await queue.enqueue(text);
    for (let i = 0; i < 2; i++) await crash(fixture, undefined, { attempts: 2 });
    assertEquals(texts(await take(client, 1, { attempts: 2, onError() {} })), ["next"]);
    const [{ id, item, attempts }] = await deadLetters(client);
    assertEquals([item.text(), attempts], ["fatal", 2]);
    assertEquals(await queue.deadLetters.delete(id), true);
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("work() fails a job that hangs beyond timeoutMs, or throws what cannot be printed", () =>
  withEachClaimer(async ({ client, pass }) => {
    for (const text of ["hangs", "odd", "next"]) await new Queue(client, "q").enqueue(text);
    let hung;
    const done = take(client, 1, { attempts: 1, timeoutMs: 500, onError() {} }, (job) => {
      if (job.item.text() === "odd") throw Object.create(null);
      if (job.item.text() === "hangs") return new Promise(() => hung = job);
    });
    await pass(1_000);
    assertEquals(texts(await done), ["next"]);
    assertEquals(hung.signal.reason.code, "DEADLINE_EXCEEDED");
    assertEquals(texts(await deadLetters(client)), ["hangs", "odd"]);
  }));

Deno.test("work() does not count an attempt that its own shutdown interrupts", () =>
  withEachClaimer(async ({ client }) => {
    await new Queue(client, "q").enqueue("a");
    const stop = new AbortController();
    await work(client, "q", { signal: stop.signal }, ({ signal }) => {
      stop.abort();
      signal.throwIfAborted();
    });
    assertEquals((await take(client, 1))[0].attempt, 1);
  }));

Deno.test("work() runs, retries and requeues the largest item that the server accepts", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    let value = new Uint8Array(1_572_864).map((_, i) => i % 251);
    while (
      await queue.enqueue(value).then(() => false, ({ code }) => code === "INVALID_ARGUMENT")
    ) {
      value = value.subarray(16);
    }
    await queue.enqueue("next");
    const isSame = (other) =>
      other.length === value.length && other.every((b, i) => b === value[i]);
    const seen = [];
    const stop = new AbortController();
    const onError = (_error, { attempt }) => attempt === 2 && stop.abort();
    const options = { attempts: 2, backoff: { minMs: 0 }, onError, signal: stop.signal };
    await work(client, "q", options, ({ item }) => {
      if (item.value.length < 10) return;
      seen.push(isSame(item.value));
      throw new Error("fails");
    });
    await work(client, "q", { untilEmpty: true }, ({ item }) => assertEquals(item.text(), "next"));
    const [letter] = await deadLetters(client);
    await queue.deadLetters.requeue(letter.id);
    const [{ item }] = await take(client, 1);
    assertEquals(
      [...seen, isSame(letter.item.value), isSame(item.value)],
      [true, true, true, true],
    );
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("work() runs as many jobs at a time as its concurrency, and no more", () =>
  withEachClaimer(async ({ client }) => {
    for (let i = 0; i < 100; i++) await new Queue(client, "q").enqueue(`${i}`);
    const gate = Promise.withResolvers();
    let started = 0;
    const done = take(client, 100, { concurrency: 40 }, () => (started++, gate.promise));
    await until(() => started === 40);
    await turn();
    assertEquals([started, await countBelow(client, "q/")], [40, 60]);
    gate.resolve();
    assertEquals(new Set(texts(await done)).size, 100);
  }));

Deno.test("work() takes over an abandoned job of the first layout, and no other", () =>
  withEachClaimer(async ({ client }) => {
    const { id: lease } = await client.leases.grant(60);
    await client.put("__q/taken/17322720001230000000001", "abandoned");
    await client.put("__q/taken/00005/0000000000000000", "running");
    await client.put("__q/hands/00005/0000000000000000", "", { lease });
    await client.put("q/17322720001240000000002", "queued");
    assertEquals(texts(await take(client, 2)), ["abandoned", "queued"]);
    await client.leases.revoke(lease);
    assertEquals(texts(await take(client, 1)), ["running"]);
    assertEquals(await countBelow(client, ""), 0);
  }));

for (const mode of ["a backlog", "an idle queue"]) {
  const [workerCount, jobCount] = sized([10, 60], [50, 300]);
  Deno.test(`work() sends at most 5 requests per job from ${workerCount} workers on ${mode}`, () =>
    withEachClaimer(async ({ client, connect, member, pass }) => {
      const [queue, stop, done] = [new Queue(client, "q"), new AbortController(), []];
      if (mode === "a backlog") { for (let i = 0; i < jobCount; i++) await queue.enqueue(`${i}`); }
      // Each worker first looks for overdue claims. Below level 7, it also sends one `NextOwn` that
      // the store rejects.
      let requests = -workerCount * (member.machine.level < 7 ? 2 : 1);
      const workers = Array.from({ length: workerCount }, () => {
        const own = connect();
        for (const method of ["call", "open"]) {
          const send = own.transport[method].bind(own.transport);
          own.transport[method] = (...args) => (requests++, send(...args));
        }
        return work(own, "q", { signal: stop.signal, ttlSeconds: 600 }, async ({ item }) => {
          await turn();
          done.push(item.text());
        });
      });
      for (let i = 0; mode === "an idle queue" && i < jobCount; i++) {
        await pass(100);
        await queue.enqueue(`${i}`);
      }
      await until(async () => (await pass(100), done.length >= jobCount));
      assert(requests <= 5 * jobCount, `${requests / jobCount} requests per job`);
      stop.abort();
      await Promise.all(workers);
      assertEquals([done.length, new Set(done).size], [jobCount, jobCount]);
    }));
}

Deno.test("work() names an invalid option", () =>
  withEachClaimer(async ({ client }) => {
    const invalid = { concurrency: 0, attempts: "3", backoff: 5, timeoutMs: -1, onError: 1 };
    for (const [name, value] of Object.entries(invalid)) {
      await assertRejects(() => work(client, "q", { [name]: value }, () => {}), TypeError, name);
    }
  }));

Deno.test("work() takes over a job whose worker crashed while copying it out of the queue", () =>
  withEachClaimer(async ({ client }) => {
    const source = "q/17322720001230000000001";
    const { revision } = await client.put(source, "whole");
    const id = `${source.slice(2)}.${revision}`;
    await client.put(`__q/.active/${id}`, JSON.stringify({ attempts: 1, source }));
    for (const part of ["00000", "00001"]) await client.put(`__q/.data/${id}/${part}`, "w");
    const [{ item, attempt }] = await take(client, 1, { concurrency: 2 });
    assertEquals([item.text(), attempt, await countBelow(client, "")], ["whole", 1, 0]);
  }));
