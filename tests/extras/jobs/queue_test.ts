import { assert, assertEquals, assertRejects } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { KvorumError, PriorityQueue, Queue } from "../../../src/entries/client.ts";
import type { LocalMember } from "../../support/local_member.ts";
import {
  countBelow,
  testOnBoth,
  turn,
  until,
  watched,
  withClient,
} from "../../client/recipes/fixture.ts";
import { sized } from "../../support/size.ts";

testOnBoth("Queue delivers items in arrival order", async ({ client }) => {
  const queue = new Queue(client, "q", { etcdItems: true });
  for (const text of ["a", "b", "c"]) await queue.enqueue(text);
  // A queue with a similar name, and a key in the format of etcd's recipe.
  await new Queue(client, "q2").enqueue("other queue");
  await client.put("q/1732272000123456789", "etcd's");
  const texts: string[] = [];
  for await (const item of queue.items()) {
    texts.push(item.text());
    if (texts.length === 4) break;
  }
  assertEquals(texts, ["a", "b", "c", "etcd's"]);
  assertEquals(await queue.tryDequeue(), null);
  assertEquals(await countBelow(client, "q"), 1);
});

testOnBoth("Queue gives each item to one consumer", async ({ client }) => {
  const queue = new Queue(client, "q");
  const taken: string[] = [];
  const controller = new AbortController();
  const consumers = Array.from({ length: 5 }, async () => {
    for await (const item of queue.items({ signal: controller.signal })) taken.push(item.text());
  });
  const items = Array.from({ length: 60 }, (_, i) => `${i}`);
  await Promise.all([0, 1, 2].map(async (producer) => {
    for (let i = producer; i < items.length; i += 3) await queue.enqueue(items[i]);
  }));
  await until(() => taken.length >= items.length);
  const ended = consumers.map((consumer) => assertRejects(() => consumer, Error, "aborted"));
  controller.abort(new Error("aborted"));
  await Promise.all(ended);
  assertEquals(taken.toSorted(), items.toSorted());
  assertEquals(await countBelow(client, "q/"), 0);
});

testOnBoth("Queue.dequeue() waits for an item", async ({ client }) => {
  const queue = new Queue(client, "q");
  const first = queue.dequeue();
  const state = watched(first);
  await client.put("q", "no item");
  await turn();
  assertEquals(state.isSettled, false);
  await queue.enqueue(Uint8Array.of(0, 255));
  assertEquals((await first).value, Uint8Array.of(0, 255));
});

/** Holds back the response to the next write until it is released. */
function holdResponse(member: LocalMember): { made: Promise<void>; release: () => void } {
  const { propose } = member;
  const made = Promise.withResolvers<void>();
  const held = Promise.withResolvers<void>();
  member.propose = async (...args) => {
    member.propose = propose;
    const result = await propose.apply(member, args);
    made.resolve();
    await held.promise;
    return result;
  };
  return { made: made.promise, release: held.resolve };
}

Deno.test("Queue.dequeue() returns a removed item even if its signal aborts", () =>
  withClient(async ({ client, member }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("only");
    const { made, release } = holdResponse(member);
    const controller = new AbortController();
    const item = queue.dequeue({ signal: controller.signal });
    await made;
    controller.abort(new Error("aborted"));
    release();
    assertEquals((await item).text(), "only");
  }));

Deno.test("Queue.items() puts back an item that it removed after its reader left", () =>
  withClient(async ({ client, member }) => {
    const queue = new Queue(client, "q", { etcdItems: true });
    const { id: lease } = await client.leases.grant(60);
    await client.put("q/1732272000123456789", "only", { lease });
    const { made, release } = holdResponse(member);
    const items = queue.items();
    const read = items.next();
    await made;
    const left = items.return(undefined);
    release();
    await left;
    assertEquals((await read).done, true);
    const item = await queue.tryDequeue();
    assertEquals([item?.text(), item?.lease], ["only", lease]);
  }));

Deno.test("Queue.items() puts an adopted job back into its own queue", () =>
  withClient(async ({ client, member }) => {
    const queue = new Queue(client, "q");
    await client.put("q/mail/welcome", "only");
    await queue.adopt();
    const { made, release } = holdResponse(member);
    const items = queue.items();
    items.next();
    await made;
    const left = items.return(undefined);
    release();
    await left;
    assertEquals(`${await queue.tryDequeue()}`, "only");
  }));

Deno.test("PriorityQueue.items() puts an item back without overwriting a newer one", () =>
  withClient(async ({ client, member }) => {
    const queue = new PriorityQueue(client, "q");
    await queue.enqueue("first", 7);
    const { made, release } = holdResponse(member);
    const items = queue.items();
    const next = items.next();
    await made;
    await queue.enqueue("second", 7);
    const left = items.return(undefined);
    release();
    await left;
    assertEquals((await next).done, true);
    const texts = [await queue.tryDequeue(), await queue.tryDequeue()].map((item) => item?.text());
    assertEquals(texts.toSorted(), ["first", "second"]);
  }));

Deno.test("Queue.dequeue() rejects at its deadline", () =>
  withClient(async ({ client, pass }) => {
    const waiting = assertRejects(
      () => new Queue(client, "q").dequeue({ deadlineMs: 500 }),
      KvorumError,
    );
    await pass(600);
    assertEquals((await waiting).code, "DEADLINE_EXCEEDED");
  }));

testOnBoth("PriorityQueue lets urgent items overtake", async ({ client }) => {
  const queue = new PriorityQueue(client, "q");
  await queue.enqueue("later", 65_535);
  await queue.enqueue("soon", 7);
  await queue.enqueue("soon, too", 7);
  await queue.enqueue("now", 0);
  const keys = (await client.range({ prefix: "q/" }, { keysOnly: true })).kvs;
  assertEquals(keys.map(({ name }) => name), [
    "q/00000/0000000000000000",
    "q/00007/0000000000000000",
    "q/00007/0000000000000001",
    "q/65535/0000000000000000",
  ]);
  const texts = [];
  for (let i = 0; i < 4; i++) texts.push((await queue.dequeue()).text());
  assertEquals(texts, ["now", "soon", "soon, too", "later"]);
  assertEquals(await queue.tryDequeue(), null);
});

testOnBoth("PriorityQueue gives each item to one consumer", async ({ client }) => {
  const queue = new PriorityQueue(client, "q");
  const items = Array.from({ length: 30 }, (_, i) => `${i}`);
  await Promise.all(items.map((item, i) => queue.enqueue(item, i % 3)));
  const taken: string[] = [];
  await Promise.all([1, 2, 3, 4].map(async () => {
    for (;;) {
      const item = await queue.tryDequeue();
      if (item === null) return;
      taken.push(item.text());
    }
  }));
  assertEquals(taken.toSorted(), items.toSorted());
});

Deno.test("PriorityQueue.enqueue() rejects an invalid priority, and one without sequence numbers", () =>
  withClient(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    for (const priority of [-1, 0.5, 65_536, NaN]) {
      await assertRejects(() => queue.enqueue("x", priority), RangeError, "from 0 to 65535");
    }
    await client.put("q/00001/9999999999999999", "");
    const error = await assertRejects(() => queue.enqueue("x", 1), KvorumError);
    assertEquals(error.code, "FAILED_PRECONDITION");
  }));

Deno.test("PriorityQueue and Queue agree with a sorted list", () =>
  fc.assert(
    fc.property(
      fc.array(fc.option(fc.integer({ min: 0, max: 3 }), { freq: 3 }), { maxLength: 12 }),
      (steps) =>
        withClient(async ({ client }) => {
          const queues = [new PriorityQueue(client, "p"), new Queue(client, "q")] as const;
          let expected: { readonly priority: number; readonly item: string }[] = [];
          for (const [i, priority] of steps.entries()) {
            if (priority !== null) {
              await queues[0].enqueue(`${i}`, priority);
              await queues[1].enqueue(`${i}`);
              expected.push({ priority, item: `${i}` });
            } else {
              const first = expected.toSorted((a, b) => a.priority - b.priority).at(0);
              assertEquals((await queues[0].tryDequeue())?.text(), first?.item);
              expected = expected.filter((each) => each !== first);
            }
          }
          const items = [];
          for (let item = await queues[1].tryDequeue(); item; item = await queues[1].tryDequeue()) {
            items.push(item.text());
          }
          assertEquals(items, steps.flatMap((step, i) => step === null ? [] : [`${i}`]));
          assert(await queues[1].tryDequeue() === null);
        }),
    ),
    { numRuns: sized(10, 40), seed: 7 },
  ));

Deno.test("Queue keeps the arrival order in a long backlog from producers whose clocks differ", () =>
  withClient(async ({ client, connect }) => {
    const ahead = connect({ wallOffsetMs: 3_600_000 });
    const items = Array.from({ length: 100 }, (_, i) => `${i}`);
    for (const [i, item] of items.entries()) {
      await new Queue(i % 3 === 0 ? ahead : client, "q").enqueue(item);
    }
    const queue = new Queue(client, "q");
    for (const item of items) assertEquals((await queue.tryDequeue())?.text(), item);
  }));

Deno.test("Queue keeps the order of one producer's concurrent calls", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    const items = Array.from({ length: 100 }, (_, i) => `${i}`);
    await Promise.all(items.map((item) => queue.enqueue(item)));
    for (const item of items) assertEquals((await queue.tryDequeue())?.text(), item);
  }));

Deno.test("100 concurrent producers and consumers need few writes each", () =>
  withClient(async ({ client, member }) => {
    const queue = new PriorityQueue(client, "q");
    const items = Array.from({ length: 100 }, (_, i) => `${i}`);
    await Promise.all(items.map((item) => queue.enqueue(item, 3)));
    assert(member.proposed <= 210, `${member.proposed} writes to enqueue`);
    const taken = await Promise.all(items.map(() => queue.dequeue()));
    assertEquals(taken.map(String).sort(), items.sort());
    assert(member.proposed <= 800, `${member.proposed} writes in all`);
  }));
