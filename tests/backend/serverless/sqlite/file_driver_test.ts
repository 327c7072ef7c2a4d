import { assertEquals, assertRejects } from "@std/assert";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";
import { DatabaseRejectedError } from "../../../../src/backend/serverless/errors.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

/** SQLite's number for `synchronous = FULL`. */
const FULL = 2;

Deno.test("FileDriver commits with a synced rollback journal, in a private file", async () => {
  const path = `${tempDirectory()}/store.db`;
  const driver = new FileDriver(path);
  try {
    const settings = await driver.transaction("write", (query) => {
      query("CREATE TABLE t (id INTEGER)");
      const names = ["synchronous", "journal_mode", "fullfsync"];
      return names.map((name) => query(`PRAGMA ${name}`)[0][name]);
    });
    assertEquals(settings, [FULL, "truncate", 1]);
  } finally {
    driver.close();
  }
  if (Deno.build.os === "windows") return;
  for (const file of [path, `${path}-journal`]) {
    assertEquals(Deno.statSync(file).mode! & 0o777, 0o600);
  }
});

Deno.test("FileDriver reads without its lock file, but names that file when it refuses a write", async () => {
  const path = `${tempDirectory()}/store.db`;
  const driver = new FileDriver(path);
  try {
    await driver.transaction("write", (query) => query("CREATE TABLE t (id INTEGER)"));
    Deno.removeSync(`${path}-lock`);
    Deno.mkdirSync(`${path}-lock`);
    const insert = () => driver.transaction("write", (query) => query("INSERT INTO t VALUES (1)"));
    await assertRejects(insert, DatabaseRejectedError, "store.db-lock");
    assertEquals(await driver.transaction("read", (query) => query("SELECT * FROM t")), []);
    Deno.removeSync(`${path}-lock`);
    await insert();
  } finally {
    driver.close();
  }
});

Deno.test("FileDriver gives its lock file the mode of a database that a group shares", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const path = `${tempDirectory()}/store.db`;
  const driver = new FileDriver(path);
  try {
    await driver.transaction("write", (query) => query("CREATE TABLE t (id INTEGER)"));
    assertEquals(Deno.statSync(`${path}-lock`).mode! & 0o777, 0o600);
    Deno.chmodSync(path, 0o660);
    await driver.transaction("write", (query) => query("INSERT INTO t VALUES (1)"));
    assertEquals(Deno.statSync(`${path}-lock`).mode! & 0o777, 0o660);
  } finally {
    driver.close();
  }
});
