/** After a restore, a new holder waits until a holder of the old store has certainly stopped. */
import { assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import { sqliteDatabase } from "../../src/backend/serverless/adapters/sqlite/mod.ts";
import * as kvorum from "../../src/entries/client.ts";
import { noteRestore, RESTORE_LEASE } from "../../src/core/lease/restore_lease.ts";
import { Queue, work } from "../../src/extras/jobs/mod.ts";
import { schedule } from "../../src/extras/schedules/mod.ts";
import { forceNewCluster, InProcessMember, restoreMember } from "../../src/host/embedded/mod.ts";
import { openStore, restoreStore } from "../../src/host/serverless/mod.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";
import { LEASE } from "../../src/proto/lease.ts";
import { MemoryDisk } from "../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../src/storage/memory/memory_log_store.ts";
import { countBelow, withClient } from "../client/recipes/fixture.ts";

const { lock, Lock, LockBusyError, ReadLock, Session, tryLock } = kvorum;
const ttlSeconds = 10;

const inSession = (acquire) => async (client, run) => {
  await using session = await Session.open(client, { ttlSeconds });
  await acquire(session);
  run();
};

const untilOnce = (start) => (client, run) => {
  const stop = new AbortController();
  return start(client, { ttlSeconds, signal: stop.signal }, () => (run(), stop.abort()));
};

/** Each calls `run` once it holds the name "job". */
const HOLDERS = {
  "lock()": (client, run) => lock(client, "job", { ttlSeconds }, run),
  "a shared lock": (client, run) => lock(client, "job", { ttlSeconds, mode: "shared" }, run),
  "semaphore()": (client, run) => kvorum.semaphore(client, "job", { ttlSeconds, permits: 2 }, run),
  "lead()": untilOnce((client, options, run) => kvorum.lead(client, "job", options, run)),
  "ownPartitions()": untilOnce((client, options, run) =>
    kvorum.ownPartitions(client, "job", { ...options, count: 1 }, run)
  ),
  "work()": untilOnce(async (client, options, run) => {
    await new Queue(client, "queue").enqueue("1");
    await work(client, "queue", options, run);
  }),
  "schedule()": untilOnce((client, options, run) =>
    schedule(client, "job", { ...options, everySeconds: 1 }, run)
  ),
  "a write of leasing()": async (client, run) => {
    await using cached = kvorum.leasing(client, "cache/", { ttlSeconds });
    await cached.put("job/price", "8", { deadlineMs: 60_000 });
    run();
  },
  "Lock.acquire()": inSession((session) => Lock.acquire(session, "job")),
  "ReadLock.acquire()": inSession((session) => ReadLock.acquire(session, "job")),
  "Leadership.campaign()": inSession((session) => kvorum.Leadership.campaign(session, "job", "")),
};

const afterRestore = (name: string, run) =>
  Deno.test(`after a restore, ${name}`, () =>
    withClient((fixture) => {
      fixture.member.machine.leases.advance(fixture.member.state.nowMs);
      noteRestore(fixture.member.machine.leases);
      return run(fixture);
    }));

for (const [name, hold] of Object.entries(HOLDERS)) {
  afterRestore(`${name} waits outside the queue for its TTL`, async ({ client, pass }) => {
    await pass(4_000);
    let runCount = 0;
    const holding = hold(client, () => void runCount++);
    await pass(5_900);
    assertEquals(
      { runCount, entries: await countBelow(client, "job/") },
      { runCount: 0, entries: 0 },
    );
    await pass(2_000);
    await holding;
    assertEquals(runCount, 1);
  });
}

afterRestore("every lock counts as held for one TTL", async ({ client, pass }) => {
  await using session = await Session.open(client, { ttlSeconds });
  const attempt = async () => ({
    tryLock: (await tryLock(client, "a", { ttlSeconds }, () => {})).isAcquired,
    tryAcquire: await Lock.tryAcquire(session, "b") !== null,
  });
  assertEquals(await attempt(), { tryLock: false, tryAcquire: false });
  await pass(10_100);
  assertEquals(await attempt(), { tryLock: true, tryAcquire: true });
});

afterRestore("a lock's timeout names the restore", async ({ client, pass }) => {
  const locking = () => lock(client, "job", { deadlineMs: 3_000 }, () => {});
  const rejected = assertRejects(locking, LockBusyError, "the store was just restored");
  await pass(3_100);
  await rejected;
});

afterRestore("a leasing write that times out is not applied", async ({ client, pass }) => {
  await using cached = kvorum.leasing(client, "cache/");
  const error = assertRejects(() => cached.put("count", "1", { deadlineMs: 3_000 }));
  await pass(3_100);
  assertInstanceOf(await error, LockBusyError);
  assertEquals(await cached.get("count"), null);
});

afterRestore("recipes that exclude no one do not wait", async ({ client }) => {
  await using session = await Session.open(client);
  await using _barrier = await kvorum.DoubleBarrier.enter(session, "barrier", 1);
  await using _presence = await kvorum.Presence.join(client, "room", "here");
});

afterRestore("closing the client ends the wait of a lock", async ({ connect, pass }) => {
  const client = connect();
  const rejected = assertRejects(() => lock(client, "job", () => {}), kvorum.KvorumError);
  await pass(1_000);
  await client.close();
  await rejected;
});

afterRestore("no client can see or end the lease that measures the wait", async ({ client }) => {
  const { leases } = client;
  assertEquals(await leases.list(), []);
  assertEquals(await leases.state(RESTORE_LEASE), await leases.state(1n));
  assertEquals(await leases.renew(RESTORE_LEASE), 0);
  assertEquals((await assertRejects(() => leases.revoke(RESTORE_LEASE))).code, "NOT_FOUND");
  assertEquals((await tryLock(client, "job", () => {})).isAcquired, false);
});

Deno.test("a client cannot make every lock wait by granting the restore's lease", () =>
  withClient(async ({ client }) => {
    const grant = () =>
      client.call(LEASE.LeaseGrant, () => ({ id: RESTORE_LEASE, ttl: 60 }), Object);
    await assertRejects(grant, kvorum.KvorumError, "already exists");
    assertEquals((await tryLock(client, "job", () => {})).isAcquired, true);
  }));

async function openMember(stack, disk, options = {}) {
  const storage = memoryLogStore(disk);
  const member = stack.use(await InProcessMember.open({ storage, ...options }));
  await member.ready;
  return stack.use(member.connect());
}

async function takeBackup(stack, client?) {
  client ??= await openMember(stack, new MemoryDisk());
  return await new Response(kvorum.snapshot(client)).bytes();
}

const inSqlite = (options) => async (stack, backup, openOptions = {}) => {
  const directory = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  const database = () => sqliteDatabase(`${directory}/app.db`, options);
  await restoreStore(backup, { database: database() });
  return stack.use(await openStore({ database: database(), ...openOptions })).client;
};

/** Each returns a client of a store that succeeds another. */
const HOSTS = {
  async "a member"(stack, backup) {
    const disk = new MemoryDisk();
    await restoreMember(backup, { storage: memoryLogStore(disk) });
    return await openMember(stack, disk);
  },
  async "a forced cluster"(stack) {
    const disk = new MemoryDisk();
    const members = [{ name: "a" }, { name: "b" }];
    await (await InProcessMember.open({ storage: memoryLogStore(disk), name: "a", members }))
      .close();
    await forceNewCluster({ storage: memoryLogStore(disk) });
    return await openMember(stack, disk, { name: "a" });
  },
  "SQLite": inSqlite({}),
  "paged SQLite": inSqlite({ paged: true }),
};

/** Whether a lock with a TTL of an hour, which no test outlasts, is free. */
async function isFree(client): Promise<boolean> {
  return (await tryLock(client, "job", { ttlSeconds: 3_600 }, () => {})).isAcquired;
}

for (const [host, succeed] of Object.entries(HOSTS)) {
  Deno.test(`${host} frees no lock at once, also from a restored store's backup`, async () => {
    await using stack = new AsyncDisposableStack();
    const client = await succeed(stack, await takeBackup(stack));
    assertEquals(await isFree(client), false);
    assertEquals(await client.leases.list(), []);
    assertEquals(await isFree(await succeed(stack, await takeBackup(stack, client))), false);
  });
}

Deno.test("a restored serverless store does not take a wrong clock for elapsed time", async () => {
  await using stack = new AsyncDisposableStack();
  const backup = await takeBackup(stack);
  const clock = { ...PLATFORM_CLOCK, wallMs: () => PLATFORM_CLOCK.wallMs() + 240_000 };
  const isFreeWith = async (options) => {
    const client = await HOSTS.SQLite(stack, backup, { clock, ...options });
    return (await tryLock(client, "job", { ttlSeconds: 200 }, () => {})).isAcquired;
  };
  assertEquals(await isFreeWith({}), false);
  assertEquals(await isFreeWith({ lockClockErrorMs: 1_000 }), true);
});
