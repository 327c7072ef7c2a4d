/** A restore and a forced new cluster skip the revisions that the old cluster may have used. */
import { assertEquals, assertGreater, assertGreaterOrEqual, assertRejects } from "@std/assert";
import { sqliteDatabase } from "../../src/backend/serverless/adapters/sqlite/mod.ts";
import {
  CompactedError,
  compare,
  connect,
  keyHistory,
  op,
  snapshot,
} from "../../src/client/mod.ts";
import { forceNewCluster, InProcessMember, restoreMember } from "../../src/host/embedded/mod.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import { openStore, restoreStore } from "../../src/host/serverless/mod.ts";
import { MemoryDisk } from "../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../src/storage/memory/memory_log_store.ts";
import { BreakingCluster } from "./read_replica/breaking_cluster.ts";
import { until } from "../support/until.ts";

const BILLION = 1_000_000_000;
const BACKUP_REVISION = 3;

async function openMember(stack, disk, options = {}) {
  const member = stack.use(
    await InProcessMember.open({ storage: memoryLogStore(disk), ...options }),
  );
  await member.ready;
  return { member, client: stack.use(member.connect()) };
}

/** A backup in which `k` has had the values "1" and "2". */
async function takeBackup() {
  await using stack = new AsyncDisposableStack();
  const { client } = await openMember(stack, new MemoryDisk());
  for (const value of ["1", "2"]) await client.put("k", value);
  return await new Response(snapshot(client)).bytes();
}

const inSqlite = (options) => async (stack, backup) => {
  const directory = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  const database = () => sqliteDatabase(`${directory}/app.db`, options);
  await restoreStore(backup, { database: database() });
  return stack.use(await openStore({ database: database() })).client;
};

/** Each restores a backup, and returns a client of the new store. */
const HOSTS = {
  async "a member"(stack, backup) {
    const disk = new MemoryDisk();
    await restoreMember(backup, { storage: memoryLogStore(disk) });
    return (await openMember(stack, disk)).client;
  },
  "SQLite": inSqlite({}),
  "paged SQLite": inSqlite({ paged: true }),
};

/** A lock's token is the revision that created its entry. */
const tokenOf = async (client) => (await client.put("publish", "")).revision;

async function firstEvents(client, startRevision, count) {
  const values: string[] = [];
  await using watch = client.watch("k", { startRevision });
  for await (const { events } of watch) {
    for (const { kv } of events) values.push(kv.text());
    if (values.length >= count) break;
  }
  return values;
}

for (const [host, restore] of Object.entries(HOSTS)) {
  Deno.test(`fencing tokens grow across two restores of one file to ${host}`, async () => {
    await using stack = new AsyncDisposableStack();
    const backup = await takeBackup();
    const first = await tokenOf(await restore(stack, backup));
    assertGreater(first, BACKUP_REVISION + BILLION);
    const nowMs = Date.now();
    await until(() => Date.now() > nowMs);
    assertGreater(await tokenOf(await restore(stack, backup)), first);
  });

  Deno.test(`a restore to ${host} keeps the history, and refuses skipped revisions`, async () => {
    await using stack = new AsyncDisposableStack();
    const client = await restore(stack, await takeBackup());
    const { revision: restored } = await client.range("k");
    for (const newValue of ["3", "4"]) {
      for (const revision of [BACKUP_REVISION + 1, BILLION, restored - 1]) {
        const read = op.get("k", { revision });
        await assertRejects(() => client.get("k", { revision }), CompactedError);
        await assertRejects(() => client.range({ prefix: "k" }, { revision }), CompactedError);
        await assertRejects(() => client.txn().do(read).commit(), CompactedError);
        const writing = client.txn().when(compare.version("k", ">", 0)).do(op.put("x", ""), read);
        await assertRejects(() => writing.commit(), CompactedError);
        const error = await assertRejects(() => firstEvents(client, revision, 1), CompactedError);
        assertEquals(error.compactRevision, restored);
      }
      const reads = [2, BACKUP_REVISION, restored].map((revision) => client.get("k", { revision }));
      assertEquals((await Promise.all(reads)).map((kv) => kv.text()), ["1", "2", "2"]);
      await client.put("k", newValue);
    }
    assertEquals(await client.get("x"), null);
    assertEquals(await firstEvents(client, 1, 4), ["1", "2", "3", "4"]);
    assertEquals(await firstEvents(client, restored, 2), ["3", "4"]);
    const { changes } = await keyHistory(client, "k");
    assertEquals(changes.map(({ kv }) => kv.text()), ["4", "3", "2", "1"]);
  });
}

Deno.test("the calls of Kubernetes' API server work on a restored cluster", async () => {
  await using stack = new AsyncDisposableStack();
  const client = await HOSTS["a member"](stack, await takeBackup());
  const replace = (key, modRevision, value) =>
    client.txn().when(compare.modRevision(key, "==", modRevision)).do(op.put(key, value)).commit();
  // It lists in pages at one revision, and watches from the next with previous values.
  const { kvs: [object], revision: listed } = await client.range({ prefix: "k" }, { limit: 1 });
  const nextPage = await client.range({ from: "k\0", to: "l" }, { limit: 1, revision: listed });
  assertEquals([object.modRevision, nextPage.count], [BACKUP_REVISION, 0]);
  await using watch = client.watch("k", { startRevision: listed + 1, previous: true });
  const updated = await replace("k", object.modRevision, "3");
  assertEquals([updated.succeeded, (await replace("l", 0, "")).succeeded], [true, true]);
  const { value: { events: [event] } } = await watch[Symbol.asyncIterator]().next();
  assertEquals([event.kv.modRevision, event.previous.text()], [listed + 1, "2"]);
  // Its compactor may still name a revision of the old cluster.
  await client.compact(BACKUP_REVISION + 100);
  await assertRejects(() => firstEvents(client, BACKUP_REVISION + 200, 1), CompactedError);
  await client.compact(updated.revision);
  assertEquals((await client.get("k")).text(), "3");
});

Deno.test("restoreMember() with bumpRevision 0 keeps the backup's revision", async () => {
  await using stack = new AsyncDisposableStack();
  const disk = new MemoryDisk();
  await restoreMember(await takeBackup(), { storage: memoryLogStore(disk), bumpRevision: 0 });
  const { client } = await openMember(stack, disk);
  assertEquals((await client.range("k")).revision, BACKUP_REVISION);
});

Deno.test("forcing a cluster that was never restored skips revisions too", async () => {
  const disk = new MemoryDisk();
  const members = [{ name: "a" }, { name: "b" }];
  await (await InProcessMember.open({ storage: memoryLogStore(disk), name: "a", members })).close();
  await forceNewCluster({ storage: memoryLogStore(disk) });
  await using stack = new AsyncDisposableStack();
  const { client } = await openMember(stack, disk, { name: "a" });
  assertGreaterOrEqual((await client.range("k")).revision, BILLION);
});

Deno.test("forcing a cluster skips revisions once", async () => {
  const members = [{ name: "a" }, { name: "b" }];
  const disk = new MemoryDisk();
  await restoreMember(await takeBackup(), { storage: memoryLogStore(disk), name: "a", members });
  const forceAndRead = async () => {
    await forceNewCluster({ storage: memoryLogStore(disk) });
    await using stack = new AsyncDisposableStack();
    const { client } = await openMember(stack, disk, { name: "a" });
    return (await client.range("k")).revision;
  };
  const forced = await forceAndRead();
  assertGreaterOrEqual(forced, BACKUP_REVISION + 2 * BILLION);
  assertEquals(await forceAndRead(), forced, "a member that is alone stays as it is");
});

Deno.test("a read replica does not take the revisions of other keys for skipped ones", async () => {
  await using stack = new AsyncDisposableStack();
  const { member, dial } = stack.use(new BreakingCluster());
  const client = stack.use(connect(dial));
  await client.put("k", "1");
  const replica = stack.use(
    await ReadReplica.open({ endpoints: dial, select: "k" }),
  );
  const { revision } = await client.put("other", "");
  // The copy has no record of any revision after its first.
  member.machine.store.skipRevisions(2_000_000);
  await client.put("k", "2");
  await replica.client.get("k");
  assertEquals(await firstEvents(replica.client, revision, 1), ["2"]);
});
