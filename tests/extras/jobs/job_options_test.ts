/** What a producer can say about a job: order, delay, deduplication, transactions and types. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { z } from "../../support/packages/zod.ts";
import {
  compare,
  NonRetryableError,
  op,
  OutcomeUnknownError,
  PriorityQueue,
  Queue,
  transact,
  work,
} from "../../../src/entries/client.ts";
import { countBelow, testOnBoth, until, withClient } from "../../client/recipes/fixture.ts";
import { deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";
import { sized } from "../../support/size.ts";

const numbers = (length) => Array.from({ length }, (_, i) => `${i}`);

testOnBoth(
  "concurrent enqueues of one client keep their order, beside another producer",
  async ({ client }) => {
    const items = numbers(sized(110, 250));
    const ahead = `q/${Date.now() + 3_600_000}9000000000`;
    const kinds = [
      (item) => new Queue(client, "q").enqueue(item),
      (item) => new PriorityQueue(client, "q").enqueue(item, 1),
      (item) => new Queue(client, "q").enqueue(item, item % 7 < 3 ? { jobId: item } : {}),
      (item) =>
        new PriorityQueue(client, "q").enqueue(item, 1, item % 7 < 3 ? { jobId: item } : {}),
    ];
    for (const enqueue of kinds) {
      await client.put(ahead, "other");
      await Promise.all(items.map(enqueue));
      await client.delete(ahead);
      assertEquals(texts(await take(client, items.length)), items);
    }
  },
);

for (const [length, perMs] of [[200, 200], [sized(300, 1_300), 90]]) {
  Deno.test(`a backlog of ${length} items of the first layout runs in arrival order`, () =>
    withEachClaimer(async ({ client }) => {
      const items = numbers(length);
      const keyOf = (i) =>
        `q/${1732272000123 + Math.floor(i / perMs)}${
          String(client.prng.between(0, 2 ** 32)).padStart(10, "0")
        }`;
      await Promise.all(items.map((item, i) => client.put(keyOf(i), item)));
      const queue = new Queue(client, "q");
      for (const item of items.slice(0, 20)) assertEquals((await queue.dequeue()).text(), item);
      assertEquals(texts(await take(client, length - 20)), items.slice(20));
    }));
}

Deno.test("an enqueue that fails, aborts or times out does not affect those batched with it", () =>
  withClient(async ({ client, member, pass }) => {
    const queue = new Queue(client, "q");
    const cancel = new AbortController();
    const calls = [
      queue.enqueue("a"),
      queue.enqueue(new Uint8Array(1_600_000)),
      queue.enqueue("never", { signal: cancel.signal }),
      queue.enqueue("b"),
    ];
    cancel.abort();
    const states = (await Promise.allSettled(calls)).map(({ status }) => status);
    assertEquals(states, ["fulfilled", "rejected", "rejected", "fulfilled"]);

    const { propose } = member;
    const gate = Promise.withResolvers();
    member.propose = (...args) => gate.promise.then(() => propose.apply(member, args));
    const sent = assertRejects(() => queue.enqueue("c", { deadlineMs: 200 }), OutcomeUnknownError);
    const patient = queue.enqueue("d");
    await pass(100);
    const unsent = assertRejects(() => queue.enqueue("never", { deadlineMs: 200 }));
    await pass(300);
    assertEquals([(await sent).code, (await unsent).name], ["DEADLINE_EXCEEDED", "KvorumError"]);
    gate.resolve();
    await patient;
    assertEquals(texts(await Array.fromAsync(queue.list("waiting"))), ["a", "b", "c", "d"]);
  }));

Deno.test("an enqueue that is sent alone ends at its deadline or its signal", () =>
  withClient(async ({ client, member, pass }) => {
    const queue = new Queue(client, "q");
    const { propose } = member;
    const gate = Promise.withResolvers();
    member.propose = (...args) => gate.promise.then(() => propose.apply(member, args));
    const late = assertRejects(() => queue.enqueue("a", { deadlineMs: 200 }), OutcomeUnknownError);
    await pass(1_000);
    assertEquals((await late).code, "DEADLINE_EXCEEDED");

    const cancel = new AbortController();
    const cancelled = assertRejects(() => queue.enqueue("b", { signal: cancel.signal }));
    await pass(100);
    cancel.abort();
    assertEquals(await cancelled, cancel.signal.reason);
    // The cancelled write no longer holds back the next one.
    member.propose = propose;
    await queue.enqueue("c");
    gate.resolve();
  }));

Deno.test("the requests of one enqueue share its deadline", () =>
  withClient(async ({ client, member, pass }) => {
    const { linearize, propose } = member;
    const [read, written] = [Promise.withResolvers(), Promise.withResolvers()];
    member.linearize = (...args) => read.promise.then(() => linearize.apply(member, args));
    member.propose = (...args) => written.promise.then(() => propose.apply(member, args));
    let failure;
    const call = new PriorityQueue(client, "q").enqueue("a", 1, { deadlineMs: 2_000 })
      .catch((error) => failure = error);
    await pass(1_500);
    read.resolve();
    await pass(400);
    assertEquals(failure, undefined);
    await pass(600);
    assertEquals([failure?.name, failure?.code], ["OutcomeUnknownError", "DEADLINE_EXCEEDED"]);
    written.resolve();
    await call;
  }));

Deno.test("an invalid option is rejected, and nothing is written", () =>
  withClient(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    const invalid = [
      { delayMs: -1 },
      { delayMs: Infinity },
      { runAt: 5 },
      { runAt: new Date(NaN) },
      { runAt: new Date(), delayMs: 1 },
      { jobId: 7 },
      { jobId: "" },
      { jobId: "\ud800" },
    ];
    for (const options of invalid) {
      const [name] = Object.keys(options);
      await assertRejects(() => queue.enqueue("x", 1, options), TypeError, name);
      assertThrows(() => new Queue(client, "q").enqueueOp("x", options), TypeError, name);
    }
    await assertRejects(() => new Queue(client, "q").enqueue("x", 5), TypeError, "options");
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("an idle worker runs delayed jobs when they are due, and not before", () =>
  withEachClaimer(async ({ client, pass }) => {
    const queue = new Queue(client, "q");
    const runs = [];
    const done = take(
      client,
      3,
      {},
      ({ item }) => void runs.push([item.text(), client.clock.wallMs()]),
    );
    await pass(1_000);
    await queue.enqueue("last", { delayMs: 9_000 });
    await pass(1_000);
    await queue.enqueue("second", { runAt: new Date(5_000) });
    await queue.enqueue("first", { runAt: new Date(0) });
    await until(() => runs.length === 1);
    assertEquals(await queue.tryDequeue(), null);
    await pass(9_000);
    await done;
    assertEquals(runs, [["first", 2_000], ["second", 5_000], ["last", 10_000]]);
    assertEquals(await countBelow(client, ""), 0);
  }));

Deno.test("a jobId admits one job until that is done or dead", () =>
  withEachClaimer(async ({ client, connect, pass }) => {
    const queue = new PriorityQueue(client, "q");
    const again = (value) => queue.enqueue(value, 3, { jobId: "order/7" });
    const producers = [client, client, connect(), connect()];
    const added = await Promise.all(
      producers.map((each, i) =>
        new PriorityQueue(each, "q").enqueue("a", i >> 1, { jobId: "order/7" })
      ),
    );
    assertEquals(added.filter(Boolean).length, 1);
    const during = [];
    const options = { backoff: { minMs: 100 }, onError() {} };
    const done = take(client, 1, options, async ({ attempt, jobId }) => {
      during.push([jobId, await again("duplicate")]);
      if (attempt === 1) throw new Error("retry");
    });
    await pass(1_000);
    await done;
    assertEquals(during, [["order/7", false], ["order/7", false]]);
    assertEquals([await countBelow(client, ""), await again("bad")], [0, true]);
    await queue.enqueue("next", 9);
    await take(client, 1, options, ({ item }) => {
      if (item.text() === "bad") throw new NonRetryableError("invalid");
    });
    const [{ attempts, jobId, error }] = await deadLetters(client);
    assertEquals([attempts, jobId, error], [1, "order/7", "NonRetryableError: invalid"]);
    assertEquals(await again("b"), true);
    // In the first layout, the key of a jobId can outlive its job.
    const [{ id }] = await Array.fromAsync(queue.list("waiting"));
    for (const prefix of ["__q/.retry/", `__q/.data/${id}/`]) await client.delete({ prefix });
    assertEquals([await again("c"), await again("d")], [true, false]);
  }));

testOnBoth("enqueueOp() enqueues if and only if its transaction commits", async ({ client }) => {
  const [queue, urgent] = [new Queue(client, "q"), new PriorityQueue(client, "q")];
  const order = (value) =>
    client.txn().when(compare.missing("order")).do(
      op.put("order", value),
      queue.enqueueOp(value),
      urgent.enqueueOp(`${value}!`, 0),
      queue.enqueueOp("once", { jobId: "x" }),
    ).commit();
  assertEquals((await order("a")).results.slice(1), [true, true, true]);
  assertEquals((await order("never")).succeeded, false);
  await client.delete("order");
  assertEquals((await order("b")).results.slice(1), [true, true, false]);
  let runs = 0;
  await transact(client, async (memory) => {
    await memory.get("order");
    memory.do(queue.enqueueOp(`attempt ${++runs}`));
    if (runs === 1) await client.put("order", "conflict");
  });
  const twice = client.txn().do(queue.enqueueOp("twice"));
  for (let i = 0; i < 2; i++) await twice.commit();
  assertEquals((await queue.dequeue()).text(), "a!");
  assertEquals(texts(await take(client, 7)), [
    "b!",
    "once",
    "a",
    "b",
    "attempt 2",
    "twice",
    "twice",
  ]);
});

Deno.test("a schema validates a job on both sides, and an invalid job is not retried", () =>
  withEachClaimer(async ({ client }) => {
    const codec = z.object({ to: z.string(), at: z.coerce.date() });
    const queue = new Queue(client, "q", codec);
    await assertRejects(() => queue.enqueue({ to: 7, at: 0 }), TypeError, "schema");
    await new Queue(client, "q").enqueue("{broken");
    await queue.enqueue({ to: "ann", at: new Date(5) });
    const [{ data }] = await take(client, 1, { codec, onError() {} });
    assertEquals(data, { to: "ann", at: new Date(5) });
    const [{ attempts, error }] = await deadLetters(client);
    assert(attempts === 1 && error.includes("Cannot decode the job"), error);
    await assertRejects(() => work(client, "q", { codec: {} }, () => {}), TypeError, "codec");
  }));

Deno.test("counts() and list() show each job in exactly one state", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    await client.put("q/2024", "not a job");
    for (const text of ["dead", "retry", "running"]) await queue.enqueue(text, 0);
    for (const text of numbers(70)) await queue.enqueue(text, 5, text < 35 ? { jobId: text } : {});
    await queue.enqueue("later", 2, { delayMs: 3_600_000, jobId: "l" });
    const listed = {};
    let counts;
    await take(client, 1, { onError() {}, reportStranded: false }, async ({ item }) => {
      if (item.text() !== "running") {
        throw item.text() === "dead" ? new NonRetryableError() : new Error("x");
      }
      counts = await queue.counts();
      for (const state in counts) listed[state] = await Array.fromAsync(queue.list(state));
    });
    assertEquals(counts, { waiting: 70, delayed: 2, active: 1, dead: 1 });
    assertEquals(Object.values(listed).map(texts), [
      numbers(70),
      ["retry", "later"],
      ["running"],
      ["dead"],
    ]);
    const [retry, { priority, jobId, runAt, attempts }] = listed.delayed;
    assertEquals([retry.attempts, retry.error], [1, "Error: x"]);
    assertEquals([priority, jobId, runAt, attempts], [2, "l", new Date(3_600_000), 0]);
    await assertRejects(() => queue.list("failed").next(), TypeError, "state");
  }));

Deno.test("a requeued dead letter takes its jobId back, unless a newer job has it", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (const jobId of ["free", "reused"]) await queue.enqueue("old", { jobId });
    const stop = new AbortController();
    const options = { attempts: 1, signal: stop.signal, onError() {} };
    const working = work(client, "q", options, () => Promise.reject(new Error("failed")));
    await until(async () => await queue.deadLetters.count() === 2);
    stop.abort();
    await working;
    assertEquals(await queue.enqueue("new", { jobId: "reused" }), true);
    for (const { id } of await deadLetters(client)) assert(await queue.deadLetters.requeue(id));
    for (const jobId of ["free", "reused"]) {
      assertEquals(await queue.enqueue("duplicate", { jobId }), false);
    }
    assertEquals(texts(await take(client, 3)), ["old", "old", "new"]);
    assertEquals(await countBelow(client, "__q/.ids/"), 0);
  }));
