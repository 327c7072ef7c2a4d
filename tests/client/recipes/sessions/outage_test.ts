/**
 * What recipes hold is released after an outage, although the call that should release it has
 * failed.
 */
import { assertEquals, assertRejects } from "@std/assert";
import {
  Barrier,
  KvorumError,
  Leadership,
  Lock,
  lock,
  OutcomeUnknownError,
  Registration,
  semaphore,
  Session,
  SessionLostError,
} from "../../../../src/client/mod.ts";
import { countBelow, withClient } from "../fixture.ts";
import { intercept } from "../intercept.ts";

const ttlSeconds = 600;

/**
 * Fails a client's calls until the returned function is called. The first `arriving` are applied.
 */
function cutOff(client, arriving = 0) {
  return intercept(client, async (_method, _request, send) => {
    if (arriving-- > 0) await send();
    throw new OutcomeUnknownError("DEADLINE_EXCEEDED", "no response");
  });
}

const inSession = (hold) => async (client) =>
  await hold(await Session.open(client, { ttlSeconds }));

/** Each cuts the client off while it holds something, and fails to release it. */
const CASES = {
  "lock() whose responses are lost": (client, cut) => (
    cut(2), lock(client, "held", { ttlSeconds }, () => {})
  ),
  "semaphore() whose responses are lost": (client, cut) => (
    cut(2), semaphore(client, "held", { ttlSeconds, permits: 1 }, () => {})
  ),
  "lock() whose function has returned": (client, cut) =>
    lock(client, "held", { ttlSeconds }, () => cut()),
  "Lock.acquire() whose response is lost": (client, cut) =>
    inSession((session) => (cut(1), Lock.acquire(session, "held")))(client),
  ...Object.fromEntries(
    Object.entries({
      "Lock.release()": inSession((session) => Lock.acquire(session, "held")),
      "Leadership.resign()": inSession((session) => Leadership.campaign(session, "held", "")),
      "Registration.withdraw()": inSession((session) =>
        Registration.register(session, "held", "a")
      ),
      "Session.close()": inSession(async (
        session,
      ) => (await Lock.acquire(session, "held"), session)),
      "Barrier.release()": (client) => Barrier.hold(client, "held"),
    }).map(([name, hold]) => [name, async (client, cut) => {
      await using _held = await hold(client);
      cut();
    }]),
  ),
};

for (const [name, run] of Object.entries(CASES)) {
  Deno.test(`${name} holds nothing after an outage of 20 s`, () =>
    withClient(async ({ client, connect, pass }) => {
      const caller = connect();
      let reconnect;
      await Promise.allSettled([run(caller, (arriving) => reconnect = cutOff(caller, arriving))]);
      await pass(20_000);
      assertEquals(await countBelow(client, "held"), 1);
      reconnect();
      await pass(1_000);
      assertEquals(await countBelow(client, "held"), 0);
    }));
}

Deno.test("a failed release does not delete the lock that its session acquires next", () =>
  withClient(async ({ client, pass }) => {
    await using session = await Session.open(client, { ttlSeconds });
    const first = await Lock.acquire(session, "held");
    const reconnect = cutOff(client);
    await assertRejects(() => first.release(), KvorumError);
    reconnect();
    const acquiring = Lock.acquire(session, "held");
    await pass(2_000);
    const { key, token } = await acquiring;
    assertEquals((await client.get(key))?.createRevision, token);
  }));

Deno.test("a lock is released after an outage that outlasts its TTL, in which its lease does not age", () =>
  withClient(async ({ client, connect, pass }) => {
    const caller = connect();
    let reconnect;
    const run = () => void (reconnect = cutOff(caller));
    await assertRejects(() => lock(caller, "held", { ttlSeconds: 5 }, run), SessionLostError);
    await pass(20_000);
    reconnect();
    await pass(1_000);
    assertEquals(await countBelow(client, "held"), 0);
  }));

Deno.test("a revocation is retried for at most a minute beyond the lease's TTL", () =>
  withClient(async ({ client, pass }) => {
    const session = await Session.open(client, { ttlSeconds: 5 });
    const reconnect = cutOff(client);
    await assertRejects(() => session.close(), KvorumError);
    await pass(66_000);
    reconnect();
    let calls = 0;
    intercept(client, (_method, _request, send) => (calls++, send()));
    await pass(2_000);
    assertEquals(calls, 0);
  }));
