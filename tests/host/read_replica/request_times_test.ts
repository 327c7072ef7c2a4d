import { assertEquals } from "@std/assert";
import { RequestTimes } from "../../../src/host/read_replica/request_times.ts";

Deno.test("RequestTimes dates a confirmation from its own request, not from a later one", () => {
  let nowMs = 0;
  const times = new RequestTimes({ nowMs: () => nowMs, wallMs: () => nowMs });
  times.add(1);
  nowMs = 20_000;
  times.add(2);
  assertEquals(times.takeThrough(1), [0, 0]);
  assertEquals(times.takeThrough(1), null);
  assertEquals(times.takeThrough(2), [20_000, 20_000]);
});
