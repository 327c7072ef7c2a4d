/** Which jobs a worker may start after crashes. */
import { assertEquals } from "@std/assert";
import { afterCrash, recoveryOf } from "../../../../src/client/recipes/jobs/worker/crashes.ts";
import { JobSlots } from "../../../../src/client/recipes/jobs/worker/slots.ts";
import { turn } from "../fixture.ts";

const ATTEMPTS = 5;
const RECORDS = {
  fresh: { attempts: 1 },
  rerun: { attempts: 2, crashedAttempt: 1, sharedCrashes: 1 },
  isolate: { attempts: 3, crashedAttempt: 2, sharedCrashes: 2 },
};

/** Slots that hold jobs with these records. `start` returns the jobs that are running after it. */
function holding(ids, client = { shutdown: {} }) {
  const slots = new JobSlots(client, 4, ATTEMPTS);
  slots.add(ids.map((id) => ({ id, record: RECORDS[id] })));
  const running = new Map();
  return {
    slots,
    start(hasOutcomes = false) {
      slots.start(({ id }) => new Promise((resolve) => running.set(id, resolve)), hasOutcomes);
      return [...running.keys()];
    },
    async finish(id) {
      running.get(id)();
      running.delete(id);
      await turn();
    },
  };
}

Deno.test("a job runs alone from its second crash on, and dies only of a crash in isolation", () => {
  const cases = [
    [{ attempts: 0 }, null],
    [{ attempts: 2, releasedAfter: 2 }, null],
    [{ attempts: 2, releasedAfter: 1 }, "rerun"],
    [{ attempts: 3, isolatedAttempt: 2 }, "rerun"],
    [{ attempts: 2, sharedCrashes: 1 }, "isolate"],
    [{ attempts: 4 }, "isolate"],
    [{ attempts: 5 }, "isolate"],
    [{ attempts: 1, isolatedAttempt: 1 }, "isolate"],
    [{ attempts: 4, isolatedAttempt: 4, startedAttempt: 4 }, "isolate"],
    [{ attempts: 5, isolatedAttempt: 5 }, "isolate"],
    [{ attempts: 5, isolatedAttempt: 5, startedAttempt: 5 }, "exhausted"],
    [{ attempts: 5, isolatedAttempt: 5, error: "failed" }, "exhausted"],
  ];
  for (const [interrupted, recovery] of cases) {
    const ready = afterCrash(interrupted, ATTEMPTS);
    const claimed = { ...ready, attempts: ready.attempts + 1 };
    assertEquals(recoveryOf(claimed, ATTEMPTS), recovery, JSON.stringify(interrupted));
  }
});

Deno.test("an isolated job waits until the others are recorded, and nothing joins it", async () => {
  const { slots, start, finish } = holding(["isolate", "rerun", "fresh"]);
  assertEquals([start(), slots.free], [["rerun", "fresh"], 0]);
  await finish("rerun");
  assertEquals(start(), ["fresh"]);
  await finish("fresh");
  assertEquals([start(true), start(), slots.free], [[], ["isolate"], 0]);
  await finish("isolate");
  assertEquals(slots.free, 4);
});

Deno.test("an isolated job runs beside no crashed job of the client's other queues", async () => {
  for (
    const [first, second] of [["rerun", "isolate"], ["isolate", "rerun"], ["isolate", "isolate"]]
  ) {
    const client = { shutdown: {} };
    const [one, other] = [holding([first], client), holding([second], client)];
    assertEquals([one.start(), holding([second]).slots.takeBlocked()], [[first], []]);
    const [{ claim }] = other.slots.takeBlocked();
    assertEquals([claim.id, other.start(), other.slots.free], [second, [], 4]);
    await one.finish(first);
    other.slots.add([claim]);
    assertEquals([other.slots.takeBlocked(), other.start()], [[], [second]]);
  }
});

Deno.test("the delay of blocked jobs grows up to a limit", () => {
  const client = { shutdown: {} };
  holding(["isolate"], client).start();
  const blocked = holding(Array(400).fill("rerun"), client).slots.takeBlocked();
  assertEquals([0, 9, 399].map((at) => blocked[at].delayMs), [100, 1_000, 30_000]);
});
