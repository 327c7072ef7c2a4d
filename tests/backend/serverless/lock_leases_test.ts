/** The rules of lease time in a shared log, one at a time. `lock_clocks.ts` combines them. */
import { assert, assertAlmostEquals, assertEquals, assertLess, assertRejects } from "@std/assert";
import { StoreDataError } from "../../../src/backend/serverless/errors.ts";
import { defragment } from "../../../src/client/admin/maintenance.ts";
import { leasing, Lock, lock, Session, tryLock } from "../../../src/client/mod.ts";
import { PagedLoader } from "../../../src/backend/serverless/paged/paged_loader.ts";
import { MemoryPages } from "../../core/mvcc/paged/memory_pages.ts";
import { Deployment, NEAR, OrderedDeployment } from "./deployment.ts";

const HOUR_MS = 3_600_000;

function test(name: string, scenario: (it: Deployment) => Promise<void>, Kind = Deployment) {
  Deno.test(name, () => new Kind().run(scenario));
}

/** Most rules concern the dates of leases, which count only if the instances set a margin. */
const MARGIN = { lockClockErrorMs: 300_000 };
const DEFAULTS = { lockClockErrorMs: undefined };

async function open(it: Deployment, options = {}) {
  const instance = await it.open({ ...MARGIN, ...options });
  return { ...instance, client: instance.store.client };
}

/** Starts an instance that holds the lock with a TTL of 10 s. */
async function hold(it: Deployment, options = {}) {
  const instance = await open(it, options);
  const session = await Session.open(instance.client, { ttlSeconds: 10 });
  await Lock.acquire(session, "name");
  return { ...instance, session };
}

async function crashHolder(it: Deployment): Promise<void> {
  (await hold(it)).clock.kill();
}

const isHeld = async (client) => (await client.range({ prefix: "name/" })).kvs.length > 0;
const acquires = async (client, options = {}) =>
  (await tryLock(client, "name", options, () => {})).isAcquired;

async function durationOf(it: Deployment, run: () => Promise<unknown>): Promise<number> {
  const startMs = it.world.nowMs;
  await run();
  return it.world.nowMs - startMs;
}

test("a running instance keeps a renewed lock, whatever its date", async (it) => {
  const { client } = await open(it, { aheadMs: 24 * HOUR_MS });
  const { session } = await hold(it);
  for (let i = 0; i < 30; i++) {
    assertLess(await durationOf(it, async () => assert(!await acquires(client))), 100);
    await it.sleep(1_000);
  }
  assert(session.isLive);
});

test("a new instance keeps a lock whose date passed under five minutes ago", async (it) => {
  await hold(it);
  const { client } = await open(it, { aheadMs: 299_000 });
  assert(await isHeld(client));
  // The next renewal ends the wait.
  assertLess(await durationOf(it, async () => assert(!await acquires(client))), 4_000);
});

test("a step of a gateway's clock does not shorten a running countdown", async (it) => {
  await crashHolder(it);
  const { client } = await open(it);
  assert(await isHeld(client));
  Object.assign(it.database, { clockOffsetMs: HOUR_MS });
  assert(await isHeld(client));
  await it.sleep(10_500);
  assert(!await isHeld(client));
});

test("clocks that keep correcting each other do not age a lock in a snapshot", async (it) => {
  const { client } = await hold(it);
  for (let i = 0; i < 8; i++) {
    await (await open(it, { aheadMs: 100_000 })).client.put("any", "");
    await client.get("any");
    await client.put("any", "");
  }
  await defragment(client);
  assert(await isHeld((await open(it)).client));
});

test("a snapshot that hides a renewal restarts a lock's TTL", async (it) => {
  const { client: holder } = await hold(it);
  const { client, events } = await open(it);
  await it.sleep(15_000);
  await defragment(holder);
  assert(await isHeld(client));
  assertEquals(events.map(({ type }) => type), ["snapshotLoaded"]);
});

test("a snapshot restarts a lock's TTL for a renewal that left its date unchanged", async (it) => {
  const { client: holder, clock } = await open(it);
  const { id } = await holder.leases.grant(10);
  await holder.put(`name/${id.toString(16)}`, "", { lease: id });
  // The lease clock stands still until this wall clock has caught up.
  clock.jump(0, -25_000);
  await holder.leases.renew(id);
  const { client } = await open(it);
  await it.sleep(8_000);
  await holder.leases.renew(id);
  await defragment(holder);
  await it.sleep(4_000);
  assert(await isHeld(client));
});

/** Replaces the whole log with a snapshot, on an instance that lives only for that. */
async function replaceLog(it: Deployment, options = {}): Promise<void> {
  const { client, store } = await open(it, options);
  await defragment(client);
  await store.close();
}

const renewalObjects = (it: Deployment) =>
  [...it.database.objects.keys()].filter((name) => name.endsWith("-renewals"));

for (const Kind of [Deployment, OrderedDeployment]) {
  test(`snapshots do not renew a lock for new instances (${Kind.name})`, async (it) => {
    await crashHolder(it);
    for (let i = 0; i < 5; i++) {
      await it.sleep(60_000);
      await replaceLog(it);
    }
    assert(await isHeld((await open(it)).client));
    assertEquals(renewalObjects(it).length, 2);
    await it.sleep(10_100);
    assert(!await isHeld((await open(it)).client));
    await replaceLog(it);
    assertEquals(renewalObjects(it), []);
  }, Kind);

  test(`snapshots do not renew a lock for a running instance (${Kind.name})`, async (it) => {
    await crashHolder(it);
    const { client, events } = await open(it);
    for (const isExpected of [true, true, false]) {
      await it.sleep(4_000);
      await replaceLog(it);
      assertEquals(await isHeld(client), isExpected);
    }
    assertEquals(events.filter(({ type }) => type === "snapshotLoaded").length, 3);
  }, Kind);
}

for (const hasOneClock of [false, true]) {
  test(`tryLock() frees a lock that is dated in the future (one clock: ${hasOneClock})`, async (it) => {
    Object.assign(it.database, { hasOneClock });
    (await hold(it, { aheadMs: 1_000 * HOUR_MS })).clock.kill();
    await replaceLog(it);
    await it.sleep(25 * HOUR_MS);
    const { client } = await open(it);
    assertEquals(await isHeld(client), !hasOneClock);
    assert(await acquires(client));
  });
}

test("a snapshot by a slow clock does not age a lock", async (it) => {
  await hold(it);
  await replaceLog(it, { aheadMs: -HOUR_MS });
  assert(await isHeld((await open(it)).client));
});

test("a snapshot that records no renewals counts as one, once", async (it) => {
  await crashHolder(it);
  const { client: running } = await open(it);
  await it.sleep(200_000);
  await replaceLog(it);
  for (const name of renewalObjects(it)) it.database.objects.delete(name);
  assert(await isHeld(running));
  await it.sleep(300_000);
  await replaceLog(it);
  assert(await isHeld((await open(it)).client));
  await it.sleep(10_100);
  assert(!await isHeld((await open(it)).client));
});

test("the error for corrupt renewals names the object to delete", async (it) => {
  await hold(it);
  await replaceLog(it);
  const name = `${it.database.pointer.manifest}-renewals`;
  it.database.objects.get(name)[1] ^= 1;
  await assertRejects(
    () => open(it),
    StoreDataError,
    `checksum mismatch in the object "${name}"; the store opens once that object is deleted`,
  );
  it.database.objects.delete(name);
  assert(await isHeld((await open(it)).client));
});

test("a snapshot restarts a lock's TTL for a renewal at the index of a lost one", async (it) => {
  const { client } = await open(it);
  const { id } = await client.leases.grant(10);
  await client.put(`name/${id.toString(16)}`, "", { lease: id });
  const promote = it.database.detachStandby();
  await client.leases.renew(id);
  const lostIndex = it.database.tip.index;
  await it.sleep(8_000);
  promote();
  await (await open(it)).client.leases.renew(id);
  assertEquals(it.database.tip.index, lostIndex);
  await replaceLog(it);
  await it.sleep(4_000);
  assert(await isHeld(client));
}, OrderedDeployment);

for (const kind of ["renewal", "lock"]) {
  test(`a late append ends no lease behind a missed ${kind}`, async (it) => {
    const { client: holder } = await open(it);
    let requestMs = NEAR.requestMs;
    const fate = (method) => method.startsWith("append") ? { ...NEAR, requestMs } : NEAR;
    const { id } = await holder.leases.grant(10);
    const enter = (client) => client.put(`name/${id.toString(16)}`, "", { lease: id });
    if (kind === "renewal") await enter(holder);
    // Its put skips the refresh of a request, as if the lease had ended just after that.
    const late = await it.start({ fate });
    await it.sleep(2_000);
    const { client: other } = await open(it);
    // A log's first ordered entry has no effect behind a missed one.
    await other.put("any", "");
    // Only the late instance takes the lease for ended: by its countdown, or by a wrong date.
    it.database.behindMs = kind === "renewal" ? 20_000 : -20_000;
    if (kind === "renewal") await it.sleep(8_100);
    // The step makes it read the database's clock before it appends.
    late.clock.jump(0, 1_000);
    requestMs = 500;
    const putting = late.put("any", "");
    await it.sleep(100);
    if (kind === "lock") it.database.behindMs = 0;
    await (kind === "renewal" ? other.leases.renew(id) : enter(other));
    if (kind === "lock") it.database.behindMs = -20_000;
    await putting;
    assert(await isHeld(other));
  }, OrderedDeployment);
}

test("a read-only database shows a lock that is past its date", async (it) => {
  const { client: holder, session } = await hold(it);
  await holder.put("code", "", { ttlSeconds: 10 });
  it.database.isReadOnly = true;
  const { client } = await open(it, { aheadMs: 20_000 });
  assertEquals([await client.get("code"), await isHeld(client)], [null, true]);
  assertEquals((await client.leases.state(session.lease)).ttlSeconds, 10);
});

test("the entries of etcd's clients are locks, and other keys keep their dates", async (it) => {
  const { client } = await open(it);
  const locks = [
    (id) => `a/${id.toString(16)}`,
    (id) => `b/election/${id}`,
    () => "c/write/1700000000000000000",
  ];
  for (const keyOf of [...locks, (id) => `d/code-${id}`, () => "e/12"]) {
    const { id } = await client.leases.grant(10);
    await client.put(keyOf(id), "", { lease: id });
  }
  await client.put("f", "", { ttlSeconds: 10 });
  await it.sleep(11_000);
  const { kvs } = await (await open(it)).client.range({ all: true });
  assertEquals(kvs.map(({ name }) => name[0]), ["a", "b", "c"]);
});

test("a key with a TTL keeps its date, even if it is named like a reader's entry", async (it) => {
  const { client } = await open(it);
  const key = "inbox/read/1700000000000000000";
  for (const isInSnapshot of [false, true]) {
    await client.put(key, "", { ttlSeconds: 10 });
    if (isInSnapshot) await defragment(client);
    await it.sleep(11_000);
    assertEquals(await (await open(it)).client.get(key), null);
  }
});

test("a lock outlasts a wall clock that steps back and forth by an hour", async (it) => {
  const { client, clock } = await open(it);
  const { id } = await client.leases.grant(10);
  await client.put(`name/${id.toString(16)}`, "", { lease: id });
  for (let i = 0; i < 20; i++) {
    clock.jump(0, i % 2 === 0 ? -HOUR_MS : HOUR_MS);
    await client.put("any", "");
  }
  assert(await isHeld(client));
  await it.sleep(10_500);
  assert(!await isHeld(client));
});

test("a fast clock does not let a write pass a cache", async (it) => {
  const lose = (method) => method === "subscribe" ? { ...NEAR, lost: "response" } : NEAR;
  const cached = leasing((await open(it, { fate: lose })).client, "owners/");
  assertEquals(await cached.get("k"), null);
  await it.sleep(10_000);
  const { client } = await open(it, { aheadMs: 200_000 });
  await leasing(client, "owners/").put("k", "new");
  assertEquals((await cached.get("k"))?.text(), "new");
});

test("by default, a write passes a crashed cache after one TTL, whatever the date", async (it) => {
  const owner = await open(it, DEFAULTS);
  assertEquals(await leasing(owner.client, "owners/", { ttlSeconds: 5 }).get("k"), null);
  owner.clock.kill();
  await it.sleep(HOUR_MS);
  const { client } = await open(it, DEFAULTS);
  const write = () => leasing(client, "owners/").put("k", "new");
  assertAlmostEquals(await durationOf(it, write), 5_100, 200);
});

for (const aheadMs of [0, 20_000, -HOUR_MS]) {
  test(`a waiter gets a crashed holder's lock after its TTL (${aheadMs} ms)`, async (it) => {
    await crashHolder(it);
    const { client } = await open(it, { aheadMs });
    assertAlmostEquals(await durationOf(it, () => lock(client, "name", () => {})), 10_100, 100);
  });
}

const CALLS = {
  tryLock: async ({ client }) => assert(await acquires(client)),
  tryAcquire: async ({ client }) => {
    await (await Lock.tryAcquire(await Session.open(client), "name")).release();
  },
  runDue: ({ store }) => store.runDue(),
};
for (const [name, call] of Object.entries(CALLS)) {
  test(`${name}() on a new instance waits one TTL for an overdue lock`, async (it) => {
    await crashHolder(it);
    await it.sleep(60_000);
    const instance = await open(it);
    assertAlmostEquals(await durationOf(it, () => call(instance)), 10_100, 100);
    assert(!await isHeld(instance.client));
  });
}

test("tryLock() does not wait for a lock that outlasts its deadline, or has time left", async (it) => {
  await crashHolder(it);
  for (const options of [{}, { deadlineMs: 5_000 }]) {
    const { client } = await open(it);
    assertLess(await durationOf(it, async () => assert(!await acquires(client, options))), 100);
    await it.sleep(60_000);
  }
});

for (
  const [title, settings, options, idleMs] of [
    ["five minutes after its date", {}, MARGIN, 310_100],
    ["at its date without a margin", { hasOneClock: true }, { lockClockErrorMs: 0 }, 10_100],
    [
      "at its date if its owner hibernates",
      { isExclusive: true, mayHibernate: true },
      DEFAULTS,
      10_600,
    ],
  ] as const
) {
  test(`a new or idle instance ends a lock ${title}`, async (it) => {
    Object.assign(it.database, settings);
    for (const isNew of [true, false]) {
      const idle = await open(it, options);
      await crashHolder(it);
      await it.sleep(idleMs);
      assert(!await isHeld((isNew ? await open(it, options) : idle).client));
    }
  });
}

for (const hasOneClock of [false, true]) {
  test(`by default, no wall clock ends a held lock (one clock: ${hasOneClock})`, async (it) => {
    Object.assign(it.database, { hasOneClock });
    const idle = await open(it, DEFAULTS);
    await it.sleep(HOUR_MS);
    const { session } = await hold(it, DEFAULTS);
    for (const aheadMs of [45_000, 360_000, 24 * HOUR_MS]) {
      idle.clock.jump(0, aheadMs);
      assert(!await acquires(idle.client));
      assert(!await acquires((await open(it, { ...DEFAULTS, aheadMs })).client));
    }
    assert(session.isLive);
  });
}

/** Makes the store a paged one with a single owner, as a SQLite file can be. */
function makePaged(it: Deployment): void {
  const policy = { isDefault: true, converts: false };
  const pages = Object.assign(new MemoryPages(), { policy, reset() {}, reserve: () => true });
  const paging = { loader: new PagedLoader(pages), isExclusive: true, hasOneClock: true };
  Object.assign(it.database, paging);
}

/** Takes the lock as a remote client does, whose lease outlasts the instance. */
async function enterQueue(client): Promise<bigint> {
  const { id } = await client.leases.grant(10);
  await client.put(`name/${id.toString(16)}`, "", { lease: id });
  return id;
}

test("a step of the clock ends a paged store's expiring keys, but not its locks", async (it) => {
  makePaged(it);
  const { client, clock } = await open(it, DEFAULTS);
  const lease = await enterQueue(client);
  await client.put("expiring", "", { ttlSeconds: 10 });
  for (let i = 0; i < 3; i++) {
    clock.jump(0, 45_000);
    await it.sleep(8_000);
    assertEquals([await isHeld(client), await client.get("expiring")], [true, null]);
    assertEquals(await client.leases.renew(lease), 10);
  }
  await it.sleep(10_100);
  assert(!await isHeld(client));
});

for (const source of ["log", "checkpoint"]) {
  test(`a paged store that restarts counts down a lock in its ${source}`, async (it) => {
    makePaged(it);
    const first = await open(it, DEFAULTS);
    await enterQueue(first.client);
    if (source === "checkpoint") await defragment(first.client);
    first.clock.kill();
    const { client } = await open(it, { ...DEFAULTS, aheadMs: HOUR_MS });
    await it.sleep(9_000);
    assert(await isHeld(client));
    await it.sleep(1_100);
    assert(!await isHeld(client));
  });
}

test("an alarm is set for the end of a lock's countdown", async (it) => {
  await crashHolder(it);
  await it.sleep(5_000);
  let dueMs = 0;
  const { clock } = await open(it, { onDue: (atMs) => dueMs = atMs });
  assertAlmostEquals(dueMs - clock.wallMs(), 10_000, 50);
});

test("a snapshot by a clock that is days behind does not age a lock", async (it) => {
  await hold(it);
  await replaceLog(it, { aheadMs: -48 * HOUR_MS });
  assert(await isHeld((await open(it)).client));
});

test("a snapshot that hides a lock's release does not end its session", async (it) => {
  const { client: holder, session } = await hold(it);
  await holder.put("k", "", { lease: session.lease });
  const { client } = await open(it);
  await holder.delete({ prefix: "name/" });
  await it.sleep(15_000);
  await defragment(holder);
  assert(await client.get("k") !== null);
});

test("a cache writes its marker only after its watch has opened", async (it) => {
  const { client } = await open(it);
  const { promise, resolve } = Promise.withResolvers<void>();
  const watch = client.watch.bind(client);
  client.watch = (...args) => Object.assign(watch(...args), { opened: () => promise });
  const read = leasing(client, "owners/").get("k");
  await it.sleep(1_000);
  assertEquals((await client.range({ prefix: "owners/" })).count, 0);
  resolve();
  await read;
});

test("an instance that is days behind keeps a lock that its earlier writes have aged", async (it) => {
  await hold(it);
  const slow = { aheadMs: -48 * HOUR_MS };
  for (const options of [slow, {}, slow]) await replaceLog(it, options);
  assert(!await acquires((await open(it, slow)).client));
});
