/** What a worker does with failed requests, stale views and the events of its queue. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { KvorumError, outcomeUnknown, OutcomeUnknownError } from "../../../src/client/errors.ts";
import { PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { untilDue } from "../../../src/extras/jobs/worker/due.ts";
import { JobKeys } from "../../../src/extras/jobs/layout/keys.ts";
import { JobWatch } from "../../../src/extras/jobs/worker/watch.ts";
import { workerClient } from "../../../src/extras/jobs/worker/worker_client.ts";
import { op } from "../../../src/client/kv/txn.ts";
import { countBelow, turn, until, watched, withClient } from "../../client/recipes/fixture.ts";
import { intercept, puts } from "../../client/recipes/intercept.ts";
import { crash, nextDueMs, take, texts, withEachClaimer } from "./job_fixture.ts";

const keys = new JobKeys("q");
const ID = `${"1".repeat(23)}.5`;
const LARGE = "x".repeat(300_000);

async function turns() {
  for (let i = 0; i < 5; i++) await turn();
}

async function watchQueue(client) {
  const watch = new JobWatch(client, keys, (await client.put("start", "")).revision + 1);
  const state = { watch, wakes: 0, [Symbol.asyncDispose]: () => watch.close() };
  watch.wake = () => state.wakes++;
  return state;
}

Deno.test("an idle worker forgets a job that another has claimed, or that its read has covered", () =>
  withClient(async ({ client, sleep }) => {
    await using state = await watchQueue(client);
    const { watch } = state;
    await client.put("q/1-settings", "");
    await turns();
    assertEquals([watch.sinceMs, state.wakes], [Infinity, 0]);
    for (const key of [`q/${"1".repeat(23)}`, keys.readyOf(ID)]) {
      await client.put(key, "{}");
      await until(() => watch.sinceMs === 0);
      await client.delete(key);
      await until(() => watch.sinceMs === Infinity);
    }
    const { revision } = await client.put(`q/${"2".repeat(23)}`, "");
    await until(() => watch.sinceMs === 0);
    sleep(7);
    await client.put(`q/${"3".repeat(23)}`, "");
    await turns();
    watch.read(revision - 1, false);
    assertEquals([watch.sinceMs, state.wakes], [0, 3]);
    watch.read(revision, false);
    assertEquals(watch.sinceMs, 7);
  }));

Deno.test("an idle worker keeps a due time until it has read the last scheduled job", () =>
  withClient(async ({ client }) => {
    await using state = await watchQueue(client);
    const { watch } = state;
    await client.put(keys.retryOf(ID, 300), "{}");
    const { revision } = await client.put(keys.retryOf(ID, 900), "{}");
    await turns();
    watch.read(revision - 1, true);
    assertEquals([watch.dueMs, state.wakes], [300, 1]);
    watch.read(revision, true);
    assertEquals(watch.dueMs, Infinity);
    // The response to a read may overtake the events that it covers.
    watch.read(revision + 2, true);
    await client.put(keys.retryOf(ID, 100), "{}");
    await client.put(keys.readyOf(ID), "{}");
    await client.put(keys.retryOf(ID, 200), "{}");
    await turns();
    assertEquals([watch.dueMs, watch.sinceMs], [200, Infinity]);
  }));

Deno.test("only a search for abandoned jobs covers a claim that ended without its job", () =>
  withClient(async ({ client }) => {
    await using state = await watchQueue(client);
    const { watch } = state;
    for (const key of [keys.claims + ID, keys.dead + ID]) {
      const both = [key, keys.partOf(ID, 0)];
      await client.txn().do(...both.map((key) => op.put(key, ""))).commit();
      await client.txn().do(...both.map((key) => op.delete(key))).commit();
      await client.put(key, "");
      await turns();
      assertEquals(watch.mustScan, false);
      const { revision } = await client.delete(key);
      await until(() => watch.mustScan);
      watch.read(revision, false);
      assertEquals(watch.mustScan, true);
      watch.read(revision, true);
      assertEquals(watch.mustScan, false);
    }
  }));

Deno.test("a worker resends only a write that a full store has certainly rejected", () =>
  withClient(async ({ client }) => {
    const full = new KvorumError("RESOURCE_EXHAUSTED", "database space exceeded");
    const other = new KvorumError("RESOURCE_EXHAUSTED", "too many requests");
    for (const [error, expected] of [[full, 2], [outcomeUnknown(full), 1], [other, 1]]) {
      let calls = 0;
      const restore = intercept(client, () => (calls++, Promise.reject(error)));
      await assertRejects(() => workerClient(client, keys).txn().do(op.put("a", "")).commit());
      restore();
      assertEquals(calls, expected, error.message);
    }
  }));

Deno.test("a queue is due at its soonest delayed job, and at once after a crash", () =>
  withEachClaimer(async (fixture) => {
    const { client } = fixture;
    const queue = new Queue(client, "q");
    await client.put("q/1-settings", "");
    assertEquals(await nextDueMs(client), Infinity);
    for (const delayMs of [900, 300, 600]) await queue.enqueue("later", { delayMs });
    await queue.enqueue("now");
    assertEquals(await nextDueMs(client), 0);
    const whileRunning = async () => assertEquals(await nextDueMs(client), 300);
    await crash(fixture, whileRunning, { reportStranded: false });
    assertEquals(await nextDueMs(client), 0);
  }));

Deno.test("an idle worker notices within a minute that a job became due during a suspension", () =>
  withClient(async ({ client, suspend, sleep, pass }) => {
    await new Queue(client, "q").enqueue("later", { delayMs: 3_600_000 });
    await using state = await watchQueue(client);
    const known = { dueMs: await nextDueMs(client), watch: state.watch };
    let isDue = false;
    const waiting = untilDue(client, keys, known, 0, new AbortController().signal);
    waiting.then(() => isDue = true);
    suspend(3_600_000);
    sleep(59_800);
    await pass(100);
    assertEquals(isDue, false);
    await pass(100);
    await until(() => isDue);
  }));

Deno.test("a large item that is being copied is active only, and leaves the queue not due", () =>
  withEachClaimer(async ({ client, connect }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue(LARGE);
    const worker = connect();
    let seen;
    intercept(worker, async (_method, request, send) => {
      if (puts(request, "__q/.data/")) {
        const waiting = await Array.fromAsync(queue.list("waiting"));
        seen = [await queue.counts(), waiting, await nextDueMs(client)];
      }
      return send();
    });
    await take(worker, 1);
    assertEquals(seen, [{ waiting: 0, delayed: 0, active: 1, dead: 0 }, [], Infinity]);
  }));

Deno.test("a large item that is dequeued during its copy does not run, nor take its successor", () =>
  withEachClaimer(async ({ client, connect }) => {
    const queue = new PriorityQueue(client, "q");
    await queue.enqueue(LARGE, 1);
    const worker = connect();
    const restore = intercept(worker, async (_method, request, send) => {
      if (!puts(request, "__q/.data/")) return send();
      restore();
      await queue.dequeue();
      await queue.enqueue("same key", 1);
      return send();
    });
    assertEquals(texts(await take(worker, 1)), ["same key"]);
    assertEquals(await countBelow(client, "__q/."), 0);
  }));

Deno.test("within a priority, delayed jobs go first, and jobs with a jobId wait their turn", () =>
  withEachClaimer(async ({ client, suspend }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("first");
    await queue.enqueue("second", { jobId: "a" });
    await queue.enqueue("third");
    await queue.enqueue("delayed", { delayMs: 100 });
    suspend(100);
    assertEquals(texts(await take(client, 4)), ["delayed", "first", "second", "third"]);
  }));

Deno.test("a job keeps its attempts however often a stopping worker returns it", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job");
    const attempts = [];
    for (let i = 0; i < 3; i++) {
      const stop = new AbortController();
      await work(client, "q", { attempts: 2, signal: stop.signal }, ({ attempt }) => {
        attempts.push(attempt);
        stop.abort();
        throw new Error("interrupted");
      });
    }
    assertEquals([attempts, (await queue.counts()).waiting], [[1, 1, 1], 1]);
  }));

Deno.test("a batch of replacements reports an unknown outcome before a definite error", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (const jobId of "ab") await queue.enqueue("old", { jobId });
    const error = new KvorumError("UNAVAILABLE", "no leader");
    const errors = [null, error, outcomeUnknown(error)];
    intercept(client, (_method, request, send) => {
      const error = puts(request, "__q/") ? errors.shift() : null;
      return error ? Promise.reject(error) : send();
    });
    await Promise.all(
      [..."ab"].map((jobId) =>
        assertRejects(() => queue.enqueue("new", { jobId, replace: true }), OutcomeUnknownError)
      ),
    );
  }));

Deno.test("purge() adapts to a lower limit on operations, and ends although a producer continues", () =>
  withClient(async ({ client, connect }) => {
    const queue = new Queue(connect(), "q");
    await Promise.all(Array.from({ length: 101 }, () => queue.enqueue("old")));
    let added = 0;
    intercept(client, async (_method, { success = [] }, send) => {
      if (success.length > 30) throw new KvorumError("INVALID_ARGUMENT", "too many operations");
      if (success[0]?.requestTxn) await queue.enqueue(`new ${added++}`);
      return send();
    });
    assertEquals(await new Queue(client, "q").purge(), 101);
    assertEquals((await queue.counts()).waiting, added);
  }));

Deno.test("get() and cancel() read again if their revision is compacted meanwhile", () =>
  withClient(async ({ client, connect }) => {
    const other = connect();
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a" });
    for (const call of [() => queue.get("a"), () => queue.cancel("a")]) {
      const restore = intercept(client, async (_method, _request, send) => {
        restore();
        const response = await send();
        await other.compact((await other.put("key", "")).revision);
        return response;
      });
      assert(await call());
    }
  }));

Deno.test("a worker reports each stranded key once, and at most once a minute", () =>
  withEachClaimer(async ({ client, pass }) => {
    await client.put("q/first", "");
    const stop = new AbortController();
    const reported = [];
    const onError = (_error, { item }) => void reported.push(item.name);
    const options = { reportStranded: true, onError, signal: stop.signal };
    const worker = watched(work(client, "q", options, () => {}));
    await until(() => reported.length === 1);
    await turns();
    await client.put("q/second", "");
    await pass(59_900);
    assertEquals(reported, ["q/first"]);
    await pass(100);
    await until(() => reported.length === 2);
    assertEquals(reported, ["q/first", "q/second"]);
    stop.abort();
    await until(() => worker.isSettled);
  }));
