/** When a queue or a schedule is due, which decides whether a hibernating object wakes for it. */
import { assertEquals, assertRejects } from "@std/assert";
import { lock, Queue } from "../../../../src/entries/client.ts";
import { JobKeys } from "../../../../src/extras/jobs/layout/keys.ts";
import { Budget } from "../../../../src/integrations/cloudflare/alarm/budget.ts";
import { QueueTask } from "../../../../src/integrations/cloudflare/alarm/queue_task.ts";
import { ScheduleTask } from "../../../../src/integrations/cloudflare/alarm/schedule_task.ts";
import { withClient } from "../../../client/recipes/fixture.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const CLAIM = `${new JobKeys("q").claims}1.1`;

function followed({ client, member }) {
  const task = new QueueTask("q", {}, () => {});
  const announced = [];
  const before = member.machine.watches.watcherCount;
  const watcherCount = task.follow(
    { clock: client.clock, machine: member.machine },
    () => announced.push(task.dueMs),
  );
  assertEquals(watcherCount, member.machine.watches.watcherCount - before);
  return { task, announced };
}

Deno.test("QueueTask is due with its soonest job, before the producer has its response", () =>
  withClient(async (fixture) => {
    await fixture.pass(100);
    const { announced } = followed(fixture);
    const queue = new Queue(fixture.client, "q");
    for (const [delayMs, dueMs] of [[5_000, 5_100], [9_000, 5_100], [2_000, 2_100], [0, 100]]) {
      await queue.enqueue("job", delayMs === 0 ? {} : { delayMs });
      assertEquals(announced.at(-1), dueMs);
    }
  }));

Deno.test("QueueTask finds a job behind more history than one read of its watch scans", () =>
  withClient(async ({ client, member: { machine } }) => {
    // A paged store has such a bound, of 2 MiB.
    const { parts } = machine.store;
    Object.assign(parts, { bounds: { ...parts.bounds, watchStepBytes: 1_000 } });
    const clock = new ManualClock();
    const task = new QueueTask("q", {}, () => {});
    task.follow({ clock, machine }, () => {});
    // The task takes no event until its clock advances, so the first write fills its stream.
    const [queue, large] = [new Queue(client, "q"), "x".repeat(2_000)];
    await client.put(CLAIM, large);
    await queue.enqueue("later", { delayMs: 9_000 });
    for (let i = 0; i < 50; i++) await client.put("other", large);
    await queue.enqueue("sooner", { delayMs: 2_000 });
    clock.advance(0);
    assertEquals([task.dueMs, clock.timers], [2_000, 0]);
  }));

Deno.test("QueueTask is due when a claim ends, but not when it begins or a job is removed", () =>
  withClient(async (fixture) => {
    const { client } = fixture;
    const queue = new Queue(client, "q");
    await queue.enqueue("job");
    const { task } = followed(fixture);
    await client.delete({ prefix: "q/" });
    assertEquals([task.dueMs, task.awaitsExpiry], [Infinity, false]);
    await client.put(CLAIM, "");
    assertEquals([task.dueMs, task.awaitsExpiry], [Infinity, true]);
    await client.delete(CLAIM);
    assertEquals(task.dueMs, client.clock.wallMs());
  }));

Deno.test("QueueTask.refresh() reads the due time and the claims, and is due if it cannot", () =>
  withClient(async ({ connect, pass }) => {
    await pass(100);
    const client = connect();
    const task = new QueueTask("q", {}, () => {});
    const refreshed = () => task.refresh(client).then(() => [task.dueMs, task.awaitsExpiry]);
    await client.put(CLAIM, "");
    assertEquals(await refreshed(), [Infinity, true]);
    await client.delete(CLAIM);
    await new Queue(client, "q").enqueue("job");
    assertEquals(await refreshed(), [100, false]);
    await client.delete({ prefix: "q/" });
    await new Queue(client, "q").enqueue("job", { delayMs: 5_000 });
    assertEquals(await refreshed(), [5_100, false]);
    await client.close();
    await assertRejects(refreshed);
    assertEquals(task.dueMs, 100);
  }));

Deno.test("QueueTask.run() runs the jobs that are due, and then is due with the next", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "q");
    for (const delayMs of [0, 0, 5_000]) await queue.enqueue("job", { delayMs });
    let runCount = 0;
    const task = new QueueTask("q", {}, () => void runCount++);
    const isDone = await task.run(client, new Budget(() => {}));
    assertEquals([isDone, runCount, task.dueMs], [true, 2, 5_000]);
  }));

Deno.test("ScheduleTask starts at once, and catches up on missed runs", () =>
  withClient(async ({ client, suspend }) => {
    const times = [];
    const run = ({ time }) => void times.push(time.getTime() / 1_000);
    const task = new ScheduleTask("s", { everySeconds: 1 }, run);
    await task.refresh(client);
    assertEquals(task.dueMs, 0);
    assertEquals(
      [await task.run(client, new Budget(() => {})), times, task.dueMs],
      [true, [], 1_000],
    );
    suspend(30_000);
    assertEquals([await task.run(client, new Budget(() => {})), task.dueMs], [true, 31_000]);
    assertEquals(times, Array.from({ length: 30 }, (_, at) => at + 1));
  }));

Deno.test("ScheduleTask does not run while another process holds the lock", () =>
  withClient(async ({ client, suspend }) => {
    let runCount = 0;
    const task = new ScheduleTask("s", { everySeconds: 1 }, () => void runCount++);
    await task.run(client, new Budget(() => {}));
    await lock(client, "s", async () => {
      assertEquals(await task.run(client, new Budget(() => {})), true);
      suspend(1_000);
      assertEquals([await task.run(client, new Budget(() => {})), runCount], [false, 0]);
    });
    assertEquals([await task.run(client, new Budget(() => {})), runCount], [true, 1]);
  }));
