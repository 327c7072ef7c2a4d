/** A lock has one holder, even if its callers share a session or its entry is deleted. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import {
  KvorumError,
  lead,
  Leadership,
  Lock,
  lock,
  LockBusyError,
  OutcomeUnknownError,
  ReadLock,
  semaphore,
  Session,
  SessionLostError,
  tryLock,
} from "../../../../src/client/mod.ts";
import { NOT_RESENT } from "../../../../src/client/errors.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { MemberError } from "../../../../src/backend/errors.ts";
import { turn, watched, withClient } from "../fixture.ts";
import { intercept } from "../intercept.ts";

const DELETED = "a key under the lock's name was deleted";
const SHARED_SESSION = "this session already holds or awaits it";

const test = (name: string, run) => Deno.test(name, () => withClient(run));

const CALLS = {
  lock: (client, run) => lock(client, "reports", run),
  "a shared lock": (client, run) => lock(client, "reports", { mode: "shared" }, run),
  tryLock: (client, run) => tryLock(client, "reports", run),
  semaphore: (client, run) => semaphore(client, "reports", { permits: 2 }, run),
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} rejects if its entry was deleted`, async ({ client }) => {
    const clear = () => client.delete({ prefix: "reports/" });
    await assertRejects(() => call(client, clear), SessionLostError, DELETED);
    await call(client, () => client.put("reports/today", ""));
  });

  test(`${name} rejects if its lease was revoked`, async ({ client }) => {
    const revoke = async ({ key }) => client.leases.revoke((await client.get(key)).lease);
    await assertRejects(() => call(client, revoke), SessionLostError);
  });

  test(`${name} rejects with its result if the release gets no response`, async ({ client }) => {
    const finishOffline = () => {
      intercept(client, () => Promise.reject(new KvorumError("UNAVAILABLE", "no connection")));
      return "the secret result";
    };
    const finished = "the function has finished";
    const error = await assertRejects(
      () => call(client, finishOffline),
      SessionLostError,
      finished,
    );
    assertEquals(error.finished, { result: "the secret result" });
    assertEquals(Deno.inspect(error).includes("secret"), false);
  });

  test(`${name} aborts its signal at the renewal after a delete`, async ({ client, pass }) => {
    const holding = Promise.withResolvers<AbortSignal>();
    const run = ({ signal }) => (holding.resolve(signal), aborted(signal));
    const rejected = assertRejects(() => call(client, run), SessionLostError, DELETED);
    const signal = await holding.promise;
    await pass(5_000);
    assertEquals(signal.aborted, false);
    await client.delete({ prefix: "reports/" });
    await pass(4_000);
    assertStringIncludes(signal.reason.message, DELETED);
    await rejected;
  });
}

test("lock() repeats a release of unknown outcome, as after a short outage of etcd", async ({ client, pass }) => {
  const result = lock(client, "reports", () => {
    const resume = intercept(client, () => {
      resume();
      return Promise.reject(new OutcomeUnknownError("UNAVAILABLE", NOT_RESENT));
    });
    return "done";
  });
  await turn();
  await pass(2_000);
  assertEquals(await result, "done");
});

test("lock() notices the delete although its lease has another key", async ({ client }) => {
  const run = async ({ key }) => {
    await client.put("other", "", { lease: (await client.get(key)).lease });
    await client.delete(key);
  };
  await assertRejects(() => lock(client, "reports", run), SessionLostError, DELETED);
});

test("a deleted entry costs only that lock of a session, which can take it again", async ({ client, pass }) => {
  await using session = await Session.open(client, { ttlSeconds: 10 });
  const held = [
    await Lock.acquire(session, "reports"),
    await ReadLock.acquire(session, "reports/readers"),
    await Leadership.campaign(session, "reports/leader", ""),
    await Lock.acquire(session, "other"),
  ];
  const released = await Lock.acquire(session, "released");
  await released.release();
  await client.delete({ prefix: "reports/" });
  await pass(4_000);
  const signals = [...held, released].map(({ signal }) => signal.aborted);
  assertEquals(signals, [true, true, true, false, false]);
  assert((await Lock.acquire(session, "reports")).token > held[0].token);
});

test("lead() campaigns again after its entry was deleted", async ({ client, pass }) => {
  const stop = new AbortController();
  const terms: AbortSignal[] = [];
  const leading = lead(client, "reports", { signal: stop.signal }, ({ signal }) => {
    terms.push(signal);
    return aborted(signal);
  });
  await pass(100);
  await client.delete({ prefix: "reports/" });
  await pass(5_000);
  assertEquals(terms.map((signal) => signal.aborted), [true, false]);
  stop.abort();
  await leading;
});

test("a read of the entry that fails or hangs costs no lock", async ({ client, member, pass }) => {
  await using session = await Session.open(client, { ttlSeconds: 10 });
  const { signal } = await Lock.acquire(session, "reports");
  const failures = [
    () => Promise.reject(new MemberError("not capable", "not capable")),
    () => new Promise(() => {}),
  ];
  for (const linearize of failures) {
    member.linearize = linearize;
    await pass(20_000);
    assertEquals([signal.aborted, session.isLive], [false, true]);
  }
});

test("a session refuses a second caller of a lock that it holds or awaits", async ({ client, sessions }) => {
  const [holder, waiter] = await sessions(2);
  const held = await Lock.acquire(holder, "name");
  const waiting = watched(Lock.acquire(waiter, "name"));
  for (const session of [holder, waiter]) {
    await assertRejects(() => Lock.acquire(session, "name"), TypeError, SHARED_SESSION);
    await assertRejects(() => Lock.tryAcquire(session, "name"), TypeError, SHARED_SESSION);
    await assertRejects(() => Leadership.campaign(session, "name", ""), TypeError, SHARED_SESSION);
  }
  await turn();
  assertEquals((await client.get(held.key))?.createRevision, held.token);
  await held.release();
  while (!waiting.isSettled) await turn();
  assertEquals(await Lock.tryAcquire(holder, "name"), null);
});

test("a session acquires again after a timeout, and right after a cancellation", async ({ sessions, pass }) => {
  const [holder, waiter] = await sessions(2);
  const held = await Lock.acquire(holder, "name");
  const timedOut = assertRejects(
    () => Lock.acquire(waiter, "name", { deadlineMs: 500 }),
    LockBusyError,
  );
  await pass(600);
  await timedOut;
  const stop = new AbortController();
  const cancelled = assertRejects(() => Lock.acquire(waiter, "name", { signal: stop.signal }));
  await turn();
  stop.abort();
  const next = Lock.acquire(waiter, "name");
  await cancelled;
  await held.release();
  assert((await next).token > held.token);
});
