import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { LeaseClock } from "../../../src/backend/member/leases/lease_clock.ts";
import { LogHistory } from "./log_history.ts";
import { sized } from "../../support/size.ts";

const INITIAL = { term: 0, readingMs: 0 };
const SILENCE_MS = 1_000;
const noStamp = () => 0;

Deno.test("LeaseClock extrapolates the newest reading", () => {
  const clock = new LeaseClock(INITIAL, 1_000, SILENCE_MS);
  assertEquals(clock.read(1_500), 500);
  clock.appended(1, null, 2_000);
  clock.onReading(1, 9_000, 2_000);
  assertEquals(clock.read(2_250), 9_250);
  // An older message arrives late.
  clock.onReading(1, 8_990, 2_300);
  assertEquals(clock.read(2_300), 9_300);
  clock.onReading(1, 9_310, 2_320);
  assertEquals(clock.read(2_320), 9_310);
});

Deno.test("LeaseClock ignores duplicate readings, and those older than its stored stamp", () => {
  const clock = new LeaseClock({ term: 3, readingMs: 5_000 }, 0, SILENCE_MS);
  clock.appended(3, null, 0);
  clock.onReading(3, 4_000, 100);
  assertEquals(clock.read(100), 5_100);
  // The message arrives twice.
  for (const nowMs of [200, 400]) clock.onReading(3, 5_300, nowMs);
  assertEquals(clock.read(400), 5_500);
});

Deno.test("LeaseClock of a new leader continues from its last reading", () => {
  const clock = new LeaseClock(INITIAL, 0, SILENCE_MS);
  clock.appended(1, null, 0);
  clock.onReading(1, 5_000, 100);
  assertEquals(clock.lead(2, 600, noStamp), 5_500);
  // Nothing that it receives changes a leader's clock within its term.
  clock.onReading(2, 9_000, 700);
  assertEquals(clock.lead(2, 700, noStamp), 5_600);
});

Deno.test("LeaseClock pauses while there is no leader", () => {
  const clock = new LeaseClock(INITIAL, 0, SILENCE_MS);
  clock.appended(1, null, 0);
  clock.onReading(1, 5_000, 100);
  assertEquals(clock.lead(2, 1_600, noStamp), 5_000);
  for (let nowMs = 1_700; nowMs <= 9_600; nowMs += 100) clock.lead(2, nowMs, noStamp);
  assertEquals(clock.lead(2, 9_600, noStamp), 13_000);
  // A leader that was paused but kept its term counts the pause.
  assertEquals(clock.lead(2, 19_600, noStamp), 23_000);
  // It is deposed and re-elected: first at once, then after exactly one election timeout.
  assertEquals(clock.lead(3, 19_700, noStamp), 23_100);
  assertEquals(clock.lead(4, 19_700 + SILENCE_MS, noStamp), 23_100);
  // The clock never starts before the last stamp in the log.
  assertEquals(clock.lead(5, 39_700, () => 23_150), 23_150);
});

Deno.test("LeaseClock adopts a leader's slower clock once its log is a prefix of that leader's", () => {
  const clock = new LeaseClock(INITIAL, 0, SILENCE_MS);
  clock.appended(1, null, 0);
  clock.onReading(1, 5_000, 0);
  clock.onReading(2, 3_000, 100);
  assertEquals(clock.read(100), 5_100);
  clock.appended(2, null, 200);
  clock.onReading(2, 3_100, 200);
  assertEquals(clock.read(200), 3_100);
});

Deno.test("LeaseClock adopts a stamp that its previous leader may not have had", () => {
  const clock = new LeaseClock(INITIAL, 0, SILENCE_MS);
  clock.appended(5, null, 0);
  clock.onReading(5, 5_000, 0);
  // A later leader sends an entry of an earlier term, stamped by a much slower clock.
  clock.appended(7, { term: 3, readingMs: 40 }, 1_000);
  assertEquals(clock.read(1_000), 40);
  clock.onReading(7, 60, 1_000);
  assertEquals(clock.read(1_500), 560);
});

Deno.test("LeaseClock is not set back by old entries once the leader has sent a reading", () => {
  const clock = new LeaseClock(INITIAL, 0, SILENCE_MS);
  clock.appended(7, { term: 3, readingMs: 40 }, 0);
  clock.onReading(7, 9_000, 0);
  clock.appended(7, { term: 3, readingMs: 50 }, 100);
  assertEquals(clock.read(100), 9_100);
  clock.appended(7, { term: 7, readingMs: 9_050 }, 200);
  assertEquals(clock.read(200), 9_050);
});

Deno.test("LeaseClock adopts a snapshot's stamp unless a newer reading has arrived", () => {
  const stamp = { term: 4, readingMs: 7_000 };
  const alone = new LeaseClock(INITIAL, 0, SILENCE_MS);
  alone.replaced(5);
  alone.installed(stamp, 100);
  assertEquals(alone.read(150), 7_050);

  const recorded = new LeaseClock(INITIAL, 0, SILENCE_MS);
  recorded.replaced(5);
  recorded.onReading(5, 8_000, 50);
  recorded.installed(stamp, 100);
  assertEquals(recorded.read(100), 8_050);
});

Deno.test("LeaseClock keeps a reading received during a snapshot transfer", () => {
  const recorded = () => {
    const clock = new LeaseClock(INITIAL, 0, SILENCE_MS);
    clock.onReading(5, 9_000, 1_000);
    assertEquals(clock.read(1_000), 1_000);
    return clock;
  };
  const successor = recorded();
  successor.replaced(5);
  successor.installed({ term: 4, readingMs: 7_000 }, 1_500);
  assertEquals(successor.read(1_500), 9_500);

  const stamped = recorded();
  stamped.replaced(5);
  stamped.installed({ term: 5, readingMs: 9_900 }, 1_500);
  assertEquals(stamped.read(1_500), 9_900);

  const other = recorded();
  other.replaced(6);
  other.installed({ term: 4, readingMs: 7_000 }, 1_500);
  assertEquals(other.read(1_500), 7_000);
});

Deno.test("LeaseClock ignores a leader that lacks a local entry stamped by a slower clock", () => {
  const history = new LogHistory(3);
  history.elect(0, 1);
  history.stamp(0);
  for (const follower of [1, 2]) history.send(0, follower, 9);
  for (const _follower of [1, 2]) history.deliver(-1);
  history.nowMs += 500;
  // The second member restarts, leads with half a second lost, and replicates none of its stamps.
  history.restart(1);
  history.elect(1, 2);
  history.stamp(1);
  history.elect(0, 2);
  history.heartbeat(0, 1);
  history.deliver(-1);
  history.elect(1, 2);
  assertEquals(history.leadersAheadMs(), 0);
});

Deno.test("LeaseClock of a leader is never ahead of a clock that stamped an entry of its log", async () => {
  const step = fc.record({
    operation: fc.constantFrom(
      "elect",
      "elect",
      "stamp",
      "replicate",
      "replicate",
      "heartbeat",
      "send",
      "deliver",
      "drop",
      "restart",
      "wait",
    ),
    index: fc.nat(2),
    other: fc.nat(2),
    amount: fc.integer({ min: 1, max: 5 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 160 }), (steps) => {
      const history = new LogHistory(3);
      for (const { operation, index, other, amount } of steps) {
        if (operation === "wait") history.nowMs += amount * 100;
        else if (operation === "elect") history.elect(index, other);
        else if (operation === "stamp") history.stamp(index);
        else if (operation === "restart") history.restart(index);
        else if (operation === "deliver") {
          history.deliver(amount, { isDoubled: amount === 5, hasReading: amount > 2 });
        } else if (operation === "drop") history.drop(amount);
        else if (operation === "heartbeat") history.heartbeat(index, other);
        else history.send(index, other, amount);
        const isQuick = operation === "replicate" || operation === "heartbeat";
        if (isQuick) history.deliver(-1);
        history.nowMs += 1;
        const aheadMs = history.leadersAheadMs();
        assert(aheadMs <= 0, `a leader's clock is ${aheadMs} ms ahead`);
      }
    }),
    { numRuns: sized(100, 1_000) },
  );
});
