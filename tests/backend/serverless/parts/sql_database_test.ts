import { assertEquals, assertRejects } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { StoreDataError } from "../../../../src/backend/serverless/errors.ts";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { BLOB_BYTES_MAX } from "../../../../src/backend/serverless/adapters/sql_driver.ts";
import { settle } from "../../../support/virtual_time.ts";

/** A store in SQLite's memory, with `entryCount` entries. */
async function setUp(entryCount = 0) {
  const connection = new DatabaseSync(":memory:");
  const statements: string[] = [];
  const query = (sql, ...values) => (statements.push(sql), connection.prepare(sql).all(...values));
  const watcher = { isStopped: false, stop: () => watcher.isStopped = true };
  const driver = {
    kind: "SQLite",
    billsRows: true,
    transaction: (_mode, work) => new Promise((resolve) => resolve(work(query))),
    watch: (onChange, onEnd) => Object.assign(watcher, { onChange, onEnd }),
  };
  const database = new SqlDatabase(driver as never, "a");
  await database.readSnapshot();
  const append = (index: number, entryId = "") =>
    database.append({
      after: { index, entryId, version: null },
      entryId: "",
      bytes: Uint8Array.of(1),
      takenMail: [],
    });
  for (let index = 0; index < entryCount; index++) await append(index);
  return {
    database,
    driver,
    query,
    statements,
    watcher,
    append,
    [Symbol.dispose]: () => connection.close(),
  };
}

Deno.test("SqlDatabase appends only after its tip, and reports rows that contradict it", async () => {
  using store = await setUp(1);
  const { database, driver, query, append } = store;
  assertEquals([await append(0), await append(2), await append(1, "other")], [null, null, null]);
  const upperCase = new SqlDatabase(driver as never, "A");
  await upperCase.readSnapshot();
  assertEquals((await upperCase.read(1)).entries, []);
  query('INSERT INTO "kvorum:a:log" SELECT 2, NULL');
  await assertRejects(() => database.read(1), StoreDataError, "past its tip");
  query('DROP TABLE "kvorum:a:blobs"');
  await assertRejects(
    () => new SqlDatabase(driver as never, "a").readSnapshot(),
    StoreDataError,
    "a table is missing",
  );
});

Deno.test("SqlDatabase keeps objects of no bytes, of one row exactly, and of more", async () => {
  using store = await setUp();
  for (const byteLength of [0, BLOB_BYTES_MAX, BLOB_BYTES_MAX + 1]) {
    await store.database.putObject(`${byteLength}`, new Uint8Array(byteLength));
    assertEquals((await store.database.getObjects([`${byteLength}`]))[0]?.length, byteLength);
  }
  assertEquals(
    [
      (await store.database.listObjects()).length,
      store.query('SELECT 1 FROM "kvorum:a:blobs"').length,
    ],
    [3, 4],
  );
});

Deno.test("SqlDatabase replaces the log's table only if that is cheaper, and copies at most 8 entries", async () => {
  for (
    const [trimmed, kept, drops] of [
      [2, 0, false],
      [3, 0, true],
      [10, 8, false],
      [11, 8, true],
      [20, 9, false],
    ] as const
  ) {
    using store = await setUp(trimmed + kept);
    await store.database.trim(trimmed);
    assertEquals(store.statements.some((sql) => sql.startsWith("DROP")), drops);
    assertEquals((await store.database.read(1)).entries.length, kept);
  }
});

Deno.test("a subscriber of SqlDatabase misses no change during a read, and ends once", async () => {
  using store = await setUp();
  const { database, watcher, append } = store;
  const seen: unknown[] = [];
  database.subscribe(({ index }) => seen.push(index), (error) => seen.push(error));
  for (const index of [0, 1]) {
    append(index);
    watcher.onChange();
  }
  await settle();
  watcher.onChange();
  watcher.onEnd("failed");
  watcher.onEnd("again");
  await settle();
  assertEquals([seen, watcher.isStopped], [[0, 2, "failed"], true]);
});
