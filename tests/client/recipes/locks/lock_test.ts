import { assert, assertEquals, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../../src/api/call_context.ts";
import { createServices } from "../../../../src/api/services/services.ts";
import { KvorumError, Lock, Session, SessionLostError } from "../../../../src/client/mod.ts";
import { MemberError } from "../../../../src/backend/errors.ts";
import { countBelow, testOnBoth, turn, until, withClient } from "../fixture.ts";

testOnBoth("Lock is held by one session at a time, in turn", async ({ client, sessions }) => {
  const order: number[] = [];
  const tokens: number[] = [];
  let holders = 0;
  await Promise.all((await sessions(5)).map(async (session, i) => {
    await using lock = await Lock.acquire(session, "job");
    assertEquals(++holders, 1);
    order.push(i);
    tokens.push(lock.token);
    await turn();
    holders--;
  }));
  assertEquals(order, [0, 1, 2, 3, 4]);
  assertEquals(tokens, tokens.toSorted((a, b) => a - b));
  assertEquals((await client.range({ prefix: "job/" })).count, 0);
});

Deno.test("Lock.tryAcquire() does not wait, and leaves nothing behind", () =>
  withClient(async ({ client }) => {
    const [one, two] = [await Session.open(client), await Session.open(client)];
    const lock = await Lock.tryAcquire(one, "job");
    assert(lock !== null);
    assertEquals(lock.key, `job/${one.lease.toString(16)}`);
    assertEquals(await Lock.tryAcquire(two, "job"), null);
    assertEquals((await client.range({ prefix: "job/" })).count, 1);
    await lock.release();
    assert(await Lock.tryAcquire(two, "job") !== null);
    for (const session of [one, two]) await session.close();
  }));

Deno.test("Lock.acquire() rejects when its signal aborts or its session is lost", () =>
  withClient(async ({ client, pass }) => {
    const [one, two] = [await Session.open(client), await Session.open(client)];
    const lock = await Lock.acquire(one, "job");
    const controller = new AbortController();
    const waiting = Lock.acquire(two, "job", { signal: controller.signal });
    await turn();
    assertEquals((await client.range({ prefix: "job/" })).count, 2);
    controller.abort(new Error("aborted"));
    await assertRejects(() => waiting, Error, "aborted");
    assertEquals((await client.range({ prefix: "job/" })).count, 1);
    const lost = assertRejects(() => Lock.acquire(two, "job"), SessionLostError);
    await turn();
    await client.leases.revoke(two.lease);
    await pass(21_000);
    await lost;
    assertEquals(lock.lost.aborted, false);
    await one.close();
    assert(lock.lost.aborted);
  }));

Deno.test("Lock shares its queue with etcd's lock service", () =>
  withClient(async ({ client, member }) => {
    const services = createServices(member);
    const text = (of: string) => new TextEncoder().encode(of);
    const session = await Session.open(client);
    const { id: lease } = await client.leases.grant(60);
    const theirs = await services.lock.lock({ name: text("job"), lease }, ANONYMOUS_CONTEXT);
    const ours = Lock.acquire(session, "job");
    await turn();
    assertEquals(await Lock.tryAcquire(await Session.open(client), "job"), null);
    await services.lock.unlock({ key: theirs.key }, ANONYMOUS_CONTEXT);
    const lock = await ours;
    const next = services.lock.lock({ name: text("job"), lease }, ANONYMOUS_CONTEXT);
    await turn();
    await lock.release();
    assertEquals((await next).key, text(`job/${lease.toString(16)}`));
    services.watch.close();
  }));

Deno.test("Lock.acquire() rejects at its deadline, and leaves no key", () =>
  withClient(async ({ client, sessions, pass }) => {
    const [one, two] = await sessions(2);
    await using _lock = await Lock.acquire(one, "job");
    const waiting = assertRejects(
      () => Lock.acquire(two, "job", { deadlineMs: 3_000 }),
      KvorumError,
      "timed out after 3000 ms",
    );
    await pass(2_900);
    assertEquals(await countBelow(client, "job/"), 2);
    await pass(200);
    assertEquals((await waiting).code, "DEADLINE_EXCEEDED");
    assertEquals(await countBelow(client, "job/"), 1);
  }));

Deno.test("Lock.acquire() leaves no key when it is aborted in flight", () =>
  withClient(async ({ client, member, sessions }) => {
    const [one, two] = await sessions(2);
    const { propose } = member;
    const onTheWay = Promise.withResolvers<void>();
    const held = Promise.withResolvers<void>();
    member.propose = async (...args) => {
      member.propose = propose;
      const result = await propose.apply(member, args);
      onTheWay.resolve();
      await held.promise;
      return result;
    };
    const controller = new AbortController();
    const acquired = Lock.acquire(one, "job", { signal: controller.signal });
    await onTheWay.promise;
    assertEquals(member.machine.store.revision, 2, "the key exists, and the client does not know");
    controller.abort(new Error("aborted"));
    await assertRejects(() => acquired, Error, "aborted");
    held.resolve();
    assertEquals(await countBelow(client, "job/"), 0);
    assert(await Lock.tryAcquire(two, "job") !== null);
  }));

testOnBoth("Lock.acquire() rejects a lost or closed session", async ({ client, sessions }) => {
  const [one, two] = await sessions(2);
  await client.leases.revoke(one.lease);
  await assertRejects(() => Lock.acquire(one, "job"), SessionLostError);
  await two.close();
  await assertRejects(() => Lock.acquire(two, "job"), SessionLostError);
});

testOnBoth("Lock passes on from lost sessions, with increasing tokens", async (fixture) => {
  const { client, sessions } = fixture;
  const tokens: number[] = [];
  let lost = 0;
  const all = await sessions(8);
  await Promise.all(all.map(async (session, i) => {
    try {
      await using lock = await Lock.acquire(session, "job");
      const [front] = (await client.range({ prefix: "job/" }, { sortBy: "create" })).kvs;
      assertEquals(front.name, lock.key);
      tokens.push(lock.token);
      if (i % 3 === 0) await client.leases.revoke(session.lease);
      // Sessions acquire in order, so the fifth is still waiting.
      if (i === 1) await client.leases.revoke(all[4].lease);
    } catch (error) {
      if (!(error instanceof SessionLostError)) throw error;
      lost++;
    }
  }));
  assertEquals([tokens.length, lost], [7, 1]);
  assertEquals(tokens, tokens.toSorted((a, b) => a - b));
  assertEquals(await countBelow(client, "job/"), 0);
});

testOnBoth("Lock is not granted to a waiter whose session was lost", async (fixture) => {
  const { client, sessions } = fixture;
  const [one, two, three] = await sessions(3);
  const first = await Lock.acquire(one, "job");
  const second = assertRejects(() => Lock.acquire(two, "job"), SessionLostError);
  await until(async () => await countBelow(client, "job/") === 2);
  const third = Lock.acquire(three, "job");
  await until(async () => await countBelow(client, "job/") === 3);
  await client.leases.revoke(two.lease);
  await second; // It rejects while another session holds the lock.
  assertEquals(await countBelow(client, "job/"), 2);
  await first.release();
  assert((await third).token > first.token);
});

Deno.test("Lock.acquire() rejects if its process was paused until the session expired", () =>
  withClient(async ({ client, member, sessions, sleep }) => {
    const [session] = await sessions(1);
    const { propose } = member;
    member.propose = async (...args) => {
      member.propose = propose;
      const result = await propose.apply(member, args);
      sleep(61_000);
      return result;
    };
    await assertRejects(() => Lock.acquire(session, "job"), SessionLostError);
    assertEquals(await countBelow(client, "job/"), 0);
  }));

Deno.test("Lock.release() can be retried after a failure, and is idempotent", () =>
  withClient(async ({ client, member, sessions }) => {
    const [session] = await sessions(1);
    const lock = await Lock.acquire(session, "job");
    const { propose } = member;
    member.propose = () => Promise.reject(new MemberError("request too large", ""));
    await assertRejects(() => lock.release(), KvorumError);
    member.propose = propose;
    await lock.release();
    assertEquals(await countBelow(client, "job/"), 0);
    const { proposed } = member;
    await lock.release();
    assertEquals(member.proposed, proposed);
  }));
