/** A handler that runs from the alarm has a time limit. */
import { assertEquals, assertRejects } from "@std/assert";
import { Queue } from "../../../../src/entries/client.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { Budget, unlessHung } from "../../../../src/integrations/cloudflare/alarm/budget.ts";
import { QueueTask } from "../../../../src/integrations/cloudflare/alarm/queue_task.ts";
import { ScheduleTask } from "../../../../src/integrations/cloudflare/alarm/schedule_task.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { until, withClient } from "../../../client/recipes/fixture.ts";

const LIMIT_MS = 9 * 60_000;
/** The session outlasts the handler without a renewal. */
const SESSION = { ttlSeconds: 7_200 };

/** Runs a task whose handler waits for its signal, and checks when that aborts. */
async function assertAbortsAfter(limitMs: number, { client, sleep, pass }, makeTask) {
  let signal;
  const handler = (run) => signal === undefined ? aborted(signal = run.signal) : undefined;
  const running = makeTask(handler).run(client, new Budget(() => {}));
  // After a failed assertion, it rejects when the client closes.
  Promise.allSettled([running]);
  await until(() => signal !== undefined);
  sleep(limitMs - 200);
  await pass(100);
  assertEquals(signal.aborted, false);
  await pass(100);
  assertEquals(signal.aborted, true);
  await running;
}

for (const [timeoutMs, limitMs] of [[undefined, LIMIT_MS], [3_600_000, LIMIT_MS], [5_000, 5_000]]) {
  Deno.test(`QueueTask fails an attempt after ${limitMs} ms if timeoutMs is ${timeoutMs}`, () =>
    withClient(async (fixture) => {
      const queue = new Queue(fixture.client, "q");
      await queue.enqueue("slow");
      const options = { ...SESSION, timeoutMs, attempts: 1, onError() {} };
      const makeTask = (handler) => new QueueTask("q", options, handler);
      await assertAbortsAfter(limitMs, fixture, makeTask);
      assertEquals((await queue.counts()).dead, 1);
    }));
}

Deno.test("ScheduleTask aborts a run after 9 minutes", () =>
  withClient(async (fixture) => {
    const options = { ...SESSION, everySeconds: 3_600 };
    const makeTask = (handler) => new ScheduleTask("s", options, handler);
    // The first alarm only starts the schedule.
    await makeTask(() => {}).run(fixture.client, new Budget(() => {}));
    fixture.sleep(3_600_000);
    await assertAbortsAfter(LIMIT_MS, fixture, makeTask);
  }));

Deno.test("unlessHung() fails a handler that ignores its signal for 15 minutes", async () => {
  const clock = new ManualClock();
  const running = unlessHung(clock, () => new Promise(() => {}));
  clock.advance(15 * 60_000);
  await assertRejects(() => running, Error, "did not return");
});
