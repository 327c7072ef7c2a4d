/** A SQLite file after a crash, without space, and truncated. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";
import * as files from "../../../../src/backend/serverless/adapters/sqlite/files.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { DatabaseUnavailableError } from "../../../../src/backend/serverless/errors.ts";
import { openStore, StoreDataError } from "../../../../src/host/serverless/mod.ts";
import { ownDenoCache } from "../../../support/own_deno_cache.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const PROGRAM = fileURLToPath(new URL("fault_program.ts", import.meta.url));

function open(path: string) {
  return openStore({ database: sqliteDatabase(path), onEvent: () => {} });
}

/**
 * Runs the program with a limit on the size of its files, which SQLite reports as it does a quota.
 */
async function runProgram(
  mode: string,
  path: string,
  limitKiB: number | "unlimited" = "unlimited",
) {
  const script = `trap '' XFSZ; ulimit -f ${limitKiB}; exec "$@"`;
  const deno = [Deno.execPath(), "run", "-qA", "--no-code-cache", PROGRAM, mode, path];
  const args = ["-c", script, "-", ...deno];
  const { stdout, stderr } = await new Deno.Command("bash", { args, env: ownDenoCache() }).output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

/** A group that this process may give to its files, other than its primary one if it has any. */
async function otherGroup(): Promise<number> {
  if (Deno.uid() === 0) return 61_000;
  const { stdout } = await new Deno.Command("id", { args: ["-G"] }).output();
  return Number(new TextDecoder().decode(stdout).trim().split(" ").at(-1));
}

Deno.test("a SQLite file's journal keeps its group and mode after a crash", async () => {
  const path = `${tempDirectory()}/store.db`;
  const group = await otherGroup();
  await (await open(path)).close();
  for (const file of [path, `${path}-journal`]) {
    Deno.chownSync(file, null, group);
    Deno.chmodSync(file, 0o660);
  }
  await runProgram("crash", path);
  assert(Deno.statSync(`${path}-journal`).size > 0);
  await using store = await open(path);
  await store.client.put("k", "v");
  const { gid, mode } = Deno.statSync(`${path}-journal`);
  assertEquals([gid, mode! & 0o777], [group, 0o660]);
});

Deno.test("a process keeps its lock on a SQLite file while it inspects and watches the file", async () => {
  const path = `${tempDirectory()}/store.db`;
  const owner = new FileDriver(path, true);
  await owner.transaction("write", (query) => query("CREATE TABLE t (id INTEGER)"));
  const changed = Promise.withResolvers<void>();
  const watcher = owner.watch(changed.resolve, changed.reject);
  try {
    await owner.transaction("write", (query) => query("INSERT INTO t VALUES (1)"));
    await changed.promise;
    const { createPrivateFile, prepareJournal, shareCompanions, truncationOf } = files;
    for (const inspect of [createPrivateFile, prepareJournal, shareCompanions, truncationOf]) {
      inspect(path);
    }
    for (const file of files.lockFilesOf(path)) files.prepareLockFile(file, path);
    files.lackOfSpace(path, 1);
    const read = `import { DatabaseSync } from "node:sqlite";
      new DatabaseSync(Deno.args[0]).exec("SELECT * FROM t")`;
    const { stderr } = await new Deno.Command(Deno.execPath(), { args: ["eval", read, path] })
      .output();
    assertMatch(new TextDecoder().decode(stderr), /database is locked/);
  } finally {
    watcher.stop();
    owner.close();
  }
});

Deno.test("a SQLite store names a lack of space, and works once there is space", async () => {
  const directory = tempDirectory();
  const path = `${directory}/store.db`;
  // Fills Deno's caches, which the limit would keep it from writing.
  assertEquals(await runProgram("put", `${tempDirectory()}/other.db`), "written\n");
  for (const [mode, limitKiB] of [["put", 0], ["put", 2], ["put", 8], ["fill", 300]] as const) {
    assertMatch(await runProgram(mode, path, limitKiB), /^FAILED_PRECONDITION: .*size limit/);
  }
  await using store = await open(path);
  assertEquals((await store.client.get("key"))?.value.length, 20_000);
  await store.client.put("key", "v");
  const names = [...Deno.readDirSync(directory)].map(({ name }) => name);
  assertEquals(names.sort(), ["store.db", "store.db-flock", "store.db-journal", "store.db-lock"]);
});

Deno.test("without space, SQLite rejects only the write after an I/O error of unknown effect", async () => {
  const path = `${tempDirectory()}/store.db`;
  assertEquals(await runProgram("put", path), "written\n");
  const limitKiB = Math.ceil(Deno.statSync(path).size / 1_024);
  assertEquals(await runProgram("sync", path, limitKiB), "Error\nDatabaseRejectedError\n");
});

Deno.test("a SQLite file that was truncated to almost nothing is reported", async () => {
  const original = `${tempDirectory()}/store.db`;
  await (await open(original)).close();
  await runProgram("crash", original);
  await Promise.all([0, 1, 16, 99].map(async (size) => {
    const path = `${original}.${size}`;
    Deno.writeFileSync(path, Deno.readFileSync(original).subarray(0, size));
    if (size === 0) Deno.copyFileSync(`${original}-journal`, `${path}-journal`);
    await assertRejects(() => open(path), StoreDataError, "is corrupt");
    assertEquals(Deno.statSync(path).size, size);
  }));
});

Deno.test("a paged file without space serves reads and deletes, and then writes again", async () => {
  // Fills Deno's caches, which the limit would keep it from writing.
  await runProgram("put", `${tempDirectory()}/other.db`);
  const output = await runProgram("paged", `${tempDirectory()}/store.db`, 20_000);
  assertEquals(output, "100000\nwritten\n");
});

Deno.test("a SQLite file that stays locked is an outage that names the lock", async () => {
  const path = `${tempDirectory()}/store.db`;
  using stack = new DisposableStack();
  const driver = stack.adopt(new FileDriver(path), (it) => it.close());
  await driver.transaction("write", (query) => query("CREATE TABLE t (id)"));
  const insert = () => driver.transaction("write", (query) => query("INSERT INTO t VALUES (1)"));
  using other = new DatabaseSync(path);
  // Each reading of the clock skips a second of the wait for the lock.
  let nowMs = performance.now();
  performance.now = () => nowMs += 1_000;
  stack.defer(() => delete performance.now);
  for (const lock of ["BEGIN EXCLUSIVE", "BEGIN; SELECT * FROM t"]) {
    other.exec(lock);
    await assertRejects(insert, DatabaseUnavailableError, "has locked the file");
    other.exec("COMMIT");
    await insert();
  }
  assertEquals(other.prepare("SELECT * FROM t").all().length, 2);
});
