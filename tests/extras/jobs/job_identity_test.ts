/** Which job a `jobId` or an `id` names. */
import { assertEquals } from "@std/assert";
import { PriorityQueue, Queue, work } from "../../../src/entries/client.ts";
import { countBelow, withClient } from "../../client/recipes/fixture.ts";
import { deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";

const ONCE = { untilEmpty: true, attempts: 1, onError() {} };
const bury = (queue) => work(queue, ONCE, () => Promise.reject(new Error("fails")));

const ENDINGS = {
  "has succeeded": (queue) => work(queue, ONCE, () => {}),
  "was cancelled": (queue) => queue.cancel("a"),
  async "has died and was deleted"(queue) {
    await bury(queue);
    await queue.deadLetters.delete((await queue.get("a")).id);
  },
};
for (const [ending, end] of Object.entries(ENDINGS)) {
  Deno.test(`a jobId names no older dead letter after its newest job ${ending}`, () =>
    withEachClaimer(async ({ client }) => {
      const queue = new Queue(client, "q");
      await queue.enqueue("old", { jobId: "a" });
      await bury(queue);
      await queue.enqueue("new", { jobId: "a" });
      await end(queue);
      assertEquals([await queue.get("a"), texts(await deadLetters(client))], [null, ["old"]]);
    }));
}

Deno.test("a jobId names its newest dead letter, whatever the priorities", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    for (const priority of [5, 9, 1]) {
      await queue.enqueue(`${priority}`, priority, { jobId: "a" });
      await bury(queue);
      assertEquals(texts([await queue.get("a")]), [`${priority}`]);
    }
  }));

Deno.test("a worker ends two jobs of one jobId at once, and the ID names the newer", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("old", { jobId: "a" });
    await bury(queue);
    const old = await queue.get("a");
    await queue.enqueue("new", { jobId: "a" });
    await queue.deadLetters.requeue(old.id);
    const [bothRun, runs] = [Promise.withResolvers(), []];
    await work(queue, { ...ONCE, concurrency: 2 }, (job) => {
      if (runs.push(job) === 2) bothRun.reject(new Error("fails"));
      return bothRun.promise;
    });
    assertEquals([texts([await queue.get("a")]), await queue.deadLetters.count()], [["new"], 2]);
    await queue.purge();
    assertEquals(await countBelow(client, "__q/"), 0);
  }));

Deno.test("enqueue() in a handler takes a new jobId, or replaces the running job", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("first", { jobId: "a" });
    const delayMs = 9_000;
    await take(client, 1, {}, async (job) => {
      await queue.enqueue("renamed", { signal: job.signal, jobId: "b", delayMs });
      await queue.enqueue("successor", { jobId: job.jobId, replace: true, delayMs });
    });
    const jobs = await Promise.all(["b", "a"].map((jobId) => queue.get(jobId)));
    assertEquals(texts(jobs), ["renamed", "successor"]);
  }));

Deno.test("enqueueJob() returns the id under which get() and the handler see the job", () =>
  withEachClaimer(async ({ client, connect }) => {
    const [queue, urgent] = [new Queue(client, "q"), new PriorityQueue(client, "q")];
    // An item from a clock that is ahead makes the next append choose other keys.
    const ahead = await new Queue(connect({ wallOffsetMs: 60_000 }), "q").enqueueJob("0");
    const jobs = [
      ahead,
      ...await Promise.all([
        queue.enqueueJob("1"),
        queue.enqueueJob("2"),
        urgent.enqueueJob("3", 7),
        urgent.enqueueJob("4", 7),
        queue.enqueueJob("5", { jobId: "a" }),
      ]),
    ];
    assertEquals(texts(await Promise.all(jobs.map((job) => queue.get(job)))).join(""), "012345");
    const duplicate = await queue.enqueueJob("duplicate", { jobId: "a" });
    assertEquals([jobs[5].isAdded, duplicate], [true, { id: jobs[5].id, isAdded: false }]);
    for (const { id, item } of await take(client, 6)) assertEquals(id, jobs[item.text()].id);
  }));

for (const delayMs of [0, 1_000]) {
  Deno.test(`a duplicate gets the id of the replacement before it, with delayMs ${delayMs}`, () =>
    withClient(async ({ client }) => {
      const queue = new Queue(client, "q");
      const [first, replacement, duplicate] = await Promise.all([
        queue.enqueueJob("first", { jobId: "a", delayMs }),
        queue.enqueueJob("replacement", { jobId: "a", delayMs, replace: true }),
        queue.enqueueJob("duplicate", { jobId: "a", delayMs }),
      ]);
      assertEquals([first.isAdded, replacement.isAdded], [true, true]);
      assertEquals(duplicate, { id: replacement.id, isAdded: false });
      assertEquals(texts([await queue.get(duplicate)]), ["replacement"]);
    }));
}
