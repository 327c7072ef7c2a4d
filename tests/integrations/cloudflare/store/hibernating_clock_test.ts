import { assertEquals } from "@std/assert";
import { HibernatingClock } from "../../../../src/integrations/cloudflare/store/hibernating_clock.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

Deno.test("HibernatingClock fires long timers at the next event, or on time while held", () => {
  const inner = new ManualClock();
  const clock = new HibernatingClock(inner);
  const fired: string[] = [];
  clock.after(10, () => fired.push("short"));
  clock.after(2_000, () => fired.push("long"));
  clock.after(2_000, () => fired.push("stopped")).stop();
  clock.every(5_000, () => fired.push("periodic"));
  inner.advance(60_000);
  assertEquals(fired.splice(0), ["short"]);
  clock.runDue();
  assertEquals(fired.splice(0), ["long", "periodic"]);

  const hold = clock.hold();
  inner.advance(10_000);
  assertEquals(fired.splice(0), ["periodic", "periodic"]);
  hold.stop();
  hold.stop();
  inner.advance(60_000);
  assertEquals(fired, []);
});

Deno.test("HibernatingClock fires only the long timers that are due", () => {
  const inner = new ManualClock();
  const clock = new HibernatingClock(inner);
  const fired: number[] = [];
  for (const delayMs of [3_000, 2_000]) clock.after(delayMs, () => fired.push(delayMs));
  for (const expected of [[], [2_000], [2_000, 3_000]]) {
    inner.advance(1_000);
    clock.runDue();
    assertEquals(fired, expected);
  }
});

Deno.test("HibernatingClock sets a platform timer only below a second, and fires a timer once", () => {
  const inner = new ManualClock();
  const clock = new HibernatingClock(inner);
  const fired: number[] = [];
  for (const delayMs of [999, 1_000]) clock.after(delayMs, () => fired.push(delayMs));
  clock.every(10, () => {});
  assertEquals(inner.timers, 1);
  for (let round = 0; round < 2; round++) {
    inner.advance(1_000);
    clock.runDue();
  }
  assertEquals([fired, inner.timers], [[999, 1_000], 0]);
});

Deno.test("HibernatingClock stays held until the last hold stops, also for a sooner new timer", () => {
  const inner = new ManualClock();
  const clock = new HibernatingClock(inner);
  const fired: number[] = [];
  const [first, second] = [clock.hold(), clock.hold()];
  for (const delayMs of [9_000, 2_000]) clock.after(delayMs, () => fired.push(delayMs));
  first.stop();
  first.stop();
  inner.advance(2_000);
  assertEquals([fired, inner.timers], [[2_000], 1]);
  second.stop();
  assertEquals(inner.timers, 0);
});

Deno.test("HibernatingClock does not catch up on the periods that it has missed", () => {
  const inner = new ManualClock();
  const clock = new HibernatingClock(inner);
  const fired: number[] = [];
  clock.every(1_000, () => fired.push(inner.nowMs()));
  for (const stepMs of [5_500, 999, 1]) {
    inner.advance(stepMs);
    clock.runDue();
  }
  assertEquals(fired, [5_500, 6_500]);
});
