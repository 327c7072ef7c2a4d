/** Workers on a store that has reached its quota. */
import { assertEquals, assertRejects } from "@std/assert";
import {
  alarms,
  disarm,
  KvorumError,
  namespaced,
  Queue,
  work,
} from "../../../src/entries/client.ts";
import { clearAlarmCommand } from "../../../src/core/state_machine/own_commands.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import { InProcessMember } from "../../../src/host/embedded/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { deadLetters, take, texts, withEachClaimer } from "./job_fixture.ts";

const assertFull = (client) => assertRejects(() => client.put("k", ""), KvorumError, "space");

Deno.test("workers drain a backlog that has filled a member, and run each job once", async () => {
  const maintenance = { quotaBytes: 100_000, compactsNearQuota: false };
  await using member = await InProcessMember.open({ storage: memoryLogStore(), maintenance });
  await using root = member.connect();
  const client = namespaced(root, "app/");
  const queue = new Queue(client, "q");
  let count = 0;
  await assertRejects(
    async () => {
      for (; count < 1_000; count++) await queue.enqueue(`${count}`.padEnd(4_000));
    },
    KvorumError,
    "space",
  );
  const stop = new AbortController();
  const runs = [];
  await Promise.all(
    [0, 1, 2].map(() =>
      work(client, "q", { signal: stop.signal }, async ({ item, key, token }) => {
        assertEquals((await client.get(key))?.createRevision, token);
        if (runs.push(Number(item.text())) === count) stop.abort();
      })
    ),
  );
  assertEquals(runs.sort((a, b) => a - b), Array.from({ length: count }, (_, i) => i));
  assertEquals((await alarms(root)).length, 1);
  await assertFull(client);
});

Deno.test("a full store runs every kind of job, and records failures", () =>
  withEachClaimer(async ({ client, member, pass }) => {
    const queue = new Queue(client, "q");
    await queue.enqueue("bad");
    await queue.enqueue("large".padEnd(1_000_000));
    await queue.enqueue("deduplicated", { jobId: "d" });
    await queue.enqueue("delayed", { delayMs: 9_000 });
    member.state.quotaBytes = member.machine.store.bytesInUse;
    await assertFull(client);
    const attempts = [];
    const options = { attempts: 3, onError: (_error, { attempt }) => void attempts.push(attempt) };
    const done = take(client, 3, options, ({ item }) => {
      if (item.text() === "bad") throw new Error("fails");
    });
    await pass(10_000);
    assertEquals(texts(await done).map((text) => text.trim()), [
      "large",
      "deduplicated",
      "delayed",
    ]);
    assertEquals([attempts, texts(await deadLetters(client))], [[1, 2, 3], ["bad"]]);
    await assertFull(client);
  }));

Deno.test("a worker runs no job while the store has no headroom, and then resumes", () =>
  withEachClaimer(async ({ client, member, pass }) => {
    await new Queue(client, "q").enqueue("job");
    for (const key of ["a", "b", "c"]) await client.put(key, "".padEnd(1_000_000));
    member.state.quotaBytes = 1;
    let runs = 0;
    const done = take(client, 1, {}, () => void runs++);
    await pass(5_000);
    assertEquals(runs, 0);
    member.state.quotaBytes = Infinity;
    await disarm(client);
    await pass(2_500);
    assertEquals((await done)[0].attempt, 1);
  }));

Deno.test("a claim in flight does not undo a disarm", () =>
  withEachClaimer(async ({ client, member }) => {
    await new Queue(client, "q").enqueue("job");
    member.state.quotaBytes = 1;
    await assertFull(client);
    const { propose } = member;
    member.propose = (kind, ...rest) => {
      if (kind === CommandKind.Alarm) {
        member.propose = propose;
        member.state.quotaBytes = Infinity;
        member.propose(kind, clearAlarmCommand(member.memberId, AlarmType.NOSPACE).body);
      }
      return propose.call(member, kind, ...rest);
    };
    await take(client, 1);
    assertEquals(await alarms(client), []);
  }));
