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
    let wakes = 0;
    other.slots.wake = () => wakes++;
    assertEquals([one.start(), other.start(), holding([second]).start()], [[first], [], [second]]);
    await one.finish(first);
    assertEquals([wakes, other.start()], [1, [second]]);
  }
});

Deno.test("a job that waits for another queue leaves its worker's slots to new jobs", async () => {
  for (const waiting of ["isolate", "rerun"]) {
    const client = { shutdown: {} };
    const [video, mail] = [holding(["isolate"], client), holding([waiting], client)];
    assertEquals([video.start(), mail.start(), mail.slots.free], [["isolate"], [], 4]);
    const fresh = ["a", "b", "c", "d"];
    mail.slots.add(fresh.map((id) => ({ id, record: RECORDS.fresh })));
    assertEquals(mail.start(), fresh);
    await video.finish("isolate");
    assertEquals([mail.start(), mail.slots.free], [fresh, 0]);
    for (const id of fresh) await mail.finish(id);
    assertEquals(mail.start(), [waiting]);
  }
});
