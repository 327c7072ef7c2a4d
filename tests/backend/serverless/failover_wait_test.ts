/** After a failover that may have lost locks, new holders wait for the old ones. Virtual time. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import * as kvorum from "../../../src/entries/client.ts";
import { Queue, work } from "../../../src/extras/jobs/mod.ts";
import { Deployment, NEAR } from "./deployment.ts";
import { TimelineDatabase } from "./timeline_database.ts";

const { Lock, Session, tryLock } = kvorum;
const ttlSeconds = 10;
const TTL_MS = 10_000;

class FailingOver extends Deployment {
  override readonly database = new TimelineDatabase(() => this.clock.wallMs());

  async client(options = {}): Promise<kvorum.KvorumClient> {
    return (await this.open(options)).store.client;
  }

  /** Promotes a standby that has every write, and returns the time. */
  switchOver(): number {
    this.database.detachStandby()();
    return this.clock.nowMs();
  }

  assertWaitedTtl(sinceMs: number): void {
    const waitedMs = this.clock.nowMs() - sinceMs;
    assert(waitedMs >= TTL_MS && waitedMs < TTL_MS + 2_000, `waited ${waitedMs} ms`);
  }
}

function test(name: string, scenario: (it: FailingOver) => Promise<void>) {
  Deno.test(`after a failover, ${name}`, () => new FailingOver().run(scenario));
}

async function isFree(client: kvorum.KvorumClient): Promise<boolean> {
  return (await tryLock(client, "job", { ttlSeconds }, () => {})).isAcquired;
}

test("a new instance grants a lost lock only once its holder has stopped", async (it) => {
  const old = await it.client();
  const promote = it.database.detachStandby();
  const held = await Lock.acquire(await Session.open(old, { ttlSeconds }), "job");
  promote();
  const promotedMs = it.clock.nowMs();
  await kvorum.lock(await it.client(), "job", { ttlSeconds }, () => {
    assert(held.lost.aborted);
    it.assertWaitedTtl(promotedMs);
  });
});

test("an instance that opens after another has recorded it waits too", async (it) => {
  const first = await it.client();
  assertEquals(await isFree(first), true);
  it.switchOver();
  await (await it.open()).store.close();
  assertEquals(it.database.recorded, "2");
  assertEquals(await isFree(await it.client()), false);
  assertEquals(await isFree(first), false);
  assertEquals(await first.leases.list(), []);
  await it.sleep(3_600_000);
  assertEquals(await isFree(await it.client()), true);
});

test("the wait starts again after a second one", async (it) => {
  const client = await it.client();
  for (let i = 0; i < 2; i++) {
    const promotedMs = it.switchOver();
    await kvorum.lock(client, "job", { ttlSeconds }, () => it.assertWaitedTtl(promotedMs));
  }
});

const ACQUISITIONS: Record<string, (session: kvorum.Session) => Promise<unknown>> = {
  "Lock.acquire()": (session) => Lock.acquire(session, "job"),
  "ReadLock.acquire()": (session) => kvorum.ReadLock.acquire(session, "job"),
  "Leadership.campaign()": (session) => kvorum.Leadership.campaign(session, "job", ""),
};

for (const [name, acquire] of Object.entries(ACQUISITIONS)) {
  test(`${name} waits in a session that was already open`, async (it) => {
    const session = await Session.open(await it.client(), { ttlSeconds });
    const promotedMs = it.switchOver();
    await acquire(session);
    it.assertWaitedTtl(promotedMs);
  });
}

test("tryAcquire() fails in a session that was already open, and leaves no entry", async (it) => {
  const client = await it.client();
  const session = await Session.open(client, { ttlSeconds });
  it.switchOver();
  assertEquals(await Lock.tryAcquire(session, "job"), null);
  assertEquals((await client.range({ prefix: "job/" })).count, 0);
});

for (const featureLevel of [5, 7]) {
  test(`a busy worker waits for its next job, at level ${featureLevel}`, async (it) => {
    const client = await it.client({ featureLevel });
    const queue = new Queue(client, "queue");
    for (const value of ["first", "second"]) await queue.enqueue(value);
    const stop = new AbortController();
    let promotedMs: number | null = null;
    await work(client, "queue", { ttlSeconds, signal: stop.signal }, () => {
      if (promotedMs === null) promotedMs = it.switchOver();
      else stop.abort();
    });
    it.assertWaitedTtl(promotedMs!);
  });
}

test("a worker waits for its next partition", async (it) => {
  const stop = new AbortController();
  let promotedMs: number | null = null;
  const options = { count: 1, ttlSeconds, signal: stop.signal };
  await kvorum.ownPartitions(await it.client(), "rooms", options, () => {
    if (promotedMs === null) promotedMs = it.switchOver();
    else stop.abort();
  });
  it.assertWaitedTtl(promotedMs!);
});

test("a leasing write that was the first to notice is acknowledged late", async (it) => {
  const cached = kvorum.leasing(await it.client(), "cache/", { ttlSeconds });
  await cached.put("price", "7");
  const promotedMs = it.switchOver();
  await cached.put("price", "8", { deadlineMs: 60_000 });
  it.assertWaitedTtl(promotedMs);
  await it.sleep(1_000);
  it.switchOver();
  await assertRejects(
    () => cached.put("price", "9", { deadlineMs: 1_000 }),
    kvorum.OutcomeUnknownError,
    "failed over",
  );
});

test("a lock whose renewals were lost stays held for a whole TTL", async (it) => {
  let isCutOff = false;
  const fate = () => isCutOff ? { ...NEAR, lost: "request" as const } : NEAR;
  const [old, other] = [await it.client(), await it.client({ fate })];
  const held = await Lock.acquire(await Session.open(old, { ttlSeconds }), "job");
  const waiting = Lock.acquire(await Session.open(other, { ttlSeconds: 60 }), "job");
  await it.sleep(500);
  const promote = it.database.detachStandby();
  isCutOff = true;
  await it.sleep(12_000);
  promote();
  const promotedMs = it.clock.nowMs();
  isCutOff = false;
  await waiting;
  assert(held.lost.aborted);
  assert(it.clock.nowMs() - promotedMs >= TTL_MS);
});

test("an instance that opens later also counts a lock's TTL from then", async (it) => {
  const options = { lockClockErrorMs: 100 };
  await Lock.acquire(await Session.open(await it.client(options), { ttlSeconds }), "job");
  const promote = it.database.detachStandby();
  await it.sleep(12_000);
  promote();
  const promotedMs = it.clock.nowMs();
  await (await it.open(options)).store.close();
  await Lock.acquire(await Session.open(await it.client(options), { ttlSeconds: 2 }), "job");
  it.assertWaitedTtl(promotedMs);
});

test("nothing is written to a read-only server", async (it) => {
  await it.client();
  it.switchOver();
  const { database } = it;
  const { tip } = database;
  database.mayBeDeposed = true;
  await it.client();
  await it.sleep(1_000);
  assertEquals([database.recorded, database.tip], ["1", tip]);
});

test("held locks and watches continue if no write was lost", async (it) => {
  const client = await it.client();
  const held = await Lock.acquire(await Session.open(client, { ttlSeconds }), "job");
  const watch = client.watch("key");
  await watch.opened();
  it.switchOver();
  await it.sleep(3 * TTL_MS);
  await client.put("key", "value");
  for await (const { events } of watch) {
    assertEquals(events[0].kv.text(), "value");
    break;
  }
  assertEquals(held.lost.aborted, false);
});

Deno.test("a store that has never recorded a timeline makes no lock wait", () =>
  new FailingOver().run(async (it) => {
    await (await it.open()).store.close();
    Object.assign(it.database, { current: 5, recorded: null });
    assertEquals(await isFree(await it.client()), true);
    assertEquals(it.database.recorded, "5");
  }));

Deno.test("writes continue once the role may no longer read the timeline", () =>
  new FailingOver().run(async (it) => {
    const client = await it.client();
    await client.put("k", "before");
    it.database.isReadable = false;
    await client.put("k", "after");
    assertEquals((await client.get("k"))?.text(), "after");
  }));
