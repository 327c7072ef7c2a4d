/** A paged store whose storage is full before its quota is. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { failedWith } from "../../../../src/client/errors.ts";
import {
  DatabaseRejectedError,
  defragment,
  keepChanges,
  type KvorumClient,
  listChanges,
  snapshot,
} from "../../../../src/entries/serverless.ts";
import { keyOf, type PagedObject, putHundred, testObject } from "./paged_object.ts";

const ALL = { prefix: "key/" };
const countOf = async (client: KvorumClient) =>
  (await client.range(ALL, { countOnly: true })).count;

/** Fills the storage, and returns the number of keys. */
async function fill({ storage }: PagedObject, client: KvorumClient, freeBytes = 8_000_000) {
  await client.put("settings", "kept");
  storage.limitSpace(freeBytes);
  let count = 0;
  const fillUp = async () => {
    for (;; count += 100) await putHundred(client, count);
  };
  await assertRejects(fillUp, Error, "its storage is full");
  return count;
}

testObject(
  "a full store rejects a delete that it could not apply, and loses nothing",
  async (it) => {
    const client = await it.wake();
    const count = await fill(it, client);
    const error = await assertRejects(() => client.delete(ALL));
    assert(failedWith(error, "delete too large") && failedWith(error, "no space"), `${error}`);
    assertEquals([await countOf(client), await countOf(await it.wake())], [count, count]);
  },
);

testObject("a full store shrinks by deletes alone, and then takes puts again", async (it) => {
  let client = await it.wake();
  const count = await fill(it, client);
  for (let at = 0; at < count; at += 500) {
    await client.delete({ from: keyOf(at), to: keyOf(at + 500) });
    if (at % 2_000 === 0) client = await it.wake();
  }
  assertEquals([await countOf(client), (await client.get("settings"))?.text()], [0, "kept"]);
  for (let at = 0; at < count / 2; at += 100) await putHundred(client, at);
});

testObject("a full store shrinks by deletes although they fill its journal", async (it) => {
  let client = await it.wake();
  await keepChanges(client, ALL.prefix, { bytes: 2_000_000 });
  const count = await fill(it, client);
  for (let at = 0; at < count; at += 500) {
    await client.delete({ from: keyOf(at), to: keyOf(at + 500) });
    if (at % 2_000 === 0) client = await it.wake();
  }
  const { changes } = await listChanges(await it.wake(), ALL, { limit: 1 });
  assertEquals([await countOf(await it.wake()), changes[0].cause], [0, "delete"]);
});

testObject("a full store with an explicit retention shrinks once it is compacted", async (it) => {
  const client = await it.wake({ retainedRevisions: Infinity });
  const count = await fill(it, client);
  let rejectedCount = 0;
  for (let at = 0; at < count; at += 500) {
    const remove = () => client.delete({ from: keyOf(at), to: keyOf(at + 500) });
    if (await remove().catch((error) => assert(failedWith(error, "no space"), error))) continue;
    rejectedCount++;
    await client.compact((await client.range(ALL, { countOnly: true })).revision);
    await defragment(client);
    await remove();
  }
  assert(rejectedCount > 0, "The store must not drop history that its retention keeps");
  assertEquals(await countOf(client), 0);
});

for (const megabytes of [0.6, 1.5, 3, 8]) {
  testObject(
    `a store whose last delete does not fit ${megabytes} MB opens, backs up and recovers`,
    async (it) => {
      let client = await it.wake();
      const count = await fill(it, client, megabytes * 1e6);
      // A stored log may end with a delete for which no space was reserved.
      it.database.pages.reserve = () => true;
      await client.delete({ from: keyOf(10), to: keyOf(count) });
      await assertRejects(() => defragment(client), Error, "full");

      client = await it.wake();
      assertEquals([await countOf(client), (await client.get("settings"))?.text()], [10, "kept"]);
      assert((await Array.fromAsync(snapshot(client))).length > 1);
      assertEquals((await client.delete(keyOf(0))).deleted, 1);
      await putHundred(client, 100);
      await defragment(client);
      assertEquals(await countOf(await it.wake()), 109);
    },
  );
}

testObject("defragment deletes the pages that a crashed instance left", async (it) => {
  const crashed = await it.wake();
  it.database.pages.write([[5_000, new Uint8Array(8_000)], [5_001, new Uint8Array(3_000_000)]]);
  await crashed.put("settings", "kept");
  const client = await it.wake();
  assert(it.storage.pageIds().includes(5_000));
  await defragment(client);
  assertEquals(it.storage.pageIds().filter((id) => id >= 5_000), []);
  assertEquals((await (await it.wake()).get("settings"))?.text(), "kept");
});

testObject("leases expire in a full store", async (it) => {
  const client = await it.wake();
  for (let first = 0; first < 3_000; first += 500) {
    const put = (_, at: number) =>
      client.put(`due/${first + at}`.padEnd(400), "", { ttlSeconds: 600 });
    await Promise.all(Array.from({ length: 500 }, put));
  }
  const count = await fill(it, client);
  await it.deployment.sleep(700_000);
  assertEquals(await client.leases.list(), []);
  await defragment(client);
  assertEquals(
    (await (await it.wake()).range({ all: true }, { countOnly: true })).count,
    count + 1,
  );
});

testObject("writes fail while the storage refuses pages, and then resume", async (it) => {
  const client = await it.wake();
  const { pages } = it.database;
  const { revision } = await client.put("history", "old");
  await client.put("history", "new");
  pages.write = () => {
    throw new DatabaseRejectedError("no pages");
  };
  const put = (at: number) => client.put(`large/${at}`, new Uint8Array(1_000_000));
  const putAll = async () => {
    for (let at = 0; at < 20; at++) await put(at);
  };
  await assertRejects(putAll, Error, "no pages");
  delete pages.write;
  await put(0).catch(() => it.deployment.sleep(1_000));
  await putAll();
  assertEquals((await client.get("history", { revision }))?.text(), "old");
});
