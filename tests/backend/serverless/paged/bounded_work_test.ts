/** The work of a paged store's entries, and of opening it after them. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { defragment, type KvorumClient } from "../../../../src/entries/serverless.ts";
import { keyOf, type PagedObject, putHundred, testObject } from "./paged_object.ts";

const MIB = 1_048_576;

async function fill(client: KvorumClient, count: number): Promise<void> {
  await client.put("settings", "kept");
  for (let at = 0; at < count; at += 100) await putHundred(client, at);
  await defragment(client);
}

/** The entries that opening replays. */
const replayedCountOf = async ({ database, deployment }: PagedObject) => {
  await deployment.sleep(2_000);
  return (await database.read(1)).entries.length;
};

testObject("a very large delete is followed by a checkpoint", async (it) => {
  const client = await it.wake();
  await fill(client, 30_000);
  await client.delete({ prefix: "key/" });
  assertEquals(await replayedCountOf(it), 0);
});

testObject("a large delete is replayed once at most, and later opens write nothing", async (it) => {
  const client = await it.wake();
  await fill(client, 4_000);
  await client.delete({ prefix: "key/" });
  await it.wake();
  assertEquals(await replayedCountOf(it), 0);
  const { writeCount } = it.storage;
  assertEquals((await (await it.wake()).get("settings"))?.text(), "kept");
  await it.deployment.sleep(2_000);
  assertEquals(it.storage.writeCount, writeCount);
});

testObject("a host that sleeps saves a checkpoint after leases have expired", async (it) => {
  const client = await it.wake();
  await Promise.all(Array.from({ length: 3_000 }, () => client.leases.grant(60)));
  await defragment(client);
  const { log } = await it.deployment.start({ ...it.restart(), earlySnapshotMs: 500 });
  await it.deployment.sleep(70_000);
  await log.runDue();
  assertEquals([log.machine.leases.size, await replayedCountOf(it)], [0, 0]);
});

testObject("a store at the row limit opens after a delete that exceeds its cache", async (it) => {
  const client = await it.wake();
  await fill(client, 10_000);
  await client.delete({ from: keyOf(1), to: keyOf(10_000) });
  it.storage.isAtRowLimit = true;
  const keys = await (await it.wake()).range({ prefix: "key/" }, { countOnly: true });
  assertEquals(keys.count, 1);
});

testObject("concurrent deletes of large values are spread over entries", async (it) => {
  const client = await it.wake();
  const keys = Array.from({ length: 40 }, (_, at) => `file/${at}`);
  for (const key of keys) await client.put(key, new Uint8Array(MIB));
  const append = it.database.append.bind(it.database);
  const deletesByEntry: number[] = [];
  it.database.append = (entry) => {
    deletesByEntry.push(new TextDecoder().decode(entry.bytes).split("file/").length - 1);
    return append(entry);
  };
  const results = await Promise.all(keys.map((key) => client.delete(key, { previous: true })));
  assertEquals(results.map(({ deleted }) => deleted), keys.map(() => 1));
  assert(Math.max(...deletesByEntry) <= 8, `${deletesByEntry}`);
  assert(deletesByEntry.length <= 10, `${deletesByEntry}`);
});

testObject("converting to pages keeps the history that fits the quota", async (it) => {
  const onReached = () => it.policy = { ...it.policy, converts: true };
  it.policy = {
    isDefault: false,
    converts: false,
    memoryLimit: { byteLength: 16 * MIB, onReached },
  };
  const client = await it.wake();
  const put = (at: number) => client.put(`large/${at}`, new Uint8Array(MIB), { deadlineMs: 1_000 });
  for (let at = 0; at < 14; at++) await put(at);
  const { revision } = await client.put("key", "old");
  await client.put("key", "new");
  await assertRejects(() => put(14).then(() => put(15)));
  assert(it.policy.converts);
  assertEquals((await (await it.wake()).get("key", { revision }))?.text(), "old");
});
