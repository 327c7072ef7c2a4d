import { assertEquals } from "@std/assert";
import { RetryScreen } from "../../../../src/backend/retry_screen.ts";
import { WriteQueue } from "../../../../src/backend/serverless/log/write_queue.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { CommandKind } from "../../../../src/proto/command.ts";
import { settle, track } from "../../../support/virtual_time.ts";

function setUp() {
  const retries = new RetryScreen(new Machine().identities, () => 0, () => 0);
  const queue = new WriteQueue(retries, { hasJournal: () => false, wallMs: () => 0 });
  const add = (byteLength: number, deadlineAtMs = Infinity) =>
    track(
      queue.add(
        { kind: CommandKind.Put, body: new Uint8Array(byteLength), identity: null },
        deadlineAtMs,
      ),
    );
  return { queue, add, send: () => queue.nextBatch(() => ({}) as never) };
}

Deno.test("a batch holds up to 128 KiB, and a larger write travels alone", async () => {
  const { queue, add, send } = setUp();
  const writes = [65_504, 65_504, 0, 200_000, 0].map((byteLength) => add(byteLength));
  for (const results of [["a", "b"], ["c"], ["d"], ["e"]]) {
    send();
    queue.settle(results as never);
  }
  await settle();
  assertEquals(writes.map(({ value }) => value), ["a", "b", "c", "d", "e"]);
  assertEquals([queue.size, queue.byteLength, send()], [0, 0, null]);
});

Deno.test("the queue refuses writes while 64 MiB are waiting", async () => {
  const { queue, add } = setUp();
  const writes = [add(64 * 2 ** 20 - 64, 1), add(0), add(0)];
  await settle();
  assertEquals(writes.map(({ state }) => state), ["pending", "pending", "rejected"]);
  assertEquals(queue.failedCount, 1);
  queue.expire(1, () => new Error("late"));
  add(0);
  assertEquals(queue.size, 2);
});

Deno.test("a queued write expires at its deadline, and a sent one with its whole batch", async () => {
  const { queue, add, send } = setUp();
  const sent = [add(1, 10), add(1, 30)];
  send();
  const writes = [...sent, add(1, 20), add(1, 40)];
  const failedAt = async (nowMs) => {
    queue.expire(nowMs, () => new Error("late"));
    await settle();
    return writes.map(({ state }) => state === "rejected");
  };
  assertEquals(await failedAt(19), [false, false, false, false]);
  assertEquals(await failedAt(20), [false, false, true, false]);
  assertEquals(await failedAt(30), [true, true, true, false]);
  assertEquals([queue.batch, queue.size, queue.byteLength, queue.failedCount], [null, 1, 33, 3]);
});

Deno.test("an abandoned batch gets the results that the machine remembers", async () => {
  const { queue, add, send } = setUp();
  const writes = [add(1), add(2)];
  send();
  writes.push(add(1));
  const machine = { storedResultOf: ({ body }) => body.length === 1 ? "stored" : null };
  queue.abandon(machine as never, new Error("unknown"));
  await settle();
  assertEquals(writes.map(({ state }) => state), ["resolved", "rejected", "pending"]);
});
