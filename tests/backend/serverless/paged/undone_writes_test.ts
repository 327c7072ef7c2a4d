/**
 * A host that shares its connection with a store can roll back writes that the store has applied.
 */
import { assertEquals, assertRejects } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { storageDriver } from "../../../../src/integrations/cloudflare/store/storage_driver.ts";
import { StoreDataError } from "../../../../src/host/serverless/mod.ts";

const FIRST = { generation: 1, index: 0, manifest: "1/m" };
const pageOf = (id: number, fill: number) => [id, new Uint8Array(40).fill(fill)];

async function setUp() {
  const sqlite = new DatabaseSync(":memory:");
  const exec = (sql, ...values) => ({ toArray: () => sqlite.prepare(sql).all(...values) });
  const driver = storageDriver({ sql: { exec }, transactionSync: (work) => work(), sync() {} });
  const database = new SqlDatabase(driver, undefined, { isDefault: true, converts: false });
  await database.readSnapshot();
  database.pages.reset();
  const undone = async (write) => {
    sqlite.exec("BEGIN");
    await write();
    sqlite.exec("ROLLBACK");
  };
  return { database, undone, [Symbol.dispose]: () => sqlite.close() };
}

Deno.test("SqlDatabase publishes no checkpoint of a log entry that was rolled back", async () => {
  using it = await setUp();
  const after = { index: 0, entryId: "", version: null };
  await it.undone(() =>
    it.database.append({ after, entryId: "a", bytes: Uint8Array.of(1), takenMail: [] })
  );
  const publishing = it.database.publishSnapshot({ ...FIRST, index: 1 });
  await assertRejects(() => publishing, StoreDataError, "no longer holds log entries");
  assertEquals(await it.database.readSnapshot(), null);
});

for (const [name, id] of [["a new page", 2], ["a new version of a page", 1]]) {
  Deno.test(`SqlDatabase changes no page and publishes no checkpoint after ${name} was rolled back`, async () => {
    using it = await setUp();
    const { pages } = it.database;
    pages.write([pageOf(1, 1)]);
    await it.undone(() => pages.write([pageOf(id, 2)]));
    const changes = [
      () => pages.write([pageOf(3, 3)]),
      () => pages.delete([id]),
      () => it.database.publishSnapshot(FIRST),
    ];
    for (const change of changes) {
      await assertRejects(async () => await change(), StoreDataError, "no longer holds pages");
    }
    assertEquals(await it.database.readSnapshot(), null);
  });
}

Deno.test("SqlDatabase publishes a checkpoint after the last written page was deleted", async () => {
  using it = await setUp();
  it.database.pages.write([pageOf(1, 1), pageOf(2, 2)]);
  it.database.pages.delete([2]);
  assertEquals(await it.database.publishSnapshot(FIRST), true);
});
