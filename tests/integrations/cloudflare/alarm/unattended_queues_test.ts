import { assertEquals } from "@std/assert";
import { PriorityQueue, Queue } from "../../../../src/entries/client.ts";
import { JobKeys } from "../../../../src/extras/jobs/layout/keys.ts";
import { UnattendedQueues } from "../../../../src/integrations/cloudflare/alarm/unattended_queues.ts";
import { withClient } from "../../../client/recipes/fixture.ts";

const WAIT_MS = 5 * 60_000;
const DAY_MS = 86_400_000;

/**
 * An object with a handler for the queue `handled`. `check` wakes it after a time, as its alarm
 * does.
 */
function setUp({ client, member, suspend }) {
  let stored = "null";
  const note = { read: () => JSON.parse(stored), write: (it) => stored = JSON.stringify(it) };
  const warned = [];
  const task = new UnattendedQueues({
    note,
    hasHandler: (queue) => queue === "handled",
    onWarning: ({ message }) => warned.push(/"(.*)"/.exec(message)[1]),
  });
  task.follow({ clock: client.clock, machine: member.machine }, () => {});
  const check = async (afterMs: number) => {
    suspend(afterMs);
    await task.refresh();
    if (task.dueMs <= client.clock.wallMs()) await task.run(client);
    return warned.splice(0);
  };
  return { task, check };
}

Deno.test("UnattendedQueues warns of jobs that have been due for 5 minutes", () =>
  withClient(async (fixture) => {
    const { client } = fixture;
    const { task, check } = setUp(fixture);
    await new Queue(client, "plain").enqueue("job");
    await new PriorityQueue(client, "ranked").enqueue("job", 1);
    await new Queue(client, "delayed").enqueue("job", { delayMs: 60_000 });
    assertEquals(await check(WAIT_MS - 1), []);
    assertEquals(await check(1), ["plain", "ranked"]);
    assertEquals(await check(60_000), ["delayed"]);
    assertEquals(task.dueMs, Infinity);
  }));

Deno.test("UnattendedQueues checks a queue once a day", () =>
  withClient(async (fixture) => {
    const { check } = setUp(fixture);
    const queue = new Queue(fixture.client, "q");
    for (const [afterMs, expected] of [[WAIT_MS, ["q"]], [DAY_MS, []], [WAIT_MS, ["q"]]]) {
      await queue.enqueue("job");
      assertEquals(await check(afterMs), expected);
    }
  }));

Deno.test("UnattendedQueues sets no alarm for a queue with a handler, or for other keys", () =>
  withClient(async (fixture) => {
    const { task } = setUp(fixture);
    await new Queue(fixture.client, "handled").enqueue("job");
    await fixture.client.put("orders/1732272000123000001", "");
    assertEquals(task.dueMs, Infinity);
  }));

Deno.test("UnattendedQueues is silent if the job was taken, or a worker is busy with the queue", () =>
  withClient(async (fixture) => {
    const { client } = fixture;
    const { check } = setUp(fixture);
    for (const name of ["taken", "busy"]) await new Queue(client, name).enqueue("job");
    await new Queue(client, "taken").dequeue();
    await client.put(`${new JobKeys("busy").claims}1.1`, "");
    assertEquals(await check(WAIT_MS), []);
  }));
