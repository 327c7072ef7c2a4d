/**
 * What a holder does when its process was paused, or a rival or an outage comes between requests.
 */
import { assert, assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import {
  KvorumError,
  Lock,
  lock,
  schedule,
  Session,
  SessionLostError,
  tryLock,
} from "../../../../src/entries/client.ts";
import { callHandler, isTransient } from "../../../../src/client/recipes/sessions/hold.ts";
import { isQueueEntry } from "../../../../src/client/recipes/locks/queue_reads.ts";
import { leaseAgeMs, serverWallMs } from "../../../../src/client/recipes/server_clock.ts";
import { CLOCK } from "../../../../src/proto/clock.ts";
import { countBelow, turn, until, withClient } from "../fixture.ts";
import { intercept, puts } from "../intercept.ts";

const { signal } = new AbortController();

/** Calls `meanwhile` once, before the client sees the response to its entry into the queue `l`. */
function onEntry(client, meanwhile) {
  const restore = intercept(client, async (_method, request, send) => {
    const response = await send();
    if (!puts(request, "l/")) return response;
    restore();
    await turn();
    meanwhile();
    return response;
  });
}

Deno.test("lock() enters the queue again if its process was suspended before it saw the grant", () =>
  withClient(async ({ client, suspend }) => {
    let firstRevision;
    const { revision } = await client.put("start", "");
    onEntry(client, () => (firstRevision = revision + 1, suspend(10_000)));
    const token = await lock(client, "l", ({ token }) => token);
    assert(token > firstRevision, `${token}`);
  }));

Deno.test("Lock.acquire() rejects and leaves the queue if its process was suspended meanwhile", () =>
  withClient(async ({ client, sessions, suspend }) => {
    const [session] = await sessions(1);
    onEntry(client, () => suspend(60_000));
    await assertRejects(() => Lock.acquire(session, "l"), SessionLostError);
    assertEquals(await countBelow(client, "l/"), 0);
  }));

Deno.test("lock() rejects with the reason why its session was lost while the function ran", () =>
  withClient(async ({ client, pass }) => {
    let reason;
    const holding = lock(client, "l", { ttlSeconds: 3 }, async ({ key, signal }) => {
      await client.leases.revoke((await client.get(key)).lease);
      await until(async () => (await pass(100), signal.aborted));
      reason = signal.reason;
    });
    assertStrictEquals(await assertRejects(() => holding, SessionLostError), reason);
  }));

Deno.test("a session counts its TTL from the request of its grant, not from the response", async () => {
  const ways = [
    (client) => Session.open(client, { ttlSeconds: 10 }),
    (client) => Session.openAs(client, 7n, 9.5, {}),
  ];
  for (const open of ways) {
    await withClient(async ({ client, suspend }) => {
      intercept(client, (_method, _request, send) => send().finally(() => suspend(4_000)));
      await using session = await open(client);
      suspend(5_999);
      assertEquals(session.isLive, true);
      suspend(1);
      assertEquals(session.isLive, false);
    });
  }
});

Deno.test("Session is lost as soon as its page resumes after the TTL", () =>
  withClient(async ({ client, suspend }) => {
    const page = new EventTarget();
    globalThis.document = { defaultView: page };
    try {
      const session = await Session.open(client, { ttlSeconds: 6 });
      for (const [suspendedMs, isLost] of [[5_999, false], [1, true]]) {
        suspend(suspendedMs);
        page.dispatchEvent(new Event("resume"));
        assertEquals(session.lost.aborted, isLost);
      }
    } finally {
      delete globalThis.document;
    }
  }));

Deno.test("each restore of the cluster ends the sessions that were open, and no later one", () =>
  withClient(async ({ client, sessions }) => {
    for (let restores = 0; restores < 2; restores++) {
      const [session] = await sessions(1);
      assertEquals(session.isLive, true);
      client.status.dispatchEvent(new Event("replaced"));
      assertEquals([session.isLive, session.retain().aborted], [false, true]);
    }
  }));

Deno.test("tryLock() does not run if a rival enters after its first look, and ignores plain data", () =>
  withClient(async ({ client, connect }) => {
    await client.put("l/data", "value");
    assertEquals(await tryLock(client, "l", () => 1), { isAcquired: true, value: 1 });
    await using rival = await Session.open(connect());
    const restore = intercept(client, async (_method, _request, send) => {
      restore();
      const response = await send();
      await Lock.acquire(rival, "l");
      return response;
    });
    assertEquals(await tryLock(client, "l", () => 1), { isAcquired: false });
    assertEquals(await client.leases.list(), [rival.lease]);
  }));

Deno.test("a lock's entries are the leased keys that Kvorum and etcd clients write", () => {
  const digits = "1".repeat(19);
  const isEntry = (id, lease = 255n) => isQueueEntry({ name: `l/${id}`, lease }, "l/");
  const entries = [["ff"], ["255"], ["-1", -1n], ["f".repeat(16), -1n]];
  for (const entry of [...entries, [`read/${digits}`], [`write/${digits}`]]) {
    assert(isEntry(...entry), entry[0]);
  }
  const others = [["0", 0n], ["fe"], ["inner/ff"], [`other/${digits}`], [`read/${digits}`, 0n]];
  for (const other of [...others, [`read/${digits.slice(1)}`]]) {
    assert(!isEntry(...other), other[0]);
  }
});

Deno.test("a recipe retries an outage, and reports a permanent failure", () => {
  const isRetried = (code, options) => isTransient(new KvorumError(code, "", options), signal);
  for (const code of ["ABORTED", "CANCELLED", "DEADLINE_EXCEEDED", "UNAVAILABLE"]) {
    assert(isRetried(code), code);
  }
  for (const code of ["PERMISSION_DENIED", "INVALID_ARGUMENT", "RESOURCE_EXHAUSTED", "NOT_FOUND"]) {
    assertEquals([isRetried(code), isRetried(code, { retryable: true })], [false, true], code);
  }
  assertEquals(isTransient(new Error("a bug"), signal), false);
});

Deno.test("a handler's timeout is retried only if the cluster is unreachable too", () =>
  withClient(async ({ client, sessions }) => {
    const [session] = await sessions(1);
    const timeOut = () => Promise.reject(new KvorumError("DEADLINE_EXCEEDED", "its own request"));
    const isRetried = async () =>
      isTransient(await assertRejects(() => callHandler(session, signal, timeOut)), signal);
    assertEquals(await isRetried(), false);
    const { renew } = client.leases;
    client.leases.renew = () => Promise.reject(new KvorumError("UNAVAILABLE", "no leader"));
    assertEquals(await isRetried(), true);
    client.leases.renew = renew;
  }));

Deno.test("schedule() keeps its lock between runs for at most a third of its TTL", async () => {
  for (const [everySeconds, expected] of [[3, 1], [3.1, 2]]) {
    await withClient(async ({ client, pass }) => {
      await client.put("s", new Date(0).toISOString());
      const stop = new AbortController();
      const tokens = [];
      const options = { everySeconds, ttlSeconds: 9, signal: stop.signal };
      const running = schedule(client, "s", options, ({ token }) => void tokens.push(token));
      for (const count of [1, 2]) {
        for (let turns = 0; turns < 10; turns++) await turn();
        await pass(1_000 * everySeconds);
        await until(() => tokens.length === count);
      }
      stop.abort();
      await running;
      assertEquals(new Set(tokens).size, expected);
    });
  }
});

Deno.test("a server without a clock is asked again after a minute, and its lease ages round down", () =>
  withClient(async ({ client, sleep }) => {
    let [requests, ttl] = [0, 7];
    intercept(client, (method) => {
      if (method !== CLOCK.Now) throw new Error(`Unexpected ${method.name}`);
      requests++;
      throw new KvorumError("UNIMPLEMENTED", "unknown method");
    });
    client.leases.state = () => Promise.resolve({ ttlSeconds: 10, remainingSeconds: ttl });
    assertEquals(await serverWallMs(client, {}), null);
    sleep(59_999);
    const ages = [];
    for (ttl of [10, 9, 7, 0, -1]) ages.push(await leaseAgeMs(client, 1n, {}));
    assertEquals([ages, requests], [[0, 0, 2_000, 9_000, null], 1]);
    sleep(1);
    await serverWallMs(client, {});
    assertEquals(requests, 2);
  }));
