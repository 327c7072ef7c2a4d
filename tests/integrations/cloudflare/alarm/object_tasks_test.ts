/**
 * When an object sets its alarm. The store is a stand-in, whose times lie ahead of the real clock.
 */
import { assert, assertEquals, assertRejects, assertThrows, fail } from "@std/assert";
import { Budget } from "../../../../src/integrations/cloudflare/alarm/budget.ts";
import { ObjectNote } from "../../../../src/integrations/cloudflare/store/object_notes.ts";
import {
  deriveNoHash,
  failureStoreOf,
  rootPasswordOf,
} from "../../../../src/integrations/cloudflare/store/object_passwords.ts";
import { ObjectTasks } from "../../../../src/integrations/cloudflare/alarm/object_tasks.ts";
import { SubclassAlarm } from "../../../../src/integrations/cloudflare/alarm/subclass_alarm.ts";
import { TaskSessions } from "../../../../src/integrations/cloudflare/alarm/task_sessions.ts";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { withClient } from "../../../client/recipes/fixture.ts";
import { intercept } from "../../../client/recipes/intercept.ts";
import { turn } from "../../../support/until.ts";

const HOUR_MS = 3_600_000;

/** Storage with notes and an alarm. `alarms` has the times that were set, and null for a delete. */
function storageOf() {
  const [notes, alarms] = [new Map(), []];
  const exec = (sql: string, name, json) => {
    if (sql.startsWith("INSERT")) notes.set(name, json);
    return { toArray: () => notes.has(name) ? [{ json: notes.get(name) }] : [] };
  };
  return {
    notes,
    alarms,
    sql: { exec },
    sync: () => Promise.resolve(),
    getAlarm: () => Promise.resolve(alarms.at(-1) ?? null),
    setAlarm: (atMs) => Promise.resolve(void alarms.push(atMs)),
    deleteAlarm: () => Promise.resolve(void alarms.push(null)),
  };
}

function storeOf({ nextDueMs = null, watcherCount = 0, feedCount = 0, hasSockets = false } = {}) {
  const machine = { watches: { watcherCount }, store: { feedCount } };
  return { log: { nextDueMs, machine }, hasSockets, stopped: new AbortController().signal };
}

function setUp(declared = null, storage = storageOf()) {
  const client = { clock: PLATFORM_CLOCK, status: {} };
  const onError = (error) => assert(false, error);
  const tasks = new ObjectTasks({
    storage,
    client,
    isInSection: () => false,
    onAlarm() {},
    onError,
  });
  const refresh = () => Promise.resolve();
  const task = {
    name: "task",
    runsHandlers: true,
    dueMs: Infinity,
    follow: () => 3,
    refresh,
    ...declared,
  };
  if (declared !== null) tasks.declare(task);
  return { tasks, task, storage, alarms: storage.alarms };
}

Deno.test("ObjectTasks expires leases on time only while a client or a queue waits for that", async () => {
  const nextDueMs = Date.now() + HOUR_MS;
  const cases = [
    [{}, null, HOUR_MS],
    [{ hasSockets: true }, null, 0],
    [{ watcherCount: 1 }, null, 0],
    [{ feedCount: 1 }, null, 0],
    [{ watcherCount: 3 }, {}, HOUR_MS],
    [{ watcherCount: 4 }, {}, 0],
    [{ watcherCount: 3 }, { awaitsExpiry: true }, 0],
  ];
  for (const [clients, declared, delayMs] of cases) {
    const { tasks, alarms } = setUp(declared);
    // A store that has failed was open before.
    await tasks.attach(storeOf());
    await tasks.attach(storeOf({ nextDueMs, ...clients }));
    assertEquals(alarms, [nextDueMs + delayMs], JSON.stringify([clients, declared]));
  }
});

Deno.test("ObjectTasks expires the leases that are due when the alarm rings for another task", async () => {
  const { tasks } = setUp();
  const store = storeOf({ nextDueMs: Date.now() - 1_000 });
  store.runDue = () => Promise.resolve(store.log.nextDueMs = null);
  await tasks.attach(store);
  await tasks.ring(turn, 0);
  assertEquals(store.log.nextDueMs, null);
});

Deno.test("ObjectTasks.ring() sets a spare alarm if the platform may give up, and then deletes it", async () => {
  const cases = [[2, {}, false], [3, null, true], [undefined, null, false], [undefined, {}, true]];
  for (const [retryCount, declared, setsSpare] of cases) {
    const { tasks, alarms } = setUp(declared);
    await tasks.ring(turn, retryCount);
    assertEquals(alarms.map((atMs) => atMs !== null), setsSpare ? [true, false] : []);
  }
});

Deno.test("ObjectTasks runs a task that cannot read its time at once", async () => {
  const { tasks, alarms } = setUp({ refresh: () => Promise.reject(new Error("unreadable")) });
  await tasks.attach(storeOf());
  await turn();
  assert(alarms[0] <= Date.now(), `${alarms}`);
});

Deno.test("ObjectTasks.ring() waits until the tasks have read their times", async () => {
  const { tasks, task } = setUp({
    refresh: () => turn().then(() => task.dueMs = 1),
    run: () => Promise.resolve((task.dueMs = Infinity, task.hasRun = true)),
  });
  await tasks.ring(() => tasks.attach(storeOf()), 0);
  await turn();
  assertEquals(task.hasRun, true);
});

Deno.test("ObjectTasks.attach() closes the store if it cannot read the alarm", async () => {
  const getAlarm = () => Promise.reject(new Error("unreadable"));
  const { tasks } = setUp(null, { ...storageOf(), getAlarm });
  const store = { ...storeOf(), close: () => store.isClosed = true };
  await assertRejects(() => tasks.attach(store), Error, "unreadable");
  assertEquals(store.isClosed, true);
});

Deno.test("ObjectTasks.declare() rejects a second task of a name, and sets the alarm for a late one", async () => {
  const { tasks, task, alarms } = setUp({});
  assertThrows(() => tasks.declare({ ...task }), TypeError, "twice");
  await tasks.attach(storeOf());
  const dueMs = Date.now() + HOUR_MS;
  tasks.declare({ ...task, name: "other", dueMs });
  await turn();
  assertEquals(alarms, [dueMs]);
});

Deno.test("ObjectTasks restores a subclass's alarm when the store opens", async () => {
  const { tasks, storage, alarms } = setUp();
  const atMs = Date.now() + HOUR_MS;
  new ObjectNote(storage, "alarm").write(atMs);
  await tasks.attach(storeOf());
  assertEquals([alarms, await tasks.subclassAlarm.getAlarm()], [[atMs], atMs]);
});

const subclassAlarm = (storage, onAlarm) =>
  new SubclassAlarm(storage, {
    load() {},
    skipRetryDelay() {},
    setSpare: (ms) => storage.setAlarm(ms),
  }, onAlarm);

Deno.test("SubclassAlarm takes a date, rejects other times, and stores nothing needlessly", async () => {
  const storage = storageOf();
  const alarm = subclassAlarm(storage, () => {});
  for (const time of [0, -1, NaN, Infinity, new Date(NaN)]) {
    await assertRejects(() => alarm.setAlarm(time), TypeError);
  }
  await alarm.deleteAlarm();
  assertEquals(storage.notes.size, 0);
  await alarm.setAlarm(new Date(5));
  assertEquals([await alarm.getAlarm(), alarm.dueMs], [5, 5]);
  await alarm.deleteAlarm();
  assertEquals([await alarm.getAlarm(), alarm.dueMs], [null, Infinity]);
});

Deno.test("SubclassAlarm is unset inside its handler, and stays set if the handler throws", async () => {
  const seen = [];
  const alarm = subclassAlarm(storageOf(), async () => {
    seen.push(await alarm.getAlarm());
    if (seen.length === 1) throw new Error("failed");
    await alarm.setAlarm(9);
    seen.push(await alarm.getAlarm());
  });
  await alarm.setAlarm(5);
  await assertRejects(() => alarm.run(new Budget(() => {})), Error, "failed");
  assertEquals([await alarm.getAlarm(), alarm.dueMs], [5, 5]);
  await alarm.run(new Budget(() => {}));
  assertEquals([seen, alarm.dueMs], [[null, null, 9], 9]);
});

Deno.test("SubclassAlarm spends the budget, and leaves nothing after a handler deletes all storage", async () => {
  const storage = storageOf();
  const alarm = subclassAlarm(storage, () => storage.notes.clear());
  const budget = new Budget(() => {});
  for (let count = 0; count < 25; count++) {
    await alarm.setAlarm(5);
    await alarm.run(budget);
  }
  assertEquals([storage.notes.size, alarm.dueMs, budget.isSpent], [0, Infinity, true]);
});

Deno.test("SubclassAlarm backs off, and then runs alone, if its handler resets the object", async () => {
  const storage = storageOf();
  const restart = () => {
    const alarm = subclassAlarm(storage, () => {});
    alarm.load();
    return alarm;
  };
  await restart().setAlarm(5);
  for (const [delayMs, runsAlone] of [[2_000, false], [4_000, true], [8_000, true]]) {
    const startMs = Date.now();
    await restart().beginInvocation();
    const next = restart();
    assert(next.dueMs >= startMs + delayMs && next.dueMs <= Date.now() + delayMs);
    assertEquals(next.runsAlone, runsAlone);
  }
  assertEquals(storage.alarms.length, 2, "Each retry sets a spare alarm for the other tasks");
  await restart().setAlarm(5);
  assertEquals([restart().dueMs, restart().runsAlone], [5, false]);
});

const failingWith = (message: string) => ({ sql: { exec: () => assert(false, message) } });

Deno.test("TaskSessions revokes the lease of an instance that crashed just after its grant", () =>
  withClient(async ({ client, member, pass }) => {
    const storage = storageOf();
    const [crashed, next] = [0, 1].map(() => new TaskSessions(client, storage, fail));
    const restore = intercept(client, async (_method, _request, send) => {
      await send();
      next.load(member);
      throw new Error("crashed");
    });
    const grant = (own) => own.leases.grant(5);
    await assertRejects(() => crashed.withClient(new Budget(), grant), Error, "crashed");
    restore();
    await pass(5_000);
    assertEquals(member.machine.leases.size, 1);
    await next.run();
    assertEquals(member.machine.leases.size, 0);
  }));

Deno.test("ObjectNote.read() takes only a missing table for no value", () => {
  assertEquals(new ObjectNote(failingWith("no such table: t"), "alarm").read(), null);
  assertThrows(() => new ObjectNote(failingWith("I/O error"), "alarm").read(), Error, "I/O");
});

Deno.test("failureStoreOf() reports a failure to save failed logins, without failing the login", () => {
  const errors = [];
  failureStoreOf(failingWith("full"), (it) => errors.push(it.message)).save([]);
  assertEquals(errors, ["full"]);
});

Deno.test("rootPasswordOf() with tokensOnly sets up root once, with a hash that never repeats", async () => {
  const options = { tokensOnly: true, rootPassword: "secret" };
  assertEquals(rootPasswordOf(options, true), undefined);
  const hash = async () => String(await deriveNoHash(rootPasswordOf(options, false)));
  assert(await hash() !== await hash());
  await assertRejects(() => deriveNoHash("secret"), Error, "tokensOnly");
});

Deno.test("rootPasswordOf() with tokensOnly has another placeholder in each isolate", async () => {
  const other = await import(
    "../../../../src/integrations/cloudflare/store/object_passwords.ts?isolate"
  );
  const options = { tokensOnly: true };
  await deriveNoHash(rootPasswordOf(options, false));
  await assertRejects(
    () => deriveNoHash(other.rootPasswordOf(options, false)),
    Error,
    "tokensOnly",
  );
});

Deno.test("SubclassAlarm does not ring if a request changes it while the attempt is counted", async () => {
  for (const atMs of [null, Date.now() + HOUR_MS]) {
    const storage = storageOf();
    const alarm = subclassAlarm(storage, () => fail("the alarm is no longer due"));
    await alarm.setAlarm(5);
    storage.sync = () => atMs === null ? alarm.deleteAlarm() : alarm.setAlarm(atMs);
    await alarm.run(new Budget(() => {}));
    assertEquals(await alarm.getAlarm(), atMs);
  }
});

Deno.test("SubclassAlarm ignores the attempts at an alarm of another time", async () => {
  const storage = storageOf();
  const alarm = subclassAlarm(storage, () => {});
  await alarm.setAlarm(5);
  await alarm.run(new Budget(() => {}));
  // The storage now has a new alarm beside the attempts at the old one.
  new ObjectNote(storage, "alarm").write(6);
  alarm.load();
  assertEquals([alarm.dueMs, await alarm.beginInvocation()], [6, 0]);
});

Deno.test("SubclassAlarm has no attempts when it is set to a finished alarm's time", async () => {
  const alarm = subclassAlarm(storageOf(), () => {});
  await alarm.setAlarm(5);
  await alarm.run(new Budget(() => {}));
  await alarm.setAlarm(5);
  assertEquals(await alarm.beginInvocation(), 0);
});
