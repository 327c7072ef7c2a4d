/** What a store does with a write that does not fit. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { op, status } from "../../../src/entries/serverless.ts";
import { Deployment } from "./deployment.ts";

const VALUE = new Uint8Array(100_000);

Deno.test("a write that exceeds the whole quota drops no history", () =>
  new Deployment().run(async (deployment) => {
    await using store = (await deployment.open({ quotaBytes: 1_500_000 })).store;
    const { client } = store;
    const { revision } = await client.put("key", "old");
    await client.put("key", "new");
    await assertRejects(() => client.put("large", new Uint8Array(1_500_000)), Error, "quota is");
    assertEquals((await client.get("key", { revision }))?.text(), "old");
  }));

Deno.test("a store past its quota still deletes", () =>
  new Deployment().run(async (deployment) => {
    await using large = (await deployment.open()).store;
    await large.client.put("key", VALUE);
    await using small = (await deployment.open({ quotaBytes: 1_000 })).store;
    await assertRejects(() => small.client.put("other", ""), Error, "the quota is 1000");
    assertEquals((await small.client.txn().do(op.delete("key")).commit()).results[0].deleted, 1);
  }));

async function problemsOf(client) {
  return (await status(client)).problems.map(({ kind, message }) => `${kind}: ${message}`).join();
}

Deno.test("status() reports a store that nears its quota, and one that rejects puts", () =>
  new Deployment().run(async (deployment) => {
    await using store = (await deployment.open({ quotaBytes: 1_000_000 })).store;
    const { client } = store;
    await assertRejects(() => client.put("too large for any store", new Uint8Array(1_000_000)));
    assertEquals(await problemsOf(client), "");
    let beforeRefusal = "";
    await assertRejects(async () => {
      for (let i = 0; i < 10; i++) {
        beforeRefusal = await problemsOf(client);
        await client.put(`key/${i}`, VALUE);
      }
    });
    assertMatch(beforeRefusal, /^quota-high: The store is [89]\d% full/);
    assertMatch(await problemsOf(client), /^quota-full: .* quota is 1000000/);
    await client.compact((await client.delete({ prefix: "key/" })).revision);
    assertEquals(await problemsOf(client), "");
  }));

Deno.test("StoreSpace.problems() reports an instance at its memory limit", () =>
  new Deployment().run(async (deployment) => {
    const memory = { leaseBytes: 1_000_000, residentBytes: 1_000_000, storeBytes: 190_000 };
    const instance = await deployment.start({ memory });
    await instance.put("first", VALUE);
    await assertRejects(() => instance.put("second", VALUE), Error, "memory limit");
    const [{ kind, message }] = instance.log.whenFull.problems();
    assertMatch(`${kind}: ${message}`, /^quota-full: The instance's memory is full/);
  }));

const SMALL_MEMORY = { leaseBytes: 1_000_000, residentBytes: 9_000_000, storeBytes: 3_000_000 };

Deno.test("a backup fails if the records that only it keeps exceed an instance's memory", () =>
  new Deployment().run(async (deployment) => {
    const instance = await deployment.start({
      memory: { leaseBytes: 1_000_000, residentBytes: 6_000_000 },
    });
    const overwrite = async () => {
      for (let i = 0; i < 30; i++) await instance.put(`key/${i}`, VALUE);
    };
    await overwrite();
    const backup = instance.log.freezer.beginBackup({ clusterId: 1n, index: 1, term: 1 });
    for (let round = 0; round < 3; round++) await overwrite();
    assertThrows(() => [...backup.parts()], Error, "canceled the backup at its memory limit");
  }));

Deno.test("history never fills an instance's memory", () =>
  new Deployment().run(async (deployment) => {
    const instance = await deployment.start({ memory: SMALL_MEMORY });
    for (let i = 0; i < 100; i++) await instance.put("key", VALUE);
    const { revision, compactRevision } = instance.log.machine.store;
    assertEquals(revision, 101);
    assert(compactRevision > 70 && compactRevision < revision, `compacted to ${compactRevision}`);
  }));

Deno.test("an instance that starts with more history than memory drops it for a write", () =>
  new Deployment().run(async (deployment) => {
    const large = await deployment.start();
    for (let i = 0; i < 40; i++) await large.put("key", VALUE);
    const small = await deployment.start({ memory: SMALL_MEMORY });
    assertEquals(await small.put("key", "fits"), 42);
  }));

Deno.test("leases that fill an instance's memory, or a write that exceeds it, drop no history", () =>
  new Deployment().run(async (deployment) => {
    const memory = { leaseBytes: 100, residentBytes: 9_000_000, storeBytes: 90_000 };
    const instance = await deployment.start({ memory });
    await instance.put("key", "old");
    await assertRejects(() => instance.put("key", VALUE), Error, "memory limit");
    await assertRejects(() => instance.putFor("key", 60), Error, "leases on the heap");
    assertEquals(instance.log.machine.store.compactRevision, -1);
  }));

Deno.test("an instance at its memory limit names that limit", () =>
  new Deployment().run(async (deployment) => {
    const instance = await deployment.start({ memory: { leaseBytes: 1, residentBytes: 900 } });
    await assertRejects(() => instance.put("key", VALUE), Error, "memory limit");
  }));
