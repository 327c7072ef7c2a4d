// deno-lint-ignore-file no-console -- one test silences an expected log line
import { assertEquals, assertRejects } from "@std/assert";
import { Budget } from "../../../../src/integrations/cloudflare/alarm/budget.ts";
import { ObjectAlarm } from "../../../../src/integrations/cloudflare/alarm/object_alarm.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { turn } from "../../../support/until.ts";

const alarmOn = (storage, clock, onError = () => {}, retries = { read: () => null, write() {} }) =>
  new ObjectAlarm({ storage, retries, clock, onError, isInSection: () => false });
const ready = () => Promise.resolve();

/** An alarm on a platform that records its time, relative to the start. */
async function setUp() {
  const clock = new ManualClock();
  const startMs = clock.wallMs();
  const platform = {
    atMs: null,
    writeCount: 0,
    getAlarm: () => Promise.resolve(platform.atMs && startMs + platform.atMs),
    setAlarm: (atMs) =>
      Promise.resolve(void (platform.writeCount++, platform.atMs = atMs - startMs)),
    deleteAlarm: () => Promise.resolve(void (platform.atMs = null)),
  };
  const alarm = alarmOn(platform, clock, (error) => {
    throw error;
  });
  await alarm.load();
  let taskCount = 0;
  const add = (inMs: number, run) => {
    const task = {
      name: `task ${++taskCount}`,
      dueMs: startMs + inMs,
      run: (budget) => run(task, budget),
    };
    alarm.add(task);
    alarm.update();
  };
  const ring = (prepare = ready, mayGiveUp = false) => {
    clock.advance(Math.max(0, startMs + platform.atMs - clock.wallMs()));
    platform.atMs = null;
    return alarm.ring(prepare, mayGiveUp);
  };
  return { clock, platform, alarm, add, ring };
}

Deno.test("ObjectAlarm writes only to move the alarm forward, or after the platform has given up", async () => {
  const { clock, platform, alarm, add } = await setUp();
  for (const inMs of [2_000, 3_000, 1_000, 1_000]) add(inMs, ready);
  assertEquals([platform.atMs, platform.writeCount], [1_000, 2]);
  platform.atMs = null;
  clock.advance(200_000);
  alarm.update();
  assertEquals(platform.atMs, 200_000);
});

Deno.test("ObjectAlarm reaches a distant task in steps that the platform accepts", async () => {
  const { platform, add, ring } = await setUp();
  const stepMs = 30 * 86_400_000;
  add(1e15, ready);
  assertEquals(platform.atMs, stepMs);
  await ring();
  assertEquals(platform.atMs, 2 * stepMs);
});

Deno.test("ObjectAlarm retries a blocked task with growing delays", async () => {
  const { platform, add, ring } = await setUp();
  add(1_000, () => Promise.resolve(false));
  const seconds = [];
  while (seconds.length < 9) {
    await ring();
    seconds.push((platform.atMs - 1_000) / 1_000);
  }
  assertEquals(seconds, [10, 30, 70, 150, 310, 630, 1_230, 1_830, 2_430]);
});

Deno.test("ObjectAlarm keeps backing off across hibernation, until the task has succeeded", async () => {
  const { clock, platform } = await setUp();
  let json = "null";
  const retries = { read: () => JSON.parse(json), write: (value) => json = JSON.stringify(value) };
  const startMs = clock.wallMs();
  const delays = [];
  for (const isDone of [false, false, false, false, false, true, false]) {
    const alarm = alarmOn(platform, clock, undefined, retries);
    // After a wake-up, a schedule is due at its latest missed run.
    const task = {
      name: "schedule",
      dueMs: clock.wallMs(),
      run() {
        if (isDone) task.dueMs += 5_000;
        return Promise.resolve(isDone);
      },
    };
    alarm.add(task);
    await alarm.load();
    await alarm.ring(ready, false);
    delays.push(startMs + platform.atMs - clock.wallMs());
    clock.advance(delays.at(-1));
  }
  assertEquals(delays, [10_000, 20_000, 40_000, 80_000, 160_000, 5_000, 10_000]);
});

Deno.test("ObjectAlarm continues a backlog in the next invocation", async () => {
  const { platform, add, ring } = await setUp();
  let runCount = 0;
  add(1_000, (_task, budget) => {
    runCount++;
    budget.spend();
    return Promise.resolve(true);
  });
  await ring();
  assertEquals([runCount, platform.atMs], [25, 1_000]);
});

Deno.test("ObjectAlarm ends an invocation after 5 minutes, and the next one adopts a slow task", async () => {
  const { clock, platform, add, ring } = await setUp();
  const slow = Promise.withResolvers();
  const ran = [];
  const noting = (name, done = Promise.resolve(true)) => (task) => {
    ran.push(name);
    return done.finally(() => task.dueMs = Infinity);
  };
  add(1_000, noting("slow", slow.promise));
  add(2_000, noting("early"));
  add(400_000, noting("late"));
  const first = ring();
  for (const stepMs of [0, 1_000, 299_000]) {
    clock.advance(stepMs);
    await turn();
  }
  await first;
  assertEquals([ran, platform.atMs], [["slow", "early"], 301_000]);
  const second = ring();
  await turn();
  clock.advance(99_000);
  await turn();
  slow.resolve(true);
  await second;
  assertEquals([ran, platform.atMs], [["slow", "early", "late"], null]);
});

Deno.test("ObjectAlarm keeps an alarm for a running task that is no longer due", async () => {
  const { clock, platform, add, ring } = await setUp();
  add(1_000, (task) => (task.dueMs = Infinity, new Promise(() => {})));
  const ringing = ring();
  await turn();
  clock.advance(300_000);
  await ringing;
  assertEquals(platform.atMs, 301_000);
});

Deno.test("ObjectAlarm continues a backlog while another task hangs", async () => {
  const { platform, add, ring } = await setUp();
  let runCount = 0;
  add(1_000, () => new Promise(() => {}));
  add(1_000, async (_task, budget) => {
    for (;; runCount++) {
      if (budget.isSpent) await budget.nextInvocation();
      budget.spend();
    }
  });
  for (const expected of [25, 50]) {
    await ring();
    assertEquals([runCount, platform.atMs], [expected, 1_000]);
  }
});

Deno.test("ObjectAlarm sets a new alarm before the platform gives up", async () => {
  const { platform, add, ring } = await setUp();
  add(1_000, ready);
  const seen = [];
  const failing = () => {
    seen.push(platform.atMs);
    return Promise.reject(new Error("cannot open"));
  };
  const { error } = console;
  console.error = () => {};
  try {
    await assertRejects(() => ring(failing), Error, "cannot open");
    await ring(failing, true);
  } finally {
    console.error = error;
  }
  assertEquals([seen, platform.atMs], [[null, 11_000], 601_000]);
});

Deno.test("ObjectAlarm leaves a late alarm to the platform for 5 s", async () => {
  const { clock, platform, alarm, add } = await setUp();
  add(1_000, ready);
  for (const [stepMs, atMs] of [[5_999, 1_000], [1, 6_000]]) {
    clock.advance(stepMs);
    alarm.update();
    assertEquals(platform.atMs, atMs);
  }
});

Deno.test("ObjectAlarm does not replace an alarm that it has not read", async () => {
  const { clock, platform, add } = await setUp();
  add(1_000, ready);
  const woken = alarmOn(platform, clock, () => {});
  woken.add({ dueMs: 2_000 });
  woken.update();
  await woken.load();
  assertEquals([platform.atMs, platform.writeCount], [1_000, 1]);
});

Deno.test("ObjectAlarm retries a failed write at each update, and reports each outage once", async () => {
  const [written, errors] = [[], []];
  let isFailing = false;
  const setAlarm = (atMs) => isFailing ? Promise.reject(atMs) : void written.push(atMs);
  const platform = { getAlarm: () => null, setAlarm };
  const alarm = alarmOn(platform, new ManualClock(), (error) => errors.push(error));
  await alarm.load();
  for (const [dueMs, fails] of [[900, true], [900, true], [900, false], [500, true]]) {
    isFailing = fails;
    alarm.add({ dueMs });
    alarm.update();
    await turn();
  }
  assertEquals([written, errors], [[900], [900, 500]]);
});

Deno.test("ObjectAlarm starts a task that a write makes due during an invocation, and leaves no timer", async () => {
  const { clock, platform, alarm, add, ring } = await setUp();
  const slow = Promise.withResolvers();
  let runCount = 0;
  const tasks = [];
  add(1_000, (task) => (task.dueMs = Infinity, slow.promise));
  add(1_000, (task) => (runCount++, tasks.push(task), task.dueMs = 50_000, Promise.resolve(true)));
  const ringing = ring();
  await turn();
  tasks[0].dueMs = clock.wallMs();
  alarm.update();
  await turn();
  assertEquals([runCount, platform.atMs, alarm.isRinging], [2, null, true]);
  slow.resolve(true);
  await ringing;
  assertEquals([platform.atMs, alarm.isRinging, clock.timers], [50_000, false, 0]);
});

Deno.test("ObjectAlarm logs a task that throws, and retries it without delaying the others", async () => {
  const { platform, add, ring } = await setUp();
  add(1_000, () => Promise.reject("failed"));
  add(2_000, (task) => (task.dueMs = Infinity, Promise.resolve(true)));
  const [logged, alarms] = [[], []];
  const { error } = console;
  console.error = (_format, ...values) => logged.push(values);
  try {
    while (alarms.length < 2) await ring().then(() => alarms.push(platform.atMs));
  } finally {
    console.error = error;
  }
  assertEquals([logged, alarms], [[["task 1", "failed"]], [2_000, 11_000]]);
});

Deno.test("ObjectAlarm keeps a task that may reset the object apart from the others", async () => {
  const { clock, alarm, add, ring } = await setUp();
  const [started, finish] = [[], {}];
  const run = (name, task) => {
    started.push(name);
    task.dueMs = Infinity;
    return new Promise((resolve) => finish[name] = () => resolve(true));
  };
  const alone = { dueMs: clock.wallMs() + 2_000, runsAlone: true, run: () => run("alone", alone) };
  alarm.add(alone);
  add(1_000, (task) => run("before", task));
  add(3_000, (task) => run("after", task));
  const ringing = ring();
  for (const name of ["before", "alone", "after"]) {
    await turn();
    clock.advance(1_000);
    await turn();
    assertEquals(started.splice(0), [name]);
    finish[name]();
  }
  await ringing;
});

Deno.test("Budget allows 25 handlers, or all that run together", () => {
  for (const [concurrency, expected] of [[1, 25], [40, 40]]) {
    const budget = new Budget(() => {});
    let count = 0;
    for (; !budget.isSpent; count++) budget.spend(concurrency);
    assertEquals(count, expected);
  }
});
