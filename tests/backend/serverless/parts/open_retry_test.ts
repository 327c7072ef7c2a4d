import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { DatabaseUnavailableError } from "../../../../src/backend/serverless/errors.ts";
import { retryWhileUnavailable } from "../../../../src/backend/serverless/log/open_retry.ts";
import { settle, track, VirtualTime } from "../../../support/virtual_time.ts";

const OUTAGE = new DatabaseUnavailableError("Test", null);

function open(
  options = {},
  adapter = {},
  attempt = (): Promise<unknown> => Promise.reject(OUTAGE),
) {
  const clock = new VirtualTime();
  const startsMs: number[] = [];
  const stops: Error[] = [];
  const database = { ...adapter, stop: (error) => stops.push(error) };
  const context = { clock, prng: { next: () => 1 }, ...options };
  const outcome = track(retryWhileUnavailable(database as never, context as never, () => {
    startsMs.push(clock.nowMs());
    return attempt();
  }));
  return { clock, startsMs, stops, outcome };
}

Deno.test("opening retries each second until the caller's, adapter's or default timeout", async () => {
  const adapter = { openTimeoutMs: 4_000 };
  const cases = [
    [{ openTimeoutMs: 2_550 }, adapter, 1_550],
    [{}, adapter, 3_550],
    [{}, {}, 59_550],
  ];
  for (const [options, database, lastMs] of cases) {
    const { clock, startsMs, outcome } = open(options, database);
    for (let step = 0; step < 1_300 && outcome.state === "pending"; step++) await clock.pass(50);
    assertEquals(startsMs.slice(0, 6), [0, 50, 150, 350, 750, 1_550]);
    assertEquals(startsMs.at(-1), lastMs);
    assertStrictEquals(outcome.value, OUTAGE);
  }
});

Deno.test("opening does not retry a permanent failure", async () => {
  const { outcome } = open({}, {}, () => Promise.reject("permanent"));
  await settle();
  assertEquals(outcome, { state: "rejected", value: "permanent" });
});

Deno.test("an abort ends the opening before, between and during attempts", async () => {
  const aborted = { state: "rejected", value: "reason" };
  const before = open({ signal: AbortSignal.abort("reason") });
  const abort = new AbortController();
  const between = open({ signal: abort.signal });
  const slow = Promise.withResolvers();
  const during = open({ signal: abort.signal }, {}, () => slow.promise);
  const done = open({ signal: abort.signal }, {}, () => Promise.resolve());
  await settle();
  abort.abort("reason");
  slow.resolve(null);
  await settle();
  assertEquals([before.outcome, between.outcome, during.outcome], [aborted, aborted, aborted]);
  assertEquals([before.startsMs, between.clock.timers], [[], 0]);
  assertEquals([between.stops.length, during.stops.length], [1, 1]);
  assert(done.stops.length === 0, "An open store outlives the signal");
});
