/** Instances that are killed while they wait for the lock of a crashed holder. */
import {
  assert,
  assertAlmostEquals,
  assertEquals,
  assertLess,
  assertMatch,
  assertRejects,
} from "@std/assert";
import {
  connect,
  lead,
  Lock,
  lock,
  LockBusyError,
  schedule,
  semaphore,
  Session,
  tryLock,
} from "../../../src/entries/client.ts";
import { aborted } from "../../../src/client/recipes/wait.ts";
import { channelPair } from "../../../src/net/channel/channel.ts";
import { Deployment } from "./deployment.ts";

const LIFE_MS = 4_000;

function test(name: string, scenario: (it: Deployment) => Promise<void>) {
  Deno.test(name, () => new Deployment().run(scenario));
}

async function crashHolder(it: Deployment, ttlSeconds = 10): Promise<void> {
  const { store, clock } = await it.open();
  await Lock.acquire(await Session.open(store.client, { ttlSeconds }), "name");
  clock.kill();
}

/** Starts an instance, and kills it after `LIFE_MS`. Returns whether it has held the lock. */
async function invoke(it: Deployment, call, options = {}): Promise<boolean> {
  const { store, clock } = await it.open(options);
  let hasHeld = false;
  await Promise.race([call(store.client, () => void (hasHeld = true)), it.sleep(LIFE_MS)]);
  clock.kill();
  return hasHeld;
}

const withSession = (acquire) => async (client, run) => {
  await using held = await acquire(await Session.open(client, { ttlSeconds: 10 }), "name");
  if (held !== null) run();
};
const CALLS = {
  lock: (client, run) => lock(client, "name", run),
  "a shared lock": (client, run) => lock(client, "name", { mode: "shared" }, run),
  semaphore: (client, run) => semaphore(client, "name", { permits: 1 }, run),
  lead: (client, run) => lead(client, "name", ({ signal }) => (run(), aborted(signal))),
  acquire: withSession(Lock.acquire),
  tryAcquire: withSession(Lock.tryAcquire),
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`killed callers of ${name} leave no entry behind an overdue one`, async (it) => {
    await crashHolder(it);
    const results = [];
    for (let minute = 1; minute <= 5; minute++) {
      await it.sleep(60_000);
      results.push(await invoke(it, call, { lockClockErrorMs: 260_000 }));
      if (minute < 5) assertEquals(await countEntries(it), 1);
    }
    assertEquals(results, [false, false, false, false, true]);
  });
}

async function countEntries(it: Deployment): Promise<number> {
  const { store, clock } = await it.open();
  const { count } = await store.client.range({ prefix: "name/" });
  clock.kill();
  return count;
}

test("killed callers leave no entry behind an overdue one with a long TTL", async (it) => {
  await crashHolder(it, 600);
  await it.sleep(610_000);
  assert(!await invoke(it, CALLS.lock));
  assertEquals(await countEntries(it), 1);
});

test("a caller sees the overdue holder behind many fresh entries", async (it) => {
  await crashHolder(it);
  const { store, clock } = await it.open();
  for (let i = 0; i < 12; i++) {
    const { id: lease } = await store.client.leases.grant(600);
    await store.client.put(`name/${lease.toString(16)}`, "", { lease });
  }
  clock.kill();
  await it.sleep(60_000);
  assert(!await invoke(it, CALLS.lock));
  assertEquals(await countEntries(it), 13);
});

test("a caller outside the line gets the lock after one TTL, or a permit that is freed", async (it) => {
  await crashHolder(it);
  const { store, clock } = await it.open();
  const { id: lease } = await store.client.leases.grant(10);
  await store.client.put(`name/${lease.toString(16)}`, "", { lease });
  clock.kill();
  await it.sleep(60_000);
  const { store: { client } } = await it.open();
  const durationOf = async (permits) => {
    const startMs = it.world.nowMs;
    return await semaphore(client, "name", { permits }, () => it.world.nowMs - startMs);
  };
  const freeing = it.sleep(1_000).then(() => client.leases.revoke(lease));
  assertLess(await durationOf(2), 2_000);
  await freeing;
  assertLess(await durationOf(1), 10_000);
});

test("the error says that the holder seems dead, and when the lock is free", async (it) => {
  await crashHolder(it);
  await it.sleep(60_500);
  const messageOf = async (options) => {
    const { store, clock } = await it.open(options);
    const call = () => lock(store.client, "name", { deadlineMs: 2_000 }, () => {});
    const { message } = await assertRejects(call, LockBusyError, "seems dead");
    clock.kill();
    return message;
  };
  assertMatch(
    await messageOf({ lockClockErrorMs: 300_000 }),
    /in [89] s if this store .* running, and otherwise in 248 s;/,
  );
  assertMatch(
    await messageOf({}),
    /in [89] s if this store .* running;/,
  );
});

test("lockClockErrorMs sets when a new instance ends a lock by its date", async (it) => {
  for (const lockClockErrorMs of [0, 20_000]) {
    await crashHolder(it);
    await it.sleep(lockClockErrorMs + 5_000);
    assert(!await invoke(it, CALLS.tryAcquire, { lockClockErrorMs }));
    await it.sleep(5_100);
    assert(await invoke(it, CALLS.lock, { lockClockErrorMs }));
  }
  await crashHolder(it);
  await it.sleep(3_600_000);
  assert(!await invoke(it, CALLS.lock, { lockClockErrorMs: Infinity }));
  const { store } = await it.open({ lockClockErrorMs: Infinity });
  await lock(store.client, "name", () => {});
  await assertRejects(() => it.open({ lockClockErrorMs: -1 }), TypeError, "lockClockErrorMs");
});

test("one crashed holder does not slow down the other permits of a semaphore", async (it) => {
  await crashHolder(it);
  await it.sleep(60_000);
  const { store: { client } } = await it.open();
  const startMs = it.world.nowMs;
  const run = () => semaphore(client, "name", { permits: 4 }, () => it.sleep(10));
  await Promise.all(Array.from({ length: 30 }, run));
  assertLess(it.world.nowMs - startMs, 2_000);
});

test("a caller outside the queue outlasts an outage that is shorter than its deadline", async (it) => {
  await crashHolder(it);
  await it.sleep(60_000);
  const { stack } = await it.start();
  let isDown = false;
  const dial = () => isDown ? channelPair()[0] : stack.sockets.connect();
  const client = connect(dial, { clock: it.clock, prng: it.world.prng });
  const locking = lock(client, "name", { deadlineMs: 60_000 }, () => "held").catch(String);
  await it.sleep(1_000);
  isDown = true;
  stack.sockets.disconnect();
  await it.sleep(16_000);
  isDown = false;
  assertEquals(await locking, "held");
});

test("locks honour a deadline that their options inherit", async (it) => {
  const { store: { client } } = await it.open();
  await Lock.acquire(await Session.open(client), "name");
  const options = Object.create({ deadlineMs: 300 });
  const outcomeOf = (call) => Promise.race([call.catch(({ name }) => name), it.sleep(5_000)]);
  assertEquals(await outcomeOf(lock(client, "name", options, () => {})), "LockBusyError");
  const session = await Session.open(client);
  assertEquals(await outcomeOf(Lock.acquire(session, "name", options)), "LockBusyError");
});

test("locks honour the signal of a Request that is passed as their options", async (it) => {
  const { store: { client } } = await it.open();
  const request = new Request("http://site.invalid", { signal: AbortSignal.abort("gone") });
  assertEquals(await lock(client, "name", request, () => "ran").catch(String), "gone");
});

test("callers keep their places in a busy semaphore of which one holder has crashed", async (it) => {
  await crashHolder(it);
  await it.sleep(60_000);
  const { store: { client } } = await it.open();
  const served = [];
  const run = (name, durationMs) =>
    semaphore(client, "name", { permits: 3, deadlineMs: 5_000 }, () => {
      served.push(name);
      return it.sleep(durationMs);
    });
  const regular = async () => {
    for (let round = 0; round < 2; round++) await run("regular", 1_000);
  };
  const calls = [regular(), regular()];
  await it.sleep(700);
  for (const name of ["a", "b", "c"]) {
    calls.push(run(name, 20));
    await it.sleep(50);
  }
  await Promise.all(calls);
  assertEquals(served, ["regular", "regular", "a", "b", "c", "regular", "regular"]);
});

for (const freshCount of [0, 12]) {
  test(`a caller leaves a semaphore whose holders are all overdue, behind ${freshCount} waiters`, async (it) => {
    const { store: { client }, clock } = await it.open();
    for (let i = 0; i < 3 + freshCount; i++) {
      const { id: lease } = await client.leases.grant(i < 3 ? 10 : 600);
      await client.put(`name/${lease.toString(16)}`, "", { lease });
    }
    clock.kill();
    await it.sleep(60_000);
    assert(!await invoke(it, (client, run) => semaphore(client, "name", { permits: 3 }, run)));
    assertEquals(await countEntries(it), 3 + freshCount);
  });
}

/** Freezes an instance for a while. Its monotonic clock stops, and its wall clock does not. */
async function freeze(it: Deployment, clock, durationMs: number): Promise<void> {
  clock.pause(durationMs);
  clock.jump(-durationMs, 0);
  await it.sleep(durationMs);
}

const tryBriefly = async ({ client }) =>
  (await tryLock(client, "name", { deadlineMs: 3_000 }, () => {})).isAcquired;

for (const when of ["before", "after"]) {
  test(`a frozen instance applies lockClockErrorMs to a lock that it saw ${when} the freeze`, async (it) => {
    const { store, clock } = await it.open({ lockClockErrorMs: 20_000 });
    await crashHolder(it);
    if (when === "before") assert(!await tryBriefly(store));
    await freeze(it, clock, 25_000);
    assert(!await tryBriefly(store), "the margin has not passed");
    await freeze(it, clock, 6_000);
    assert(await tryBriefly(store));
  });
}

test("a frozen instance leaves a lock that was renewed during the freeze", async (it) => {
  const { store, clock } = await it.open({ lockClockErrorMs: 0 });
  await lock((await it.open()).store.client, "name", async () => {
    for (let round = 0; round < 3; round++) {
      assert(!await tryBriefly(store));
      await freeze(it, clock, 60_000);
    }
  });
});

test("without lockClockErrorMs, a step of a running instance's wall clock ends no lock", async (it) => {
  const { store, clock } = await it.open();
  await lock((await it.open()).store.client, "name", async () => {
    assert(!await tryBriefly(store));
    clock.jump(0, 3_600_000);
    // The instance cannot tell the step from a freeze, after which the holder may be long dead.
    await assertRejects(() => tryBriefly(store), LockBusyError, "lockClockErrorMs");
    assert(!await TRIES.tryLock(store.client, {}));
  });
});

const TRIES = {
  tryLock: async (client, wait) => (await tryLock(client, "name", wait, () => {})).isAcquired,
  async tryAcquire(client, wait) {
    await using session = await Session.open(client);
    return await Lock.tryAcquire(session, "name", wait) !== null;
  },
};

for (const [name, acquires] of Object.entries(TRIES)) {
  test(`${name} waits out a crashed holder's TTL of 300 s`, async (it) => {
    await crashHolder(it, 300);
    await it.sleep(310_000);
    const { store } = await it.open();
    const startMs = it.world.nowMs;
    assert(await acquires(store.client, {}));
    assertAlmostEquals(it.world.nowMs - startMs, 300_000, 2_000);
  });

  test(`${name} names lockClockErrorMs if it cannot wait for a holder that crashed long ago`, async (it) => {
    await crashHolder(it);
    const call = async () => await acquires((await it.open()).store.client, { deadlineMs: 3_000 });
    await it.sleep(300_000);
    assert(!await call());
    await it.sleep(20_000);
    await assertRejects(call, LockBusyError, "lockClockErrorMs");
  });

  test(`${name} gets a crashed holder's lock on an instance that was frozen`, async (it) => {
    await crashHolder(it, 300);
    const { store, clock } = await it.open();
    // The monotonic clock stands still during the freeze.
    clock.jump(0, 400_000);
    assert(await acquires(store.client, {}));
  });
}

test("a schedule runs again on a new instance, one TTL after a crash", async (it) => {
  const runs: number[] = [];
  const start = async () => {
    const { store, clock } = await it.open();
    const stop = new AbortController();
    const options = { everySeconds: 1, missed: "none", ttlSeconds: 10, signal: stop.signal };
    const running = schedule(store.client, "name", options, () => void runs.push(it.world.nowMs));
    return { clock, stop: () => (stop.abort(), running) };
  };
  const first = await start();
  await it.sleep(3_000);
  first.clock.kill();
  await it.sleep(3_600_000);
  runs.length = 0;
  const startMs = it.world.nowMs;
  const second = await start();
  await it.sleep(15_000);
  await second.stop();
  assertAlmostEquals(runs[0] - startMs, 11_000, 1_100);
});
