import { assertAlmostEquals } from "@std/assert";
import { ServerClock } from "../../../src/extras/bucket/clock_offset.ts";
import { readClocks } from "../../../src/base/clock_reading.ts";

Deno.test("ServerClock follows a slightly faster gateway, but not a clock that was corrected", () => {
  const clock = { nowMs: () => 0, wallMs: () => 1_000_000 };
  for (const [aheadMs, expectedMs] of [[3_000, 3_000], [20_000, 0]]) {
    const server = new ServerClock(clock);
    server.observe(clock.wallMs() + aheadMs, readClocks(clock));
    server.observe(clock.wallMs(), readClocks(clock));
    assertAlmostEquals(server.offsetMs, expectedMs, 1_000);
  }
});

Deno.test("ServerClock returns to the right time after any number of wrong dates", () => {
  const clock = { nowMs: () => 0, wallMs: () => 1_000_000 };
  const server = new ServerClock(clock);
  for (const wrongMs of [-20_000, 20_000, 20_000, -90_000, 90_000, 90_000]) {
    server.observe(clock.wallMs() + wrongMs, readClocks(clock));
    server.observe(clock.wallMs(), readClocks(clock));
    assertAlmostEquals(server.offsetMs, 0, 1_000);
  }
});
