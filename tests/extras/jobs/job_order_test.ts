/** The order and the cost of jobs, whatever the producers' clocks and the neighbouring queues. */
import { assert, assertEquals } from "@std/assert";
import {
  KvorumError,
  leasing,
  namespaced,
  op,
  PriorityQueue,
  Queue,
  transact,
} from "../../../src/entries/client.ts";
import { payloadBytes } from "../../backend/serverless/network.ts";
import { turn, watched, withClient } from "../../client/recipes/fixture.ts";
import { deletes, intercept, keysIn } from "../../client/recipes/intercept.ts";
import { take, texts, withEachClaimer, withNext } from "./job_fixture.ts";

const numbers = (count) => Array.from({ length: count }, (_, i) => `${i}`);

const WAYS = {
  "a jobId": (client, jobId) => new Queue(client, "q").enqueue(jobId, { jobId }),
  "replace": (client, jobId) => new Queue(client, "q").enqueue(jobId, { jobId, replace: true }),
  "a priority": (client, jobId) => new PriorityQueue(client, "q").enqueue(jobId, 3, { jobId }),
  "enqueueOp": (client, text) => client.txn().do(new Queue(client, "q").enqueueOp(text)).commit(),
};
for (const [name, enqueue] of Object.entries(WAYS)) {
  Deno.test(`jobs keep their order although a producer's clock is ahead: ${name}`, () =>
    withEachClaimer(async ({ client, connect }) => {
      const ahead = connect({ wallOffsetMs: 86_000_000 });
      for (const text of numbers(60)) await enqueue(Number(text) % 2 ? client : ahead, text);
      assertEquals(texts(await take(client, 60, { concurrency: 1 })), numbers(60));
    }));
}

const OPERATIONS = {
  "plain": (client, text) => new Queue(client, "q").enqueueOp(text),
  "with a jobId": (client, jobId) => new Queue(client, "q").enqueueOp(jobId, { jobId }),
  "with a priority": (client, text) => new PriorityQueue(client, "q").enqueueOp(text, 3),
};
const COMMITS = {
  "a transaction": (client, jobs) => client.txn().do(...jobs).commit(),
  "one with a counter": (client, jobs) => client.txn().do(op.increment("n"), ...jobs).commit(),
  "transact": (client, jobs) => transact(client, (memory) => void memory.do(...jobs)),
};
for (const [name, operation] of Object.entries(OPERATIONS)) {
  for (const [way, commit] of Object.entries(COMMITS)) {
    Deno.test(`at level 7, no producer's clock orders enqueueOp: ${name}, in ${way}`, () =>
      withNext(async ({ client, connect }) => {
        for (const [turn, wallOffsetMs] of [80_000_000, 0, 1_000, -1_000].entries()) {
          const producer = namespaced(connect({ wallOffsetMs }), "app/");
          const jobs = numbers(40).slice(10 * turn, 10 * turn + 10);
          await commit(producer, jobs.map((text) => operation(producer, text)));
        }
        const app = namespaced(client, "app/");
        assertEquals(texts(await take(app, 40, { concurrency: 1 })), numbers(40));
        assertEquals((await app.range({ prefix: "__q/." })).count, 0);
      }));
  }
}

Deno.test("at level 7, the jobs of one transaction keep their order, with or without a jobId", () =>
  withNext(async ({ client, connect }) => {
    await new Queue(connect({ wallOffsetMs: 60_000 }), "q").enqueue("0");
    const queue = new Queue(client, "q");
    const jobs = numbers(6).slice(1).map((jobId, i) =>
      queue.enqueueOp(jobId, i % 2 ? { jobId } : {})
    );
    await client.txn().do(...jobs).commit();
    assertEquals(texts(await take(client, 6, { concurrency: 1 })), numbers(6));
  }));

Deno.test("an enqueueOp that is committed again is true only if it adds a job", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    const txn = client.txn().do(queue.enqueueOp("job"));
    let added = 0;
    for (let i = 0; i < 4; i++) added += Number((await txn.commit()).results[0]);
    assertEquals(added, (await queue.counts()).waiting);
  }));

Deno.test("a job that the store has placed is found, deduplicated and cancelled by its jobId", () =>
  withNext(async ({ client, connect }) => {
    const ahead = new Queue(connect({ wallOffsetMs: 60_000 }), "q");
    await ahead.enqueue("first", { jobId: "a" });
    await using cached = leasing(client, "owners/");
    const queue = new Queue(client, "q");
    const add = async (text) =>
      (await cached.txn().do(queue.enqueueOp(text, { jobId: "b" })).commit()).results;
    assertEquals([await add("second"), await add("duplicate")], [[true], [false]]);
    const waiting = await Array.fromAsync(queue.list("waiting"));
    assertEquals(texts(waiting), ["first", "second"]);
    assertEquals((await queue.get("b")).id, waiting[1].id);
    await queue.cancel("b");
    assertEquals((await queue.counts()).waiting, 1);
  }));

Deno.test("a burst of jobs with and without a jobId keeps its order, and shares requests", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new Queue(client, "q");
    let requests = 0;
    intercept(client, (_method, _request, send) => (requests++, send()));
    await Promise.all(numbers(200).map((jobId, i) => queue.enqueue(jobId, i % 2 ? { jobId } : {})));
    assertEquals(requests, 2);
    assertEquals(texts(await take(client, 200)), numbers(200));
  }));

for (const count of [3, 40]) {
  Deno.test(`dequeue() delivers a burst of ${count} jobs with and without a jobId, in order`, () =>
    withClient(async ({ client }) => {
      const queue = new Queue(client, "q");
      const texts = numbers(count);
      await Promise.all(texts.map((jobId, i) => queue.enqueue(jobId, i % 2 ? { jobId } : {})));
      for (const text of texts) assertEquals(`${await queue.tryDequeue()}`, text);
      assertEquals(await queue.tryDequeue(), null);
      assertEquals((await client.range({ prefix: "" })).kvs, []);
    }));
}

Deno.test("dequeue() wakes for a job with a jobId, and gives it to one consumer", () =>
  withClient(async ({ client, connect }) => {
    const queue = new Queue(client, "q");
    const items = [client, connect(), connect()].map((each) => new Queue(each, "q").dequeue());
    await turn();
    await queue.enqueue("later", { delayMs: 60_000 });
    for (const jobId of numbers(3)) await queue.enqueue(jobId, { jobId });
    assertEquals((await Promise.all(items)).map(String).toSorted(), numbers(3));
    assertEquals(await queue.tryDequeue(), null);
  }));

Deno.test("dequeue() delivers the items to a consumer that may not remove a job's record", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("record", { jobId: "a" });
    await queue.enqueue("item");
    const denied = new KvorumError("PERMISSION_DENIED", "etcdserver: permission denied");
    intercept(
      client,
      (_, request, send) => deletes(request, "__q/") ? Promise.reject(denied) : send(),
    );
    assertEquals([`${await queue.tryDequeue()}`, await queue.tryDequeue()], ["item", null]);
  }));

Deno.test("dequeue() passes a job that must wait for the one it has replaced", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (const jobId of numbers(2)) await queue.enqueue(jobId, { jobId });
    const { kvs: [first] } = await client.range({ prefix: "__q/.retry/" });
    await client.put(first.key, JSON.stringify({ ...first.json(), after: "running" }));
    assertEquals([`${await queue.tryDequeue()}`, await queue.tryDequeue()], ["1", null]);
  }));

Deno.test("list() reads many values per request, or one if the server rejects that", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (const text of numbers(40)) await queue.enqueue(text, { delayMs: 60_000 });
    let [requests, operationsMax] = [0, 128];
    intercept(client, (_method, { success = [] }, send) => {
      requests++;
      if (success.length <= operationsMax) return send();
      throw new KvorumError("INVALID_ARGUMENT", "etcdserver: too many operations in txn request");
    });
    assertEquals(texts(await Array.fromAsync(queue.list("delayed"))), numbers(40));
    assertEquals(requests, 5);
    operationsMax = 8;
    assertEquals(texts(await Array.fromAsync(queue.list("delayed"))), numbers(40));
  }));

for (const nestedName of ["q/1", "q/42", "q/12345"]) {
  Deno.test(`a worker does not read the backlog of ${nestedName}`, () =>
    withEachClaimer(async ({ client, suspend }) => {
      suspend(1_700_000_000_000);
      await Promise.all(numbers(1_500).map(() => new Queue(client, nestedName).enqueue("")));
      await new PriorityQueue(client, "q").enqueue("first", 12_345);
      await new Queue(client, "q").enqueue("second");
      let keys = 0;
      intercept(client, async (_method, _request, send) => {
        const response = await send();
        keys += keysIn(response);
        return response;
      });
      assertEquals(texts(await take(client, 2, { reportStranded: false })), ["first", "second"]);
      assert(keys < 150, `${keys} keys`);
    }));
}

Deno.test("a job with a jobId does not pass an item that lies behind a nested queue", () =>
  withEachClaimer(async ({ client }) => {
    const [queue, nested] = [new PriorityQueue(client, "q"), new Queue(client, "q/000005")];
    await Promise.all(numbers(20).map((text) => nested.enqueue(text)));
    await queue.enqueue("urgent", 0);
    await queue.enqueue("first", 1);
    await queue.enqueue("second", 1, { jobId: "second" });
    const jobs = await take(client, 3, { concurrency: 2 });
    const tokenOf = (text) => jobs.find(({ item }) => item.text() === text).token;
    assert(tokenOf("first") <= tokenOf("second"), `${texts(jobs)}`);
  }));

Deno.test("a job does not pass urgent items behind those that its worker is copying", () =>
  withEachClaimer(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    for (const text of numbers(40)) await queue.enqueue(text.padEnd(20_000), 2);
    await queue.enqueue("last", 9, { jobId: "last" });
    const jobs = await take(client, 41, { concurrency: 20 });
    const last = jobs.find(({ item }) => item.text() === "last");
    assertEquals(jobs.filter(({ token }) => token > last.token).length, 0);
  }));

Deno.test("a worker backs off while a due job waits for its copy of a large item", () =>
  withClient(async ({ client, pass }) => {
    const [queue, nested] = [new PriorityQueue(client, "q"), new PriorityQueue(client, "q/5")];
    await queue.enqueue("large".padEnd(20_000), 2);
    await queue.enqueue("last", 9, { jobId: "last" });
    await Promise.all(numbers(40).map((text) => nested.enqueue(text, 1)));
    const [copying, copied, lastStarted] = [0, 1, 2].map(() => Promise.withResolvers());
    let requests = 0;
    intercept(client, async (_method, request, send) => {
      requests++;
      if (payloadBytes(request) > 20_000) {
        copying.resolve();
        await copied.promise;
      }
      await turn();
      return await send();
    });
    // The large job keeps running, so only the end of the backoff can wake the worker.
    const taking = take(
      client,
      2,
      { concurrency: 4 },
      ({ item }) => item.text() === "last" ? lastStarted.resolve() : lastStarted.promise,
    );
    await copying.promise;
    requests = 0;
    for (let i = 0; i < 300; i++) await turn();
    const requestsDuringCopy = requests;
    copied.resolve();
    for (const taken = watched(taking); !taken.isSettled;) await pass(100);
    assertEquals((await taking).length, 2);
    assert(requestsDuringCopy < 10, `${requestsDuringCopy} requests`);
  }));
