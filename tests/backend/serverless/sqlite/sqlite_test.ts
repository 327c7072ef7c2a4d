import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { existsSync } from "node:fs";
import { relative } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { openStore, StoreDataError } from "../../../../src/host/serverless/mod.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { connect, KvorumError } from "../../../../src/client/mod.ts";
import { run } from "../../../../tools/release/npm_package.ts";
import { npmProgram } from "../../../runtimes/npm_program.ts";
import { node, RUNTIMES, runtimesIgnored } from "../../../runtimes/runtimes.ts";
import { installedPackage } from "../../../support/bundle_program.ts";
import { IS_PACKED, sized } from "../../../support/size.ts";
import { SEED } from "../../../support/seed.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { until } from "../../../support/until.ts";
import { checkDatabase } from "../database_suite.ts";
import { serveBackend } from "../serve_backend.ts";

const PROGRAM = fileURLToPath(new URL("program.ts", import.meta.url));

function newPath(): string {
  return `${tempDirectory()}/store.db`;
}

function open(path: string) {
  return openStore({ database: sqliteDatabase(path), openTimeoutMs: 5_000, onEvent: () => {} });
}

/** The test program as a script for Node and Bun, on the source or on the package. */
async function portableProgram(): Promise<string> {
  const path = `${IS_PACKED ? await installedPackage() : tempDirectory()}/program.mjs`;
  if (!IS_PACKED) await run(Deno.execPath(), ["bundle", "--quiet", `--output=${path}`, PROGRAM]);
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const flags = ["--target=es2022", "--allow-overwrite", "--log-level=error", `--outfile=${path}`];
  await run(esbuild, [IS_PACKED ? PROGRAM : path, ...flags]);
  return path;
}

Deno.test("sqliteDatabase() keeps the contract", async (t) => {
  const path = newPath();
  await checkDatabase(t, (name) => sqliteDatabase(path, { name }));
});

Deno.test("Node, Bun and Deno share a SQLite file", { ignore: runtimesIgnored }, async (t) => {
  const program = await portableProgram();
  const runtimes = await Promise.all(RUNTIMES.map(([, executable]) => executable()));
  for (const [at, [name]] of RUNTIMES.entries()) {
    await t.step(`${name} passes the adapter suite`, async () => {
      assertMatch(await run(runtimes[at], [program, "suite", newPath()]), /^\d\d passed/);
    });
  }
  await t.step("a runtime that cannot take a flock opens no file", async () => {
    const oldDeno = await npmProgram("@deno/linux-x64-glibc", "2.5.6", "deno");
    const sandbox = ["--permission", "--allow-fs-read=*", "--allow-fs-write=*"];
    const path = newPath();
    for (const kind of ["count", "paged"]) {
      const args = [program, kind, path, "2"];
      await assertRejects(
        () => run(oldDeno, ["run", "--no-lock", "-A", ...args]),
        Error,
        "Deno 2.7",
      );
      const executable = await node();
      await assertRejects(() => run(executable, [...sandbox, ...args]), Error, "--allow-ffi");
      await assertRejects(
        () => run(executable, ["--no-experimental-ffi", ...args]),
        Error,
        "node:ffi",
      );
    }
    assertEquals(existsSync(path), false);
    await run(await node(), [...sandbox, "--allow-ffi", program, "paged", path, "2"]);
    await using store = await openStore({ database: sqliteDatabase(path, { paged: true }) });
    assertEquals((await store.client.get("count"))?.text(), "2");
  });
  await t.step("processes that create the file at once count under one lock", async () => {
    const path = newPath();
    const oldDeno = await npmProgram("@deno/linux-x64-glibc", "2.7.1", "deno");
    await Promise.all([
      run(oldDeno, ["run", "--no-lock", "-A", program, "count", path, "10"]),
      ...runtimes.map((runtime) => run(runtime, [program, "count", path, "10"])),
      run(Deno.execPath(), ["run", "-A", PROGRAM, "count", path, "10"]),
    ]);
    await using store = await open(path);
    assertEquals((await store.client.get("count"))?.text(), `${10 * (runtimes.length + 2)}`);
  });
});

Deno.test("kvorum serve --backend sqlite:PATH shares the file with a program", async () => {
  const path = newPath();
  await using server = await serveBackend(["--backend", `sqlite:${path}`]);
  await using remote = connect(server.clientUrl);
  await using store = await open(path);
  await using watch = remote.watch("k");
  await watch.opened();
  const { revision } = await store.client.put("k", "v");
  assertEquals((await watch[Symbol.asyncIterator]().next()).value?.revision, revision);
  assertEquals(Deno.statSync(path).mode! & 0o777, 0o600);
});

Deno.test("kvorum serve --backend sqlite:LINK opens the link's target", async () => {
  const [path, link] = [newPath(), newPath()];
  await using store = await open(path);
  await Deno.symlink(path, link);
  await using server = await serveBackend(["--backend", `sqlite:${link}`]);
  await using remote = connect(server.clientUrl);
  await remote.put("k", "v");
  assertEquals((await store.client.get("k"))?.text(), "v");
});

Deno.test("a corrupt SQLite file is reported, and never read as an older store", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    for (let i = 1; i <= 40; i++) await store.client.put(`key/${i % 8}`, `${i}`.repeat(100));
  }
  const intact = Deno.readFileSync(path);
  const prng = new SeededPrng(SEED);
  const variants = [0, 100, 4_096, intact.length - 4_096].map((size) => intact.slice(0, size));
  // The number of tables on the schema page.
  variants.push(intact.with(104, 0));
  for (let page = 0; page < intact.length; page += 4_096) {
    variants.push(intact.slice().fill(0, page, page + 4_096));
  }
  const used = [...intact.keys()].filter((at) => intact[at] !== 0);
  for (let i = 0; i < sized(100, 3_000); i++) {
    const at = used[prng.between(0, used.length)];
    variants.push(intact.with(at, intact[at] ^ 1 << prng.between(0, 8)));
  }
  let reportedCount = 0;
  for (const variant of variants) {
    Deno.writeFileSync(path, variant);
    Deno.writeFileSync(`${path}-journal`, new Uint8Array());
    try {
      await using store = await open(path);
      const { revision, kvs } = await store.client.range({ prefix: "key/" });
      assertEquals([revision, kvs.length, kvs[0].text()], [41, 8, "40".repeat(100)]);
    } catch (error) {
      // A flipped bit in the header can also mark the file as being in WAL mode.
      if (!(error instanceof StoreDataError || /WAL mode/.test(`${error}`))) throw error;
      reportedCount++;
    }
  }
  assert(reportedCount > variants.length / 2);
});

Deno.test("a changed head row is reported, although it is still valid JSON", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    await store.client.put("a", "");
  }
  {
    using database = new DatabaseSync(path);
    database.exec(`UPDATE "kvorum:default:head" SET json = json_set(json, '$.index', 1000)`);
  }
  await assertRejects(() => open(path), StoreDataError, "the head row fails its checksum");
});

Deno.test("a changed, shortened or missing row of a snapshot is reported", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    // One revision is in one segment, which here needs two rows.
    await store.client.put("a", new Uint8Array(900_000));
    await store.client.put("b", new Uint8Array(1_400_000));
  }
  const intact = Deno.readFileSync(path);
  const blobs = '"kvorum:default:blobs"';
  const sql = (statement: string, ...values: (Uint8Array | number)[]) => {
    using database = new DatabaseSync(path);
    return database.prepare(statement).all(...values) as { id: number; bytes: Uint8Array }[];
  };
  const rows = sql(`SELECT rowid AS id, bytes FROM ${blobs} WHERE name LIKE '2/%'`);
  assertEquals(rows.length, 4);
  for (const { id, bytes } of rows) {
    const middle = bytes.length >> 1;
    for (const variant of [bytes.with(middle, bytes[middle] ^ 1), bytes.slice(0, -1), null]) {
      Deno.writeFileSync(path, intact);
      if (variant === null) sql(`DELETE FROM ${blobs} WHERE rowid = ?`, id);
      else sql(`UPDATE ${blobs} SET bytes = ? WHERE rowid = ?`, variant, id);
      await assertRejects(() => open(path), StoreDataError);
    }
  }
});

Deno.test("a store stops when its SQLite file is replaced", async () => {
  const path = newPath();
  await using store = await open(path);
  await store.client.put("k", "v");
  Deno.copyFileSync(path, `${path}.copy`);
  Deno.renameSync(`${path}.copy`, path);
  await assertRejects(() => store.client.get("k", { deadlineMs: 200 }), KvorumError);
  assertMatch(`${await store.closed}`, /deleted or replaced/);
});

Deno.test("a store waits for another connection's lock and leaves its tables alone", async () => {
  const path = newPath();
  using other = new DatabaseSync(path);
  other.exec("CREATE TABLE orders (id)");
  await using store = await open(path);
  other.exec("BEGIN EXCLUSIVE; INSERT INTO orders VALUES (1)");
  setTimeout(() => other.exec("COMMIT"), 50);
  assertEquals((await store.client.put("k", "v")).revision, 2);
  assertEquals(other.prepare("SELECT * FROM orders").all().length, 1);
});

Deno.test("a store rejects writes while another program has its file in WAL mode", async () => {
  const path = newPath();
  const setMode = (mode: string) => {
    using other = new DatabaseSync(path);
    other.exec(`PRAGMA journal_mode = ${mode}`);
  };
  await using store = await open(path);
  await store.client.put("k", "before");
  setMode("WAL");
  await assertRejects(() => store.client.put("k", "during"), KvorumError, "WAL mode");
  setMode("DELETE");
  assertEquals((await store.client.put("k", "after")).revision, 3);
});

Deno.test("sqliteDatabase() reads every form of a file: URI as the same file", async () => {
  const path = `${tempDirectory()}/my store.db`;
  const uris = [path, `//${path}`, relative(".", path)].map((it) => `file:${encodeURI(it)}`);
  for (const [at, form] of [path, ...uris].entries()) {
    await using store = await open(form);
    assertEquals((await store.client.put("k", "v")).revision, at + 2);
  }
  assertThrows(() => sqliteDatabase("file::memory:"), TypeError, "must name a file");
  assertThrows(() => sqliteDatabase(`file://${path}?mode=ro`), TypeError, "not supported");
});

Deno.test("sqliteDatabase() rejects a misplaced name instead of using the default store", () => {
  assertThrows(() => sqliteDatabase("app.db", "ada" as never), TypeError, "{ name:");
  assertThrows(() => sqliteDatabase("app.db", { store: "ada" } as never), TypeError, "Unknown");
});

Deno.test("sqliteDatabase() names what is wrong with a path", async () => {
  assertThrows(() => sqliteDatabase(":memory:"), TypeError, "must name a file");
  assertThrows(() => sqliteDatabase("sqlite:app.db"), TypeError, 'omit the prefix "sqlite:"');
  assertThrows(() => sqliteDatabase(undefined as never), TypeError, "must name a file");
  const path = newPath();
  await assertRejects(() => open(`${path}/store.db`), KvorumError, "directory does not exist");
  await assertRejects(() => open(tempDirectory()), KvorumError, "it is a directory");
  Deno.symlinkSync(path, `${path}.link`);
  await assertRejects(() => open(`${path}.link`), KvorumError, "link to a missing file");
  Deno.writeTextFileSync(path, "not a database, and longer than a header ".repeat(5));
  await assertRejects(() => open(path), StoreDataError, "not a database");
  const walPath = newPath();
  using wal = new DatabaseSync(walPath);
  wal.exec("PRAGMA journal_mode = WAL");
  await assertRejects(() => open(walPath), KvorumError, "WAL mode");
});

Deno.test("a path that Deno denies is reported as a rejection, not retried", {
  permissions: "none",
}, async () => {
  const error = await assertRejects(() => open("/denied/store.db"), KvorumError, "access to");
  assertEquals(error.code, "FAILED_PRECONDITION");
});

Deno.test("a SQLite file that was emptied is reported, also through a symbolic link", async () => {
  const [path, link] = [newPath(), newPath()];
  await (await open(path)).close();
  await Deno.symlink(path, link);
  await Deno.truncate(path);
  await assertRejects(async () => (await open(link)).close(), StoreDataError, "the file is empty");
});

Deno.test("a store is notified of writes again after another program deletes its journal", async () => {
  const path = newPath();
  await using writer = await open(path);
  const events: string[] = [];
  await using store = await openStore({
    database: sqliteDatabase(path),
    onEvent: ({ type }) => events.push(type),
  });
  const watch = store.client.watch("key", { startRevision: 1 })[Symbol.asyncIterator]();
  await writer.client.put("key", "1");
  await watch.next();
  // The watch may have received that write before the store subscribed.
  await until(() => {
    const other = new DatabaseSync(path);
    // In SQLite's default mode, every write deletes the journal.
    other.exec("PRAGMA busy_timeout = 5000; VACUUM");
    other.close();
    return events.includes("notificationsLost");
  });
  // The new subscription creates the journal that it watches.
  await until(() => existsSync(`${path}-journal`));
  await writer.client.put("key", "2");
  assertEquals((await watch.next()).value?.events[0].kv.text(), "2");
  await watch.return?.();
});

Deno.test("openStore() reports a permanent failure of SQLite instead of retrying", async () => {
  const failure = (database, text: string) =>
    assertRejects(() => openStore({ database, openTimeoutMs: 500 }), KvorumError, text);
  for (const paged of [false, true]) {
    const database = sqliteDatabase(newPath(), { paged });
    await (await openStore({ database })).close();
    assertEquals((await failure(database, "closed")).code, "FAILED_PRECONDITION");
  }
  const loop = newPath();
  Deno.symlinkSync(loop, loop);
  assertEquals((await failure(sqliteDatabase(loop), "link")).code, "FAILED_PRECONDITION");
});
