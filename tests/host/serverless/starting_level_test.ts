import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { restoreMachine } from "../../../src/host/serverless/backup.ts";
import { LEVEL, LEVEL_BEFORE } from "../../../src/base/level.ts";
import { callKeys } from "../../../src/client/kv/extended_txn.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import * as serverless from "../../../src/entries/serverless.ts";
import { KEYS } from "../../../src/proto/keys.ts";
import { Deployment } from "../../backend/serverless/deployment.ts";
import { createOlderStore } from "../../backend/serverless/older_store.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { captureWarnings } from "../../support/warnings.ts";

const { DatabaseRejectedError, KvorumError, openStore, status } = serverless;

const levelOf = async ({ client }) => (await status(client)).level;

async function levelAfterOpen(options) {
  await using store = await openStore(options);
  return await levelOf(store);
}

for (const paged of [false, true]) {
  Deno.test(`openStore() raises an older store, and leaves paged ${paged}`, async () => {
    const directory = tempDirectory();
    for (const level of [3, 6]) {
      const path = `${directory}/${level}.db`;
      const open = (paged) => levelAfterOpen({ database: sqliteDatabase(path, { paged }) });
      await createOlderStore(sqliteDatabase(path, { paged }), level);
      assertEquals(await open(paged), LEVEL_BEFORE);
      if (paged) await assertRejects(() => open(false), Error, "it is paged");
      else assertEquals(await open(false), LEVEL_BEFORE);
    }
  });
}

Deno.test("a low featureLevel holds no store back, and causes one warning", async () => {
  using warnings = captureWarnings();
  const directory = tempDirectory();
  await createOlderStore(sqliteDatabase(`${directory}/old.db`), 3);
  for (const name of ["old", "new"]) {
    const database = sqliteDatabase(`${directory}/${name}.db`);
    assertEquals(await levelAfterOpen({ database, featureLevel: 6 }), LEVEL_BEFORE);
  }
  await levelAfterOpen({ database: sqliteDatabase(`${directory}/old.db`), featureLevel: LEVEL });
  assertEquals(warnings.lines, [
    "kvorum: The option featureLevel is 6, but it cannot keep the store below feature level 7",
  ]);
});

Deno.test("a restore raises a state that records no level, as one in etcd's format", async () => {
  using kv = await Deno.openKv(":memory:");
  await restoreMachine(new Machine(), { kv });
  assertEquals(await levelAfterOpen({ kv }), LEVEL_BEFORE);
});

Deno.test("an older store opens on a read-only database, and rises with its next write", () =>
  new Deployment().run(async (it) => {
    await (await it.start({ featureLevel: 3 })).put("k", "v");
    const { append } = it.database;
    it.database.append = () => Promise.reject(new DatabaseRejectedError("it is read-only"));
    const { store, events } = await it.open();
    assertEquals((await store.client.get("k")).text(), "v");
    assertEquals(await levelOf(store), 3);
    assertMatch(events.at(-1).error.message, /^Cannot raise the feature level .*it is read-only/);
    await assertRejects(() => store.client.put("k", "w"), KvorumError, "it is read-only");
    it.database.append = append;
    await store.client.put("k", "w");
    assertEquals(await levelOf(store), LEVEL_BEFORE);
  }));

Deno.test("the raise at the opening compacts no history", () =>
  new Deployment().run(async (it) => {
    const older = await it.start({ featureLevel: 6 });
    for (let i = 0; i < 20; i++) await older.put("k", `${i}`);
    const { store } = await it.open({ retainedRevisions: 2 });
    assertEquals(await levelOf(store), LEVEL_BEFORE);
    assertEquals((await store.client.get("k", { revision: 2 })).text(), "0");
  }));

Deno.test("RaiseLevel rejects a level that this release lacks", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv });
  const raise = () => callKeys(store.client, KEYS.RaiseLevel, { level: LEVEL + 1 }, {});
  await assertRejects(raise, KvorumError, `expected 5 to ${LEVEL}`);
});
