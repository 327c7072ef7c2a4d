/** An instance that sleeps between requests, in virtual time. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import {
  authDisable,
  authEnable,
  compare,
  KvorumError,
  lock,
  op,
  OutcomeUnknownError,
  status,
  type Store,
  Users,
} from "../../../src/entries/serverless.ts";
import { connect } from "../../../src/client/mod.ts";
import { Login } from "../../../src/proto/login.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";

const HOUR_MS = 3_600_000;
const SERIALIZABLE = { serializable: true };

function simulated(name: string, scenario: (it: Deployment) => Promise<void>) {
  Deno.test(name, () => new Deployment(1, true).run(scenario));
}

/** Watches a key, and collects its values or "deleted". */
async function watch({ client }: Store, key: string): Promise<string[]> {
  const values: string[] = [];
  const watch = client.watch(key);
  await watch.opened();
  (async () => {
    for await (const { events } of watch) values.push(events[0].kv.text() || "deleted");
  })();
  return values;
}

simulated("an idle instance holds no timer or subscription and makes no call", async (it) => {
  const { store: { client }, clock, calls } = await it.open();
  const requests = {
    open: () => {},
    put: () => client.put("k", "v", { ttlSeconds: 5 }),
    get: () => client.get("k"),
    "serializable get": () => client.get("k", SERIALIZABLE),
    lock: () => Promise.all([0, 1].map(() => lock(client, "name", () => it.sleep(300)))),
    async watch() {
      for await (const _batch of client.watch("k", { startRevision: 1 })) break;
    },
  };
  for (const [name, request] of Object.entries(requests)) {
    await request();
    await it.sleep(20);
    calls.length = 0;
    assertEquals([clock.timerCount, it.database.subscriberCount], [0, 0], name);
    await it.sleep(HOUR_MS);
    assertEquals(calls, [], name);
  }
});

simulated("earlySnapshotMs shortens the log that an idle instance leaves", async (it) => {
  // The interval is 40 small entries, and a quarter of it ten.
  const options = { snapshotBytes: 40 * 2_560, earlySnapshotMs: 900 };
  const write = async (instance: Instance, count: number) => {
    for (let i = 0; i < count; i++) await instance.put("k", `${i}`);
  };
  const savedOnceIdle = async ({ clock, events }: Instance) => {
    await it.sleep(HOUR_MS);
    assertEquals(clock.timerCount, 0);
    return events.map((event) => event.type === "snapshotSaved" ? event.index : event.type);
  };

  const first = await it.start(options);
  await write(first, 9);
  assertEquals(await savedOnceIdle(first), []);
  await write(first, 6);
  assertEquals(await savedOnceIdle(first), [15]);
  // Fast writes reach the end of the interval first.
  await write(first, 30);
  assertEquals(await savedOnceIdle(first), [15, 40]);
  await write(first, 10);
  await first.log.close();
  assertEquals(await savedOnceIdle(first), [15, 40]);
  assertEquals(await savedOnceIdle(await it.start(options)), [55]);
});

simulated(
  "an instance also sleeps during an outage, and then waits for the database",
  async (it) => {
    let isDown = false;
    const { store: { client }, clock } = await it.open({
      fate: () => isDown ? { ...NEAR, lost: "request" } : NEAR,
    });
    await client.put("k", "v", { ttlSeconds: 2 });
    isDown = true;
    await it.sleep(3_000);
    await assertRejects(() => client.put("other", "v"), KvorumError, "unavailable");
    await it.sleep(2_000);
    assertEquals(clock.timerCount, 0);
    isDown = false;
    await it.sleep(HOUR_MS);
    assertEquals(await client.get("k", { deadlineMs: 50 }), null);
  },
);

simulated("a serializable read lags by at most five poll intervals", async (it) => {
  const [writer, reader] = [await it.open(), await it.open()];
  for (const pauseMs of [5_000, HOUR_MS]) {
    await writer.store.client.put("k", `${pauseMs}`);
    await it.sleep(pauseMs);
    assertEquals((await reader.store.client.get("k", SERIALIZABLE))?.text(), `${pauseMs}`);
  }
  reader.calls.length = 0;
  for (let i = 0; i < 100; i++) {
    const startMs = it.world.nowMs;
    await reader.store.client.get("k", SERIALIZABLE);
    assertEquals(it.world.nowMs, startMs);
    await it.sleep(100);
  }
  assertEquals(reader.calls, ["read", "read"]);
});

simulated("a freeze that stops the monotonic clock still makes the copy stale", async (it) => {
  const [writer, frozen] = [await it.open(), await it.open()];
  await writer.store.client.put("k", "new");
  frozen.clock.jump(0, HOUR_MS);
  assertEquals((await frozen.store.client.get("k", SERIALIZABLE))?.text(), "new");
});

simulated("serializable reads continue through an outage, but not after sleeping", async (it) => {
  let isDown = false;
  const { store: { client } } = await it.open({
    fate: () => isDown ? { ...NEAR, requestMs: 5_000, lost: "request" } : NEAR,
  });
  await client.put("k", "v");
  isDown = true;
  for (let i = 0; i < 60; i++) {
    await it.sleep(1_000);
    assertEquals((await client.get("k", SERIALIZABLE))?.text(), "v");
  }
  await it.sleep(HOUR_MS);
  await assertRejects(() => client.get("k", SERIALIZABLE), KvorumError, "unavailable");
});

simulated("a new watch and the status start at the latest revision", async (it) => {
  const [writer, { store }] = [await it.open(), await it.open()];
  const { revision } = await writer.store.client.put("k", "first");
  assertEquals((await status(store.client)).revision, revision);
  await writer.store.client.put("k", "before");
  const seen = await watch(store, "k");
  await writer.store.client.put("k", "after");
  await it.sleep(100);
  assertEquals(seen, ["after"]);
});

simulated("a write does not overtake the watch that was requested before it", async (it) => {
  let readMs = 4;
  const { store } = await it.open({
    fate: (method) => method === "read" ? { ...NEAR, requestMs: readMs } : NEAR,
  });
  readMs = 100;
  const watching = watch(store, "k");
  await it.sleep(1);
  await store.client.put("k", "v");
  const seen = await watching;
  await it.sleep(100);
  assertEquals(seen, ["v"]);
});

simulated("an instance that has slept applies changes to authentication first", async (it) => {
  const admin = await it.open();
  const users = new Users(admin.store.client);
  await users.add("root", null);
  await users.grant("root", "root");
  await admin.store.client.put("k", "secret");
  const open = await it.open({ allowUnauthenticated: true });
  const read = async ({ fetch }: Store) => {
    const body = JSON.stringify({ key: btoa("k"), serializable: true });
    const request = new Request("http://localhost/v3/kv/range", { method: "POST", body });
    return await (await fetch(request)).text();
  };
  await authEnable(admin.store.client);
  const guarded = await it.open();
  await it.sleep(HOUR_MS);
  assertStringIncludes(await read(open.store), "user name is empty");
  await authDisable(admin.store.client);
  await it.sleep(HOUR_MS);
  assertStringIncludes(await read(open.store), btoa("secret"));
  assertStringIncludes(await read(guarded.store), "authentication is disabled");
});

simulated(
  "an idle instance checks a watch of past revisions against current permissions",
  async (it) => {
    const { client: admin } = (await it.open()).store;
    const users = new Users(admin);
    await users.add("root", null);
    await users.grant("root", "root");
    await admin.put("k", "secret");
    const { stack, log: { clock, prng } } = await it.start();
    const anonymous = connect(() => stack.sockets.connect(Login.Anonymous), { clock, prng });
    await anonymous.get("k");
    await authEnable(admin);
    const watch = anonymous.watch("k", { startRevision: 1 });
    await assertRejects(() => watch.opened(), KvorumError, "user name is empty");
  },
);

for (const count of [1, 999, 2_500]) {
  simulated(`no request sees any of ${count} leases that expired during sleep`, async (it) => {
    const { store } = await it.open();
    const { client } = store;
    const expire = async () => {
      const keys = Array.from({ length: count }, (_, i) => `code/${i}`);
      await Promise.all(keys.map((key) => client.put(key, "v", { ttlSeconds: 5 })));
      await client.put("last", "v", { ttlSeconds: 5 });
      await it.sleep(6_000);
    };
    await expire();
    const txn = client.txn().when(compare.value("last", "==", "v")).do(op.put("used", "v"));
    assertEquals((await txn.commit()).succeeded, false);
    await expire();
    assertEquals(await client.get("last", SERIALIZABLE), null);
  });
}

simulated(
  "the only owner of a database confirms an old copy for a serializable read",
  async (it) => {
    it.database.isExclusive = true;
    const { store, calls } = await it.open({ onDue() {} });
    await store.client.put("k", "v");
    await it.sleep(100);
    calls.length = 0;
    await store.client.get("k", SERIALIZABLE);
    assertEquals(calls.length, 0);
    await it.sleep(5_000);
    await store.client.get("k", SERIALIZABLE);
    assertEquals(calls.length, 1);
  },
);

simulated("the only owner of a database expires leases by alarm and never polls", async (it) => {
  it.database.isExclusive = true;
  const alarms: number[] = [];
  const { store, clock, calls } = await it.open({ onDue: (atMs) => alarms.push(atMs) });
  const seen = await watch(store, "k");
  const startMs = clock.wallMs();
  assertEquals(store.nextDueMs, null);
  await store.client.put("late", "v", { ttlSeconds: 60 });
  await store.client.put("k", "v", { ttlSeconds: 10 });
  await store.client.put("later", "v", { ttlSeconds: 120 });
  const seconds = () => alarms.splice(0).map((atMs) => Math.round((atMs - startMs) / 1_000));
  assertEquals(seconds(), [60, 10]);
  calls.length = 0;
  await it.sleep(store.nextDueMs! - clock.wallMs());
  // The two timers are the watch's own, for progress reports and its leader check.
  assertEquals([calls, clock.timerCount, it.database.subscriberCount], [[], 2, 0]);
  await store.runDue();
  await it.sleep(1);
  assertEquals([seen, seconds()], [["v", "deleted"], [60]]);
  await it.open({ onDue: (atMs) => alarms.push(atMs) });
  assertEquals(seconds(), [60]);
});

simulated(
  "openStore() waits for a database that wakes, until its timeout or signal",
  async (it) => {
    let wakesMs = 35_000;
    const fate = () => ({ ...NEAR, requestMs: Math.max(4, wakesMs - it.world.nowMs) });
    await (await it.open({ fate })).store.client.put("k", "v");
    wakesMs = it.world.nowMs + HOUR_MS;
    let startMs = it.world.nowMs;
    const error = await assertRejects(() => it.open({ fate, openTimeoutMs: 10_000 }), KvorumError);
    assertEquals([error.code, error.retryable], ["UNAVAILABLE", true]);
    assert(it.world.nowMs - startMs > 9_000 && it.world.nowMs - startMs <= 14_000);
    const abort = new AbortController();
    startMs = it.world.nowMs;
    it.clock.after(500, () => abort.abort(new Error("stop")));
    await assertRejects(() => it.open({ fate, signal: abort.signal }), Error, "stop");
    assertEquals(Math.round(it.world.nowMs - startMs), 500);
  },
);

simulated("a read-only database serves reads without its expired keys", async (it) => {
  const { store: { client }, events } = await it.open();
  await client.put("k/1", "v", { ttlSeconds: 5 });
  for (const key of ["k/2", "k/3"]) await client.put(key, "v");
  it.database.isReadOnly = true;
  await it.sleep(6_000);
  assertEquals([await client.get("k/1"), await client.get("k/1", SERIALIZABLE)], [null, null]);
  for (const [limit, more] of [[1, true], [2, false]] as const) {
    const page = await client.range({ prefix: "k/" }, { limit });
    assertEquals([page.kvs.length, page.count, page.more], [limit, 2, more]);
  }
  const exists = (key: string) => client.txn().when(compare.value(key, "==", "v")).commit();
  assertEquals((await exists("k/2")).succeeded, true);
  await assertRejects(() => exists("k/1"), KvorumError, "read-only");
  const error = await assertRejects(() => client.put("k/4", "v"), KvorumError, "read-only");
  assertEquals([error.name, error.code], ["KvorumError", "FAILED_PRECONDITION"]);
  assertEquals(events.map(({ type }) => type), ["databaseWarning"]);
  it.database.isReadOnly = false;
  await client.put("k/4", "v");
  assertEquals((await client.range({ prefix: "k/" })).count, 3);
});

simulated("a write that may still commit is not reported as rejected", async (it) => {
  let slowCount = 1;
  const { store: { client } } = await it.open({
    fate: (method) => method === "append" && slowCount-- > 0 ? { ...NEAR, requestMs: 8_000 } : NEAR,
  });
  it.database.isReadOnly = true;
  await assertRejects(() => client.put("k", "v"), OutcomeUnknownError, "read-only");
  it.database.isReadOnly = false;
  await it.sleep(5_000);
  assertEquals((await client.get("k"))?.text(), "v");
});
