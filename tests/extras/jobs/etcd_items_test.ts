/** Keys with 19 digits below a queue's name, which are etcd's items or a user's records. */
import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { JOBS_LEVEL, LEVEL } from "../../../src/base/level.ts";
import { jsonCodec, Queue, work } from "../../../src/entries/client.ts";
import { withClient } from "../../client/recipes/fixture.ts";
import { crash, take, texts } from "./job_fixture.ts";

/** One sorts before the queue's items, and one after them. */
const RECORDS = ["q/0000000000000000001", "q/1879012345678901248"];

for (const level of [undefined, JOBS_LEVEL, LEVEL]) {
  const test = (name, run) =>
    Deno.test(`${name}, at ${level ? `level ${level}` : "a level without Next"}`, () =>
      withClient(run, level));

  test("work() leaves records with 19-digit IDs alone, and reports them", async ({ client }) => {
    for (const key of RECORDS) await client.put(key, "record");
    const before = (await client.range({ prefix: "q/" })).kvs;
    await new Queue(client, "q").enqueue("job");
    const [run, errors] = [[], []];
    const onError = (error) => void errors.push(error.message);
    await work(client, "q", { untilEmpty: true, reportStranded: true, onError }, (job) => {
      run.push(job);
    });
    assertEquals(texts(run), ["job"]);
    assertEquals((await client.range({ prefix: "q/" })).kvs, before);
    assertEquals(errors.length, 1);
    assertStringIncludes(errors[0], "etcdItems: true");
  });

  test("work() leaves a record alone that is stored while it runs", async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("first");
    const jobs = await take(client, 2, { reportStranded: false }, async ({ item }) => {
      if (item.text() !== "first") return;
      await client.put(RECORDS[0], "record");
      await queue.enqueue("second");
    });
    assertEquals(texts(jobs), ["first", "second"]);
    assertEquals((await client.get(RECORDS[0]))?.version, 1);
  });

  test("work() runs etcd's items of a queue with etcdItems", async ({ client }) => {
    const queue = new Queue(client, "q", { etcdItems: true, codec: jsonCodec() });
    await client.put(RECORDS[1], "1");
    await queue.enqueue(2);
    assertEquals((await queue.counts()).waiting, 2);
    const run = [];
    await work(queue, { untilEmpty: true }, ({ data }) => void run.push(data));
    assertEquals([run, (await client.range({ prefix: "q/" })).count], [[1, 2], 0]);
  });

  test("work() finishes an item of etcd that an earlier worker has claimed", async (fixture) => {
    await fixture.client.put(RECORDS[1], "claimed");
    await crash(fixture, undefined, { etcdItems: true });
    assertEquals(texts(await take(fixture.client, 1)), ["claimed"]);
  });
}

Deno.test("A queue neither shows nor removes a record with a 19-digit ID", () =>
  withClient(async ({ client }) => {
    const { revision } = await client.put(RECORDS[1], "record");
    const [queue, id] = [new Queue(client, "q"), `${RECORDS[1].slice(2)}.${revision}`];
    assertEquals((await queue.counts()).waiting, 0);
    assertEquals(await Array.fromAsync(queue.list("waiting")), []);
    assertEquals([await queue.get(id), await queue.cancel(id)], [null, false]);
    assertEquals([await queue.tryDequeue(), await queue.purge()], [null, 0]);
    assertEquals((await client.get(RECORDS[1]))?.modRevision, revision);

    assertEquals(await queue.adopt(), 1);
    assertEquals(texts(await take(client, 1)), ["record"]);
  }));

Deno.test("Queue() refuses an unknown option, and a text as etcdItems", () =>
  withClient(({ client }) => {
    assertThrows(() => new Queue(client, "q", { etcd: true }), TypeError, "etcdItems");
    assertThrows(() => new Queue(client, "q", { etcdItems: "false" }), TypeError, "a boolean");
  }));

Deno.test("counts() leaves out any number of records", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("job");
    const ids = Array.from({ length: 1_100 }, (_, i) => 1879012345678900000n + BigInt(i));
    await Promise.all(ids.map((id) => client.put(`q/${id}`, "record")));
    assertEquals((await queue.counts()).waiting, 1);
  }));
