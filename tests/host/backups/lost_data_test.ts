/** A host that has lost its data does not pass for whole, and its backups bring the data back. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import fs from "node:fs";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { InProcessMember, restoreMember } from "../../../src/host/embedded/mod.ts";
import { openStore, restoreStore, snapshot } from "../../../src/entries/serverless.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { directoryBackups } from "../../../src/server/serve/backups/mod.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { deleteEarlierClusters } from "./earlier_clusters.ts";

const REMEDIES = /Restore a backup, choose another destination, or delete those backups/;

function sqliteDisk(options = {}) {
  const path = `${tempDirectory()}/app.db`;
  return {
    open: (backup, more = {}) =>
      openStore({ database: sqliteDatabase(path, options), backup, ...more }),
    restore: (source, more = {}) =>
      restoreStore(source, { database: sqliteDatabase(path, options), ...more }),
  };
}

function memberDisk() {
  const disk = new MemoryDisk();
  return {
    async open(backup, { onEvent: onError } = {}) {
      const member = await InProcessMember.open({ storage: memoryLogStore(disk), backup, onError });
      const client = member.connect();
      const close = () => client.close().then(() => member.close());
      return { client, backUpIfDue: () => member.backUpIfDue(), [Symbol.asyncDispose]: close };
    },
    restore: (source) => restoreMember(source, { storage: memoryLogStore(disk) }),
  };
}

const DISKS = {
  "a SQLite store": () => sqliteDisk(),
  "a paged store": () => sqliteDisk({ paged: true }),
  "a lone member": memberDisk,
};

for (const [host, newDisk] of Object.entries(DISKS)) {
  Deno.test(`${host} does not start empty beside its backups, also at a second start`, async () => {
    const dir = `${tempDirectory()}/missing`;
    const backup = directoryBackups(dir);
    {
      await using first = await newDisk().open(backup);
      await first.client.put("key", "value");
    }
    const disk = newDisk();
    for (let start = 0; start < 2; start++) {
      const { code, message } = await assertRejects(() => disk.open(backup));
      assertEquals(code, "FAILED_PRECONDITION");
      assertMatch(message, REMEDIES);
    }
    fs.rmSync(dir, { recursive: true });
    await using empty = await disk.open(backup);
    assertEquals(await empty.client.get("key"), null);
  });

  Deno.test(`${host} needs a listing only to be created`, async () => {
    const dir = `${tempDirectory()}/file`;
    fs.writeFileSync(dir, "");
    const [disk, unusable] = [newDisk(), directoryBackups(`${dir}/backups`)];
    assertEquals((await assertRejects(() => disk.open(unusable))).code, "UNAVAILABLE");
    await (await disk.open(undefined))[Symbol.asyncDispose]();
    await using existing = await disk.open(unusable, { onEvent() {} });
    await existing.client.put("key", "value");
  });

  Deno.test(`${host} that restores at each start survives three losses of its disk`, async () => {
    const dir = `${tempDirectory()}/missing`;
    const backup = directoryBackups(dir);
    for (let run = 0; run < 4; run++) {
      await deleteEarlierClusters(dir);
      const disk = newDisk();
      const failure = await disk.restore(backup.read()).catch(({ code }) => code);
      assertEquals(failure, run === 0 ? "NOT_FOUND" : undefined);
      await using opened = await disk.open(backup);
      assertEquals((await opened.client.range({ prefix: "runs/" })).count, run);
      await opened.client.put(`runs/${run}`, "done");
    }
  });

  Deno.test(`${host} is not restored from a drill that shares its destination`, async () => {
    const backup = directoryBackups(tempDirectory());
    for (const owner of ["production", "drill"]) {
      const disk = newDisk();
      if (owner === "drill") await disk.restore(backup.read());
      await using opened = await disk.open(backup);
      await opened.client.put("owner", owner);
    }
    const disk = newDisk();
    await assertRejects(() => disk.restore(backup.read()), Error, "backups of 2 clusters");
    await assertRejects(() => disk.open(backup), Error, "Restore a backup");
  });

  for (const step of ["close", "backUpIfDue"]) {
    Deno.test(`${step}() of ${host} backs up the writes since the backup at its start`, async () => {
      const backup = directoryBackups(tempDirectory());
      const revisions = async () => (await backup.list()).map(({ revision }) => revision);
      {
        await using opened = await newDisk().open(backup);
        await until(async () => (await revisions()).length === 1);
        await opened.client.put("key", "value");
        if (step === "backUpIfDue") {
          assertEquals((await opened.backUpIfDue()).revision, 2);
          await opened.client.put("key", "within the interval");
        }
      }
      assertEquals(await revisions(), [1, 2]);
    });
  }
}

Deno.test("three instances that start together on an empty database restore it once", async () => {
  const dir = tempDirectory();
  const backup = directoryBackups(dir);
  for (let loss = 0; loss < 3; loss++) {
    await deleteEarlierClusters(dir);
    const disk = sqliteDisk();
    const start = () =>
      Promise.allSettled([disk.restore(backup.read())]).then(() => disk.open(backup));
    const stores = await Promise.all([start(), start(), start()]);
    const counts = await Promise.all(stores.map(({ client }) => client.increment("starts")));
    assertEquals(
      counts.map(({ value }) => value).toSorted((a, b) => a - b),
      [1, 2, 3].map((count) => 3 * loss + count),
    );
    await Promise.all(stores.map((store) => store.close()));
  }
});

Deno.test("an instance starts if another creates and backs up the store during its listing", async () => {
  const [disk, dir] = [sqliteDisk(), tempDirectory()];
  const slow = directoryBackups(dir);
  const list = slow.objectToNewStore.bind(slow);
  slow.objectToNewStore = async () => {
    await using other = await disk.open(directoryBackups(dir));
    await other.client.put("key", "value");
    await other.backUpIfDue();
    return await list();
  };
  await using store = await disk.open(slow);
  assertEquals((await store.client.get("key"))?.text(), "value");
});

for (const paged of [false, true]) {
  Deno.test(`a restore revives no expired key${paged ? " in a paged store" : ""}`, async () => {
    const backup = directoryBackups(tempDirectory());
    let aheadMs = -3_600_000;
    const clock = { ...PLATFORM_CLOCK, wallMs: () => PLATFORM_CLOCK.wallMs() + aheadMs };
    const source = sqliteDisk({ paged });
    await using writer = await source.open(undefined, { clock });
    await writer.client.put("code", "4711", { ttlSeconds: 3_000 });
    await writer.client.put("session", "ann", { ttlSeconds: 7_200 });
    const bytes = await new Response(snapshot(writer.client)).bytes();
    await writer.close();
    // The store is idle for half an hour before its backup, which is half an hour old.
    aheadMs = -1_800_000;
    await (await source.open(backup, { clock })).close();
    const keysOf = async (chosen) => {
      const disk = sqliteDisk({ paged });
      await disk.restore(chosen);
      await using store = await disk.open(undefined);
      return (await store.client.range({ all: true })).kvs.map(({ name }) => name);
    };
    assertEquals(await keysOf(backup.read()), ["session"]);
    assertEquals(await keysOf(bytes), ["code", "session"]);
  });
}
