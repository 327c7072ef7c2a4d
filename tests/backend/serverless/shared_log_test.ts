/** Single faults and costs of a shared log, in virtual time. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { LEVEL } from "../../../src/base/level.ts";
import { connect } from "../../../src/client/mod.ts";
import { raiseLevelCommand } from "../../../src/core/state_machine/own_commands.ts";
import { type Append, EMPTY_TIP } from "../../../src/backend/serverless/database.ts";
import { encodeCommands, encodeEntry } from "../../../src/backend/serverless/entry.ts";
import {
  DatabaseUnavailableError,
  StoreDataError,
} from "../../../src/backend/serverless/errors.ts";
import { checkDatabase } from "./database_suite.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";
import { MemoryDatabase } from "./memory_database.ts";

const YEAR_MS = 365 * 86_400_000;
/** A snapshot every ten small entries. */
const snapshotBytes = 25_600;

function simulated(name: string, scenario: (it: Deployment) => Promise<void>, hasClock = false) {
  Deno.test(`SharedLog ${name}`, () => new Deployment(1, hasClock).run(scenario));
}

async function write(instance: Instance, count: number, value: string | Uint8Array = "v") {
  for (let i = 0; i < count; i++) await instance.put("filler", value);
}

/** Watches a key, and collects its values. */
async function watch({ stack, log: { clock, prng } }: Instance, key: string): Promise<string[]> {
  const values: string[] = [];
  const watch = connect(() => stack.sockets.connect(), { clock, prng }).watch(key);
  await watch.opened();
  (async () => {
    for await (const { events } of watch) values.push(events[0].kv.text());
  })();
  return values;
}

Deno.test("MemoryDatabase keeps the contract", async (t) => {
  const stores = new Map<string, MemoryDatabase>();
  await checkDatabase(t, (name) => {
    if (!stores.has(name)) stores.set(name, new MemoryDatabase(Date.now));
    return stores.get(name)!;
  });
});

simulated(
  "makes one small commit per put, one read per get, and no call when idle",
  async (it) => {
    const sizes: number[] = [];
    const a = await it.start({
      fate(method, append) {
        if (method === "append") sizes.push((append as Append).bytes.length);
        return NEAR;
      },
    });
    await a.putFor("leased", 3_600);
    await it.sleep(500);
    a.calls.length = 0;
    await a.put("key", "x".repeat(100));
    await it.sleep(100);
    await Promise.all([a.get("key"), a.get("key"), a.get("key")]);
    assertEquals(a.calls.splice(0), ["append", "read"]);
    assert(sizes.at(-1)! < 256, `${sizes}`);
    await it.sleep(60_000);
    assertEquals(a.calls, []);
  },
);

simulated("does not share a read that started before the call", async (it) => {
  const a = await it.start();
  const slow = await it.start({ fate: () => ({ requestMs: 1, responseMs: 500 }) });
  const earlier = slow.get("k");
  await it.sleep(5);
  await a.put("k", "new");
  assertEquals([await slow.get("k"), await earlier], ["new", null]);
});

for (const fault of [{ lost: "response" }, { lost: "request" }, { resendMs: 50 }] as const) {
  simulated(`applies a write once after ${JSON.stringify(fault)}`, async (it) => {
    let faults = 1;
    const a = await it.start({
      fate: (method) => method === "append" && faults-- > 0 ? { ...NEAR, ...fault } : NEAR,
    });
    assertEquals([await a.put("k", "1"), await a.put("k", "2"), await a.put("k", "3")], [2, 3, 4]);
  });
}

simulated("ignores mail that reappears after it was applied", async (it) => {
  const a = await it.start();
  const b = await it.start({
    fate: (method) => method === "post" ? { ...NEAR, resendMs: 300 } : NEAR,
  });
  await Promise.all([write(a, 100), it.sleep(20).then(() => b.put("k", "once"))]);
  assertEquals([b.calls.includes("post"), await a.put("k", "last")], [true, 103]);
  assertEquals(it.database.mail.size, 0);
});

simulated("discards the mail of a dead instance once it has expired", async (it) => {
  const a = await it.start();
  const dying = await it.start({
    fate(method) {
      if (method === "post") dying.kill();
      return NEAR;
    },
  });
  a.put("k", "winner");
  dying.put("k", "late");
  await it.sleep(11_000);
  assertEquals(it.database.mail.size, 1);
  await write(a, 1);
  assertEquals([await a.get("k"), it.database.mail.size], ["winner", 0]);
});

simulated("leaves no mail behind when the loser appends its batch itself", async (it) => {
  const a = await it.start();
  const b = await it.start({
    fate: (method) => method === "post" ? { ...NEAR, requestMs: 20 } : NEAR,
  });
  await Promise.all([a.put("k", "1"), b.put("k", "2")]);
  assertEquals([b.calls.includes("post"), it.database.mail.size], [true, 0]);
});

simulated("serves the first write after a long freeze and a trim", async (it) => {
  const [a, frozen] = [await it.start({ snapshotBytes }), await it.start()];
  frozen.clock.pause(20_000);
  await Promise.all([write(a, 100), it.sleep(20_001)]);
  assertEquals(await frozen.put("k", "v"), 102);
});

simulated("lets an instance 80 ms away write beside three busy near ones", async (it) => {
  const near = [await it.start(), await it.start(), await it.start()];
  const far = await it.start({ fate: () => ({ requestMs: 40, responseMs: 40 }) });
  let isOver = false;
  const busy = near.map(async (instance) => {
    while (!isOver) await instance.put("near", "v");
  });
  for (let i = 0; i < 10; i++) {
    const startMs = it.world.nowMs;
    await far.put("far", "v");
    assert(it.world.nowMs - startMs < 500, `${it.world.nowMs - startMs} ms`);
  }
  isOver = true;
  await Promise.all(busy);
});

simulated("resumes after a pause across a trim, and its watch skips nothing", async (it) => {
  const [a, paused] = [await it.start({ snapshotBytes }), await it.start({ snapshotBytes })];
  const seen = await watch(paused, "k");
  paused.clock.pause(3_000);
  const waiting = paused.put("other", "v").catch((error) => error.reason);
  for (let i = 0; i < 100; i++) await a.put("k", `${i}`);
  assertEquals(it.database.entries.has(1), false);
  assertEquals(await waiting, "timed out");
  assertEquals(await paused.put("k", "100"), 102);
  await it.sleep(100);
  assertEquals(seen, Array.from({ length: 101 }, (_, i) => `${i}`));
});

simulated("polls for watchers when notifications are lost", async (it) => {
  const a = await it.start();
  const deaf = await it.start({
    fate: (method) => method === "subscribe" ? { ...NEAR, lost: "response" } : NEAR,
  });
  const seen = await watch(deaf, "k");
  await a.put("k", "1");
  await it.sleep(1_100);
  await a.put("k", "2");
  await it.sleep(200);
  assertEquals(seen, ["1", "2"]);
});

simulated("bounds the log, the objects and the history", async (it) => {
  const a = await it.start({ snapshotBytes, retainedRevisions: 100 });
  await write(a, 1_000);
  await a.log.close();
  assert(it.database.entries.size <= 30, `${it.database.entries.size} entries`);
  assert(it.database.objects.size <= 10, `${[...it.database.objects.keys()]}`);
  const { revision, compactRevision } = (await it.start()).log.machine.store;
  assertEquals(revision, 1_001);
  assert(revision - compactRevision >= 100 && revision - compactRevision <= 151);
});

simulated("bounds history by size by default", async (it) => {
  const a = await it.start({ quotaBytes: 16_000_000 });
  await write(a, 100, new Uint8Array(100_000));
  assert(a.log.machine.bytesInUse < 6_500_000, `${a.log.machine.bytesInUse} bytes`);
});

simulated(
  "writes the overdue snapshot at start if no earlier instance finished one",
  async (it) => {
    const a = await it.start({ snapshotBytes: Infinity });
    await write(a, 40);
    await it.start({ snapshotBytes });
    assertEquals(it.database.pointer?.index, 40);
  },
);

simulated("survives a cleanup that is delayed past later snapshots", async (it) => {
  const slow = await it.start({
    snapshotBytes,
    fate: (method) => method === "trim" ? { ...NEAR, requestMs: 2_000 } : NEAR,
  });
  await write(slow, 10);
  const a = await it.start({ snapshotBytes });
  await write(a, 50);
  await it.sleep(3_000);
  assert(slow.calls.includes("deleteObjects"));
  assertEquals((await it.start()).log.machine.store.revision, 61);
});

for (const hasClock of [false, true]) {
  simulated(`expires a lease while no instance runs (database clock: ${hasClock})`, async (it) => {
    const holder = await it.start();
    await holder.putFor("short", 5);
    await holder.putFor("long", 60);
    holder.kill();
    await it.sleep(5_600);
    const cold = await it.start();
    assertEquals([await cold.get("short"), await cold.get("long")], [null, "leased"]);
  }, hasClock);
}

simulated("does not expire a lease early with clocks that differ by the allowance", async (it) => {
  const [behind, ahead] = [await it.start(), await it.start({ aheadMs: 500 })];
  await behind.putFor("k", 2);
  await it.sleep(1_950);
  assertEquals(await ahead.get("k"), "leased");
  await it.sleep(100);
  assertEquals(await ahead.get("k"), null);
});

for (const aheadMs of [YEAR_MS, -YEAR_MS, 200_000 * YEAR_MS]) {
  simulated(`expires leases after an instance with a clock off by ${aheadMs} ms`, async (it) => {
    const warm = await it.start();
    const wrong = await it.start({ aheadMs });
    await wrong.put("k", "v");
    wrong.kill();
    for (const instance of [warm, await it.start()]) {
      await instance.putFor("leased", 5);
      await it.sleep(4_000);
      assertEquals(await instance.get("leased"), "leased");
      await it.sleep(2_500);
      assertEquals(await instance.get("leased"), null);
    }
  });
}

simulated("fails fast while the database hangs, limits its calls and recovers", async (it) => {
  let untilMs = 0;
  const a = await it.start({
    fate: () => ({ ...NEAR, requestMs: Math.max(4, untilMs - it.world.nowMs) }),
  });
  await a.put("k", "before");
  untilMs = it.world.nowMs + 600_000;
  a.calls.length = 0;
  await assertRejects(() => a.put("k", "unknown"), DatabaseUnavailableError);
  const startMs = it.world.nowMs;
  await assertRejects(() => a.get("k"), DatabaseUnavailableError, "retry later");
  await assertRejects(() => a.put("k", "never"), DatabaseUnavailableError);
  assertEquals([it.world.nowMs, a.log.leader], [startMs, 0n]);
  while (it.world.nowMs < untilMs - 1_000) {
    await assertRejects(() => a.get("k"), DatabaseUnavailableError);
    await it.sleep(500);
  }
  await it.sleep(1_000);
  assert(a.calls.length < 50, `${a.calls.length} calls`);
  await it.sleep(1_000);
  assertEquals([await a.get("k"), a.log.leader], ["unknown", a.log.memberId]);
});

simulated("stops when the database goes back to an older state", async (it) => {
  const [behind, level, ahead] = [await it.start(), await it.start(), await it.start()];
  const { database } = it;
  for (const instance of [behind, level, ahead]) await write(instance, 1);
  database.entries.clear();
  database.tip = EMPTY_TIP;
  await write(await it.start(), 2);
  for (const instance of [behind, level, ahead]) {
    await assertRejects(() => instance.put("k", "v"));
    assertStringIncludes(`${await instance.log.closed}`, "erased, restored or failed over");
  }
  assertEquals(database.tip.index, 2);
});

simulated("refuses corrupt or missing data and a newer feature level", async (it) => {
  const a = await it.start();
  await write(a, 3);
  await a.log.close();
  const { entries, objects, tip } = it.database;
  const second = entries.get(2)!;
  entries.set(2, { index: 2, bytes: second.bytes.map((byte, at) => at === 9 ? ~byte : byte) });
  await assertRejects(() => it.start(), StoreDataError, "log entry 2: checksum mismatch");
  entries.delete(2);
  await assertRejects(() => it.start(), StoreDataError, "Log entry 2 is missing");
  const sorted = [...entries.values(), second].sort((x, y) => x.index - y.index);
  entries.clear();
  for (const entry of sorted) entries.set(entry.index, entry);

  const batches = [{ id: 1n, commands: encodeCommands([raiseLevelCommand(LEVEL + 1)]) }];
  const bytes = encodeEntry({
    id: "new",
    previousId: tip.entryId,
    timeMs: 0,
    offsetMs: 0,
    batches,
  });
  await it.database.append({ after: tip, entryId: "new", bytes, takenMail: [] });
  await assertRejects(() => it.start(), StoreDataError, `level ${LEVEL + 1}`);
  objects.clear();
  await assertRejects(() => it.start(), StoreDataError, "missing from the database");
});
