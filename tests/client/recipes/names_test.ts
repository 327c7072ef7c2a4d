import { assertEquals } from "@std/assert";
import {
  DoubleBarrier,
  endpointsOf,
  leaderOf,
  Leadership,
  Lock,
  Presence,
  PriorityQueue,
  Queue,
  rateLimit,
  ReadLock,
  Registration,
  semaphore,
  work,
  WriteLock,
} from "../../../src/entries/client.ts";
import { countBelow, withClient } from "./fixture.ts";

Deno.test("a queue leaves other keys and queues below its name alone", () =>
  withClient(async ({ client }) => {
    for (let i = 0; i < 40; i++) await client.put(`mails/0/${i}`, "data");
    for (const key of ["settings", "2024", "00001/notes"]) await client.put(`mails/${key}`, "data");
    for (const name of ["failed", "00001"]) await new Queue(client, `mails/${name}`).enqueue("no");
    await new PriorityQueue(client, "mails/00001").enqueue("no", 1);
    await rateLimit(client, "mails/7", { count: 1, perSeconds: 60 });
    const before = await countBelow(client, "mails/");
    const queue = new PriorityQueue(client, "mails");
    for (const text of ["a", "b"]) await queue.enqueue(text, 1);
    await new Queue(client, "mails").enqueue("c");
    const seen = [(await queue.dequeue()).text()];
    const stop = new AbortController();
    await work(client, "mails", { signal: stop.signal, reportStranded: false }, ({ item }) => {
      if (seen.push(item.text()) === 3) stop.abort();
    });
    assertEquals(seen, ["a", "b", "c"]);
    assertEquals(await queue.tryDequeue(), null);
    assertEquals(await countBelow(client, "mails/"), before);
  }));

Deno.test("locks, semaphores and elections ignore leased keys of longer names", () =>
  withClient(async ({ client, sessions }) => {
    const [ann, bob] = await sessions(2);
    for (const name of ["x/y", "x/write", "x/read"]) await Lock.acquire(ann, name);
    await WriteLock.acquire(ann, "x/writer");
    await Leadership.campaign(ann, "x/z", "ann");
    await rateLimit(client, "x/logins", { count: 5, perSeconds: 3_600 });
    await client.put("x/token", "data", { ttlSeconds: 3_600 });
    assertEquals(await leaderOf(client, "x"), null);
    for (const kind of [Lock, ReadLock, WriteLock]) {
      await (await kind.tryAcquire(bob, "x"))!.release();
    }
    assertEquals(await semaphore(client, "x", { permits: 1 }, () => "entered"), "entered");
  }));

Deno.test("locks wait for the keys of etcd's clients", () =>
  withClient(async ({ client, sessions }) => {
    const [theirs, ours] = await sessions(2);
    const { lease } = theirs;
    for (const id of [lease.toString(16), `${lease}`, "write/1732272000123456789"]) {
      await client.put(`x/${id}`, "", { lease });
      assertEquals(await Lock.tryAcquire(ours, "x"), null, id);
      assertEquals(await WriteLock.tryAcquire(ours, "x"), null, id);
      await client.delete(`x/${id}`);
    }
  }));

Deno.test("services, presence and double barriers ignore longer names", () =>
  withClient(async ({ client, sessions }) => {
    const [session] = await sessions(1);
    await Registration.register(session, "web", "http://a/");
    await Registration.register(session, "web/admin", "b:80");
    assertEquals((await endpointsOf(client, "web")).map(({ address }) => address), ["http://a/"]);
    await using _inner = await Presence.join(client, "room/7");
    await using outer = await Presence.join(client, "room");
    assertEquals(outer.value.map(({ address }) => address), [outer.id]);
    await using _nested = await DoubleBarrier.enter(session, "step/waiters", 1);
    await (await DoubleBarrier.enter(session, "step", 1)).leave();
  }));
