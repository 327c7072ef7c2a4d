import { assertEquals } from "@std/assert";
import { pause } from "../../src/platform/wait.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { countListeners } from "./listeners.ts";

Deno.test("pause() ends on time or with its signal, and leaves no timer or listener", async () => {
  const clock = new ManualClock();
  const ending = new AbortController();
  const count = countListeners(ending.signal);
  await pause(clock, 0, ending.signal);
  const inTime = pause(clock, 100, ending.signal);
  assertEquals([count(), clock.timers], [1, 1]);
  clock.advance(100);
  await inTime;
  assertEquals([count(), clock.timers], [0, 0]);
  const cutShort = pause(clock, 100, ending.signal);
  ending.abort();
  await cutShort;
  assertEquals([count(), clock.timers], [0, 0]);
  await pause(clock, 100, ending.signal);
  assertEquals(clock.timers, 0);
});
