import { assert, assertEquals, assertRejects } from "@std/assert";
import { SliceScheduler, SlicesTimeoutError } from "../../src/base/slice_scheduler.ts";
import { HibernatingClock } from "../../src/integrations/cloudflare/store/hibernating_clock.ts";
import { ManualClock, TurningClock } from "../support/manual_clock.ts";
import { turn } from "../support/until.ts";

/** A job of `sliceCount` slices that logs each one. */
function work(name: string, sliceCount: number, log: string[]): () => string | null {
  let done = 0;
  return () => {
    log.push(name);
    return ++done === sliceCount ? name : null;
  };
}

Deno.test("SliceScheduler lets timers run between any two slices", async () => {
  const clock = new ManualClock();
  const log: string[] = [];
  const slices = new SliceScheduler(clock);
  const heartbeat = clock.every(1, () => log.push("heartbeat"));
  const results = Promise.all([slices.run(work("a", 3, log)), slices.run(work("b", 2, log))]);
  clock.advance(10);
  heartbeat.stop();
  assertEquals(await results, ["a", "b"]);
  const joined = log.join(" ").replaceAll(" heartbeat", ";");
  assertEquals(joined.match(/[ab] [ab]/), null, joined);
  assertEquals(clock.timers, 0);
});

/** The start times of a job's three slices, each of which takes `sliceMs`. */
async function beginsOf(clock: ManualClock, sliceMs = 5): Promise<number[]> {
  const beginsMs: number[] = [];
  const slices = new SliceScheduler(clock);
  const done = slices.run(() => {
    beginsMs.push(clock.nowMs());
    clock.sleep(sliceMs);
    return beginsMs.length === 3 ? true : null;
  });
  clock.advance(100);
  assertEquals(await done, true);
  return beginsMs;
}

Deno.test("SliceScheduler pauses for as long as a slice took when the thread is busy", async () => {
  assertEquals(await beginsOf(new ManualClock()), [1, 7, 13]);
  const clock = new ManualClock();
  const busy = clock.every(1, () => clock.sleep(2));
  const [first, second, third] = await beginsOf(clock);
  busy.stop();
  assert(second - first >= 10 && third - second >= 10, `${first}, ${second}, ${third}`);
});

Deno.test("SliceScheduler continues without an event after a slow slice in a Durable Object", async () => {
  const inner = new ManualClock();
  const busy = inner.every(1, () => inner.sleep(2));
  let sliceCount = 0;
  const done = new SliceScheduler(new HibernatingClock(inner)).finish(() => {
    inner.sleep(3_000);
    return ++sliceCount === 3 || null;
  });
  inner.advance(20_000);
  busy.stop();
  assertEquals(sliceCount, 3);
  await done;
});

Deno.test("SliceScheduler runs short slices back to back, up to a time budget", async () => {
  assertEquals(await beginsOf(new ManualClock(), 1), [1, 2, 3]);
  assertEquals(await beginsOf(new ManualClock(), 2), [1, 3, 6]);
});

Deno.test("SliceScheduler runs short jobs promptly without starving long ones", async () => {
  const clock = new ManualClock();
  const log: string[] = [];
  const slices = new SliceScheduler(clock);
  const long = Array.from({ length: 50 }, (_, i) => slices.run(work(`long ${i}`, 20, log)));
  clock.advance(200);
  const before = log.length;
  const short = slices.run(work("short", 2, log));
  clock.advance(5);
  assertEquals(await short, "short");
  assertEquals(log.length - before <= 5, true);
  // Old jobs make progress under a constant stream of new ones.
  const news: Promise<string>[] = [];
  let longDone = false;
  const allLong = Promise.all(long).then(() => longDone = true);
  for (let i = 0; i < 2_000; i++) {
    news.push(slices.run(work("new", 1, log)));
    clock.advance(2);
  }
  await Promise.resolve();
  await Promise.resolve();
  assertEquals(longDone, true);
  await allLong;
  await Promise.all(news);
  assertEquals(slices.workCount, 0);
});

Deno.test("SliceScheduler rejects jobs that throw, are aborted or outlive their member", async () => {
  const clock = new ManualClock();
  const slices = new SliceScheduler(clock);
  const controller = new AbortController();
  const failing = slices.run(() => {
    throw new RangeError("no such page");
  });
  const aborted = slices.run(() => null, controller.signal);
  const endless = slices.run(() => null);
  const all = [
    assertRejects(() => failing, RangeError),
    assertRejects(() => aborted, Error, "gone"),
    assertRejects(() => endless, Error, "closing"),
  ];
  clock.advance(10);
  controller.abort(new Error("gone"));
  clock.advance(10);
  assertEquals(slices.workCount, 1);
  slices.rejectAll(new Error("closing"));
  await Promise.all(all);
  await assertRejects(() => slices.finish(() => true), Error, "closing");
  assertEquals(clock.timers, 0);
});

Deno.test("SliceScheduler.finish() continues after the process was suspended for an hour", async () => {
  const clock = new TurningClock();
  const slices = new SliceScheduler(clock);
  const log: string[] = [];
  const untimed = slices.finish(work("patient", 3, log));
  const timed = assertRejects(() => slices.run(work("hasty", 3, log)), SlicesTimeoutError);
  clock.sleep(3_600_000);
  for (let turns = 0; turns < 10; turns++) {
    clock.advance(10);
    await turn();
  }
  await timed;
  assertEquals([await untimed, log.length, clock.timers], ["patient", 3, 0]);
});

Deno.test("SliceScheduler.mayWrite recovers within a second of any amount of output", () => {
  const clock = new ManualClock();
  const slices = new SliceScheduler(clock);
  for (let i = 0; i < 100; i++) slices.noteWritten(1_000_000);
  assertEquals(slices.mayWrite, false);
  clock.sleep(500);
  assertEquals(slices.mayWrite, false);
  clock.sleep(600);
  assertEquals(slices.mayWrite, true);
});
