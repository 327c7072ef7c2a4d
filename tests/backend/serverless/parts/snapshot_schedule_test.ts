import { assertEquals } from "@std/assert";
import { SnapshotSchedule } from "../../../../src/backend/serverless/log/snapshot_schedule.ts";
import { settle, VirtualTime } from "../../../support/virtual_time.ts";

/** A schedule with an interval of 100. Each attempt records the log's weight, and fails. */
function setUp(earlySnapshotMs?: number) {
  const clock = new VirtualTime();
  const attempts: number[] = [];
  const save = () => {
    attempts.push(state.weight);
    return Promise.reject(new Error("no snapshot"));
  };
  const state = { index: 1, weight: 0 };
  const context = {
    engine: { save },
    leases: { locks: { renewals: () => new Map() } },
    state,
    clock,
    snapshotBytes: 100,
    earlySnapshotMs,
    onEvent() {},
  };
  const schedule = new SnapshotSchedule(context as never);
  const growTo = (weight: number) => {
    const before = state.weight;
    state.weight = weight;
    schedule.onApplied(before, true);
  };
  return { clock, attempts, state, schedule, growTo };
}

Deno.test("the entry that passes a multiple of the interval starts a snapshot, one at a time", async () => {
  const { attempts, growTo, clock } = setUp();
  for (const weight of [99, 100, 199]) growTo(weight);
  await settle();
  for (const weight of [200, 300, 400]) growTo(weight);
  await settle();
  assertEquals([attempts, clock.timers], [[100, 200, 400], 0]);
});

Deno.test("a starting instance writes a snapshot that is three intervals overdue", async () => {
  for (const [weight, expected] of [[349, []], [350, [350]]] as const) {
    const { attempts, state, schedule } = setUp();
    state.weight = weight;
    await schedule.onStarted(50);
    assertEquals(attempts, [...expected]);
  }
});

Deno.test("an early snapshot needs a quarter of an interval since the last one", async () => {
  const { attempts, growTo, clock, schedule } = setUp(10);
  for (const weight of [24, 25, 49, 50]) {
    growTo(weight);
    await clock.pass(10);
  }
  for (const weight of [75, 76, 100]) growTo(weight);
  await clock.pass(10);
  growTo(125);
  schedule.stop();
  growTo(150);
  await clock.pass(10);
  assertEquals(attempts, [25, 50, 100]);
});

Deno.test("saveNow() returns the failure, and saves nothing after a stop", async () => {
  const { attempts, schedule } = setUp();
  assertEquals(String((await schedule.saveNow())?.error), "Error: no snapshot");
  schedule.stop();
  assertEquals(((await schedule.saveNow())?.error as Error).message.includes("closed"), true);
  assertEquals(attempts.length, 1);
});

Deno.test("after a start, the quarter of an interval counts from the loaded snapshot", async () => {
  for (const [weight, expected] of [[74, []], [75, [75]]] as const) {
    const { attempts, state, schedule, clock } = setUp(10);
    state.weight = weight;
    await schedule.onStarted(50);
    await clock.pass(10);
    assertEquals(attempts, [...expected]);
  }
});
