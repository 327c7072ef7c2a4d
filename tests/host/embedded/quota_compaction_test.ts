import { assert, assertEquals, assertRejects } from "@std/assert";
import { alarms, KvorumError, lock, Queue, work } from "../../../src/entries/client.ts";
import { InProcessMember } from "../../../src/host/embedded/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { until } from "../../support/until.ts";

const VALUE = new Uint8Array(10_000);
const timing = { heartbeatIntervalMs: 10, electionTimeoutMs: 100 };

function open(maintenance = {}, onEvent = () => {}) {
  const storage = memoryLogStore();
  return InProcessMember.open({
    storage,
    timing,
    onEvent,
    maintenance: { quotaBytes: 4_194_304, ...maintenance },
  });
}

Deno.test("history does not fill the quota by default, and its compaction is reported", async () => {
  const events = [];
  await using member = await open({}, ({ type }) => events.push(type));
  await using client = member.connect();
  for (let i = 0; i < 40; i++) {
    await Promise.all(Array.from({ length: 30 }, () => client.put("k", VALUE)));
  }
  assertEquals(await lock(client, "l", () => "held"), "held");
  assertEquals([events.includes("quotaNear"), events.includes("alarmRaised")], [true, false]);
});

Deno.test("history fills the quota if compaction is explicitly off", async () => {
  await using member = await open({ compaction: null });
  await using client = member.connect();
  const fill = async () => {
    for (let i = 0; i < 500; i++) await client.put("k", VALUE);
  };
  await assertRejects(fill, KvorumError, "database space exceeded");
  assertEquals((await client.get("k", { revision: 2 })).version, 1);
});

Deno.test("a store that jobs have filled is drained, and then accepts writes again", async () => {
  await using member = await open();
  await using client = member.connect();
  let enqueued = 0;
  const fill = async () => {
    for (; enqueued < 500; enqueued++) await new Queue(client, "q").enqueue(VALUE);
  };
  await assertRejects(fill, KvorumError, "database space exceeded");
  assert(enqueued > 250, `${enqueued}`);
  const stop = new AbortController();
  const done = new Set();
  await work(client, "q", { signal: stop.signal }, ({ item }) => {
    if (done.add(item.name).size === enqueued) stop.abort();
  });
  await until(async () => (await alarms(client)).length === 0);
  assertEquals(await lock(client, "l", () => "held"), "held");
});
