/** What a crash means for a job's next attempt. */
import { assertEquals } from "@std/assert";
import { afterCrash, recoveryOf } from "../../../src/extras/jobs/worker/crashes.ts";

const ATTEMPTS = 5;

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
    [{ attempts: 5, crashedAttempt: 4, startedAttempt: 5 }, "isolate"],
    [{ attempts: 5, isolatedAttempt: 5, error: "failed" }, "exhausted"],
  ];
  for (const [interrupted, recovery] of cases) {
    const ready = afterCrash(interrupted, ATTEMPTS);
    const claimed = { ...ready, attempts: ready.attempts + 1 };
    assertEquals(recoveryOf(claimed, ATTEMPTS), recovery, JSON.stringify(interrupted));
  }
});
