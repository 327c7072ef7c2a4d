/** Callers that wait in a long line, on an overloaded server, or beside a schedule. */
import { assertEquals, assertRejects } from "@std/assert";
import { MemberError } from "../../../../src/backend/errors.ts";
import {
  KvorumError,
  Lock,
  lock,
  LockBusyError,
  schedule,
  semaphore,
  Session,
} from "../../../../src/entries/client.ts";
import { KV } from "../../../../src/proto/kv.ts";
import { countBelow, until, withClient } from "../fixture.ts";
import { intercept } from "../intercept.ts";

const RECIPES = {
  lock: (client, options, run) => lock(client, "l", options, run),
  semaphore: (client, options, run) => semaphore(client, "l", { permits: 1, ...options }, run),
};

for (const [name, hold] of Object.entries(RECIPES)) {
  Deno.test(`${name}() serves a long line in arrival order, across clients`, () =>
    withClient(async ({ client, connect, sessions, pass }) => {
      const holder = await Lock.acquire((await sessions(1))[0], "l");
      const callers = Array.from({ length: 80 }, (_, i) => i);
      const served = [];
      const calls = callers.map((i) => hold(client, {}, () => served.push(i)));
      const late = assertRejects(() => hold(client, { deadlineMs: 300 }, () => {}), LockBusyError);
      await until(async () => await countBelow(client, "l/") > 81);
      await pass(400);
      await late;
      assertEquals(await countBelow(client, "l/"), 81);
      calls.push(hold(connect(), {}, () => served.push("last")));
      await until(async () => await countBelow(client, "l/") === 82);
      await holder.release();
      await Promise.all(calls);
      assertEquals(served, [...callers, "last"]);
    }));

  Deno.test(`${name}() outlasts an overloaded server`, () =>
    withClient(async ({ connect, sessions, pass }) => {
      const holder = await Lock.acquire((await sessions(1))[0], "l");
      const waiter = connect();
      let requestCount = 0;
      intercept(waiter, (method, _request, send) => {
        if (method !== KV.Txn && method !== KV.Range || requestCount++ % 2 === 1) return send();
        throw new KvorumError("UNKNOWN", "etcdserver: too many requests", { retryable: true });
      });
      let result = "";
      hold(waiter, {}, () => "ran").catch(String).then((outcome) => result = outcome);
      await pass(5_000);
      await holder.release();
      await until(() => pass(100).then(() => result !== ""));
      assertEquals(result, "ran");
    }));
}

Deno.test("lock() gets its turn between the runs of a frequent schedule with its name", () =>
  withClient(async ({ client, pass }) => {
    const stop = new AbortController();
    const events = [];
    const options = { everySeconds: 1, signal: stop.signal };
    const running = schedule(client, "l", options, () => void events.push("run"));
    await until(() => pass(100).then(() => events.length > 0));
    const locking = lock(client, "l", () => events.push("lock"));
    await until(() => pass(100).then(() => events.length > 5));
    stop.abort();
    await Promise.all([running, locking]);
    assertEquals([events.slice(0, 4).includes("lock"), events.at(-1)], [true, "run"]);
  }));

Deno.test("a lock's deadline outlasts an outage that is longer than the client's deadline", () =>
  withClient(async ({ client, member, pass }) => {
    const session = await Session.open(client, { ttlSeconds: 600 });
    const options = { deadlineMs: 30_000 };
    member.state.refusal = new MemberError("no leader", "");
    const calls = Promise.allSettled([
      lock(client, "a", { ...options, ttlSeconds: 600 }, () => {}),
      Lock.acquire(session, "b", options),
    ]);
    await pass(12_000);
    member.state.refusal = null;
    await pass(2_000);
    assertEquals((await calls).map(({ reason }) => reason), [undefined, undefined]);
  }));
