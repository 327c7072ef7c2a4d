import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { MemberError } from "../../../../src/backend/errors.ts";
import { EMPTY_TIP } from "../../../../src/backend/serverless/database.ts";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { SqlPages } from "../../../../src/backend/serverless/adapters/sql_pages.ts";
import { BLOB_BYTES_MAX } from "../../../../src/backend/serverless/adapters/sql_driver.ts";
import { CorruptedPageError } from "../../../../src/core/mvcc/paged/pager.ts";
import { storageDriver } from "../../../../src/integrations/cloudflare/store/storage_driver.ts";

const MIB = 1_048_576;
const SMALL = Uint8Array.of(1);

/**
 * Pages in a SQLite database in memory. The next statements fail with the messages in `failures`.
 */
function setUp() {
  const database = new DatabaseSync(":memory:");
  const state = { failures: [], transactionCount: 0 };
  const rows = (sql, ...values) => database.prepare(sql).all(...values);
  const exec = (sql, ...values) => {
    if (state.failures.length > 0) throw new Error(state.failures.shift());
    return { toArray: () => rows(sql, ...values) };
  };
  const transactionSync = (work) => (state.transactionCount++, work());
  const open = () => new SqlPages(storageDriver({ sql: { exec }, transactionSync }), '"pages"', {});
  const pages = open();
  pages.reset();
  const count = (where = "1") => rows(`SELECT count(*) AS n FROM pages WHERE ${where}`)[0].n;
  return { pages, open, state, count, rows, [Symbol.dispose]: () => database.close() };
}

Deno.test("SqlPages leaves no part of a page that is replaced or deleted, also after a restart", () => {
  using it = setUp();
  const large = (id) => [id, new Uint8Array(BLOB_BYTES_MAX + 1).fill(id)];
  it.pages.write([1, 2, 3, 4].map(large));
  it.pages.write([[1, SMALL]]);
  it.open().delete([2]);
  it.open().write([[4, SMALL]]);
  assertEquals(it.count(), 4);
  assertEquals([1, 2, 3].map((id) => it.pages.read(id)?.at(-1)), [1, undefined, 3]);
  assertEquals(it.pages.read(3).length, BLOB_BYTES_MAX + 1);
});

Deno.test("SqlPages notices a rollback although its last pages were stored before", () => {
  using it = setUp();
  it.open().write([[1, SMALL], [2, SMALL], [3, SMALL]]);
  it.rows("BEGIN");
  it.pages.write([[1, Uint8Array.of(2)], [2, SMALL]]);
  it.pages.write([[3, SMALL]]);
  it.rows("ROLLBACK");
  assertThrows(() => it.pages.write([[4, SMALL]]), Error, "rolled back");
});

Deno.test("SqlPages notices the rollback of a page that its predecessor wrote too", () => {
  using it = setUp();
  it.rows("BEGIN");
  it.open().write([[1, SMALL]]);
  it.pages.write([[1, SMALL]]);
  it.rows("ROLLBACK");
  assertThrows(() => it.pages.write([[2, SMALL]]), Error, "rolled back");
});

Deno.test("SqlPages replaces a row of any type", () => {
  using it = setUp();
  it.rows("INSERT INTO pages VALUES (1, 'text'), (2, 7), (3, NULL), (4, x'')");
  for (const id of [1, 2, 3, 4]) {
    it.pages.write([[id, SMALL]]);
    assertEquals(it.pages.read(id), SMALL);
  }
});

Deno.test("SqlPages.delete() deletes every page, 256 in a transaction", () => {
  using it = setUp();
  const ids = Array.from({ length: 513 }, (_, at) => at + 1);
  it.pages.write([...ids, 999].map((id) => [id, SMALL]));
  it.state.transactionCount = 0;
  it.pages.delete(ids);
  assertEquals([it.count(), it.state.transactionCount], [1, 3]);
});

Deno.test("SqlPages reserves whole rows, and only once", () => {
  using it = setUp();
  for (const [byteCount, rowCount] of [[MIB / 4 - 1, 0], [MIB / 4, 1], [MIB + 1, 5], [MIB, 5]]) {
    assertEquals(it.pages.reserve(byteCount), true);
    assertEquals([it.count(), it.count("id < 0 AND length(bytes) = 262144")], [rowCount, rowCount]);
  }
  it.state.transactionCount = 0;
  for (const pages of [it.pages, it.open()]) assertEquals(pages.reserve(MIB), true);
  assertEquals(it.state.transactionCount, 0);
  it.pages.reset();
  it.pages.reserve(MIB / 4);
  assertEquals(it.count(), 1);
});

Deno.test("SqlPages.write() spends the reserve only on a full storage, and keeps every page", () => {
  using it = setUp();
  it.pages.write([[1, SMALL]]);
  it.pages.reserve(MIB / 2);
  const writeAfter = (failure) => {
    it.state.failures.push(failure);
    it.pages.write([[2, SMALL]]);
  };
  assertThrows(() => writeAfter("SQLITE_IOERR"), Error, "IOERR");
  assertEquals(it.count("id < 0"), 2);
  writeAfter("SQLITE_FULL");
  assertEquals([it.count("id < 0"), it.count()], [0, 2]);
  assertThrows(() => writeAfter("SQLITE_FULL"), Error, "full");
});

Deno.test("SqlPages.reserve() is false only if the storage is full, and then frees the reserve", () => {
  for (const [failure, ...expected] of [["SQLITE_IOERR", true, 1], ["SQLITE_FULL", false, 0]]) {
    using it = setUp();
    it.pages.reserve(MIB / 4);
    it.state.failures.push(failure);
    assertEquals([it.pages.reserve(MIB / 2), it.count()], expected);
  }
});

Deno.test("SqlPages stops the store if its table is lost, but not for one corrupt page", () => {
  using it = setUp();
  let lostCount = 0;
  it.pages.onLost = () => lostCount++;
  it.state.failures.push("SQLITE_CORRUPT", "SQLITE_IOERR", "no such table");
  assertThrows(() => it.pages.read(1), CorruptedPageError);
  assertThrows(() => it.pages.read(1), Error, "IOERR");
  assertEquals(lostCount, 0);
  assertThrows(() => it.pages.read(1), MemberError);
  assertEquals(lostCount, 1);
});

Deno.test("SqlPages does not touch its successor's pages after close()", () => {
  using it = setUp();
  const { pages } = it;
  pages.close();
  it.open().write([[1, SMALL]]);
  const uses = [["read", 1], ["write", [[2, SMALL]]], ["delete", [1]], ["reset"], ["discard"]];
  for (const [method, value] of uses) assertThrows(() => pages[method](value), MemberError);
  assertEquals([pages.reserve(MIB / 4), it.count()], [true, 1]);
});

Deno.test("no write to full storage rolls back the transaction that a Durable Object keeps open", async () => {
  const large = new Uint8Array(MIB);
  const writes = {
    entry: (it) => it.append({ after: EMPTY_TIP, entryId: "a", bytes: large, takenMail: [] }),
    object: (it) => it.putObject("header", large),
    page: (it) => it.pages.write([[1, large]]),
  };
  for (const [name, write] of Object.entries(writes)) {
    using sqlite = new DatabaseSync(":memory:");
    const exec = (sql, ...values) => ({ toArray: () => sqlite.prepare(sql).all(...values) });
    const storage = { sql: { exec }, transactionSync: (work) => work(), sync() {} };
    const database = new SqlDatabase(storageDriver(storage), undefined, {});
    await database.readSnapshot();
    database.pages.reset();
    sqlite.exec("PRAGMA max_page_count = 20; BEGIN");
    await assertRejects(async () => await write(database), Error, "full");
    assert(sqlite.isTransaction, name);
  }
});
