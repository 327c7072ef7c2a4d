/** A paged file that has lost a page. The simulation loses pages of every kind. */
import {
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { hash } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openKv } from "../../../../src/extras/deno_kv/mod.ts";
import {
  compare,
  defragment,
  KvorumError,
  op,
  openStore,
  OutcomeUnknownError,
  restoreStore,
  salvageStore,
  StoreDataError,
} from "../../../../src/entries/serverless.ts";
import { CliRunner } from "../../../server/cli/fake_terminal.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { lacksSymlinks } from "../../../support/system.ts";
import { sized } from "../../../support/size.ts";

/** Large enough to have a page of its own. */
const MARKED = "MARKED".repeat(2_000);
const SQLITE_PAGE_BYTES = 4_096;

const paged = (path) => sqliteDatabase(path, { paged: true });

/** Runs `write` and a checkpoint, then `writeLater`, and deletes the page that holds `MARKED`. */
async function damagedFile(write, writeLater = (_client) => {}) {
  const path = `${tempDirectory()}/app.db`;
  {
    await using store = await openStore({ database: paged(path) });
    await store.client.put("draft", MARKED);
    await write(store.client);
    await store.client.put("settings", "1");
    await defragment(store.client);
    await writeLater(store.client);
  }
  loseMarkedPages(path);
  return path;
}

function loseMarkedPages(path) {
  using file = new DatabaseSync(path);
  file.exec(`DELETE FROM "kvorum:default:pages" WHERE instr(bytes, CAST('MARKED' AS BLOB))`);
}

async function contentOf(backup) {
  const path = `${tempDirectory()}/new.db`;
  await restoreStore(backup, { database: paged(path) });
  await using store = await openStore({ database: paged(path) });
  return (await store.client.range({ all: true })).kvs.map((kv) => `${kv.name}=${kv}`);
}

Deno.test("a store that has lost only an overwritten value compacts, warns and keeps serving", async () => {
  const path = await damagedFile((client) => client.put("draft", "new"));
  for (const key of ["first start", "second start"]) {
    const events = [];
    await using store = await openStore({
      database: paged(path),
      onEvent: ({ type }) => events.push(type),
    });
    const { client } = store;
    await client.compact((await client.put(key, "")).revision);
    const error = await assertRejects(() => defragment(client), Error, "salvage the store");
    assertEquals([error.code, events.includes("databaseWarning")], ["DATA_LOSS", true]);
    assertEquals([`${await client.get("draft")}`, `${await client.get("settings")}`], ["new", "1"]);
  }
  const { lostPages, lostKeys, backup } = await salvageStore({ database: paged(path) });
  assertEquals([lostPages.length, lostKeys], [1, []]);
  assertEquals(await contentOf(backup), [
    "draft=new",
    "first start=",
    "second start=",
    "settings=1",
  ]);
});

Deno.test("a key stays writable whichever of its overwritten values is lost", async () => {
  for (let lost = 0; lost < sized(3, 6); lost++) {
    const path = await damagedFile(async (client) => {
      for (let at = 0; at <= lost + 1; at++) await client.put("key", at === lost ? MARKED : "old");
    });
    const revisions = [];
    {
      await using store = await openStore({ database: paged(path), onEvent() {} });
      for (let at = 0; at < 16; at++) {
        revisions.push((await store.client.put("key", `${at}`)).revision);
      }
    }
    await using store = await openStore({ database: paged(path), onEvent() {} });
    for (const [at, revision] of revisions.entries()) {
      assertEquals(`${await store.client.get("key", { revision })}`, `${at}`);
    }
  }
});

const PAGE_ADDERS = {
  "a large put": (client) => client.put("new", MARKED.repeat(4)),
  "a compaction": async (client, revision) => {
    await client.compact(revision, { physical: true });
    await defragment(client);
  },
};
for (const [name, call] of Object.entries(PAGE_ADDERS)) {
  Deno.test(`${name} stops no store, whichever page is lost`, async () => {
    const whole = `${tempDirectory()}/app.db`;
    let revision;
    {
      await using store = await openStore({ database: paged(whole) });
      await store.client.compact((await store.client.put("draft", MARKED)).revision);
      for (const text of ["1", "2", "3"]) ({ revision } = await store.client.put("settings", text));
      await defragment(store.client);
    }
    using source = new DatabaseSync(whole);
    const pages = source.prepare(`SELECT rowid AS id FROM "kvorum:default:pages"`).all();
    const codes = new Set();
    for (const { id } of pages) {
      const path = `${whole}.${id}`;
      copyFileSync(whole, path);
      {
        using file = new DatabaseSync(path);
        file.exec(`DELETE FROM "kvorum:default:pages" WHERE rowid = ${id}`);
      }
      const events = [];
      for (const step of [call, (client) => defragment(client)]) {
        const onEvent = (event) => events.push(event);
        await using store = await openStore({ database: paged(path), onEvent });
        await step(store.client, revision).catch(({ code }) => codes.add(code));
      }
      assertEquals(events.filter(({ type }) => type === "failed"), []);
    }
    assertEquals(codes, new Set(["DATA_LOSS"]));
  });
}

Deno.test("a range that reaches a lost page only after its transaction's delete stops no store", async () => {
  const path = await damagedFile((client) =>
    client.txn().do(...["a", "b", "c"].map((key) => op.put(key, ""))).commit()
  );
  const open = () => openStore({ database: paged(path), onEvent() {} });
  {
    await using store = await open();
    const txn = store.client.txn().do(
      op.delete({ from: "a", to: "d" }),
      op.range({ all: true }, { limit: 1 }),
    );
    await assertRejects(() => txn.commit(), OutcomeUnknownError);
    await store.client.put("settings", "2");
  }
  await using store = await open();
  assertEquals([await store.client.get("a"), `${await store.client.get("settings")}`], [null, "2"]);
});

Deno.test("a watcher receives a write that follows a lost page", async () => {
  const path = `${tempDirectory()}/app.db`;
  {
    await using store = await openStore({ database: paged(path) });
    await store.client.put("draft", MARKED);
    await defragment(store.client);
  }
  loseMarkedPages(path);
  await using store = await openStore({ database: paged(path), onEvent() {} });
  const watch = store.client.watch("key");
  await watch.opened;
  const { revision } = await store.client.txn().do(op.put("key", ""), op.put("other", "")).commit();
  for await (const { events } of watch) {
    assertEquals(events.map(({ kv }) => kv.modRevision), [revision]);
    break;
  }
});

const ALL_EXIST = { wire: { ...compare.exists("a").wire, rangeEnd: Uint8Array.of(0) } };
const CHANGE = op.put("settings", "changed");
const overwrite = (client) => client.put("draft", "new");
const withKv = (use) => async (client) => {
  using kv = await openKv(client);
  await use(kv);
};
const setEntry = withKv((kv) => kv.set(["entry"], MARKED));

/** Each write, and what the store held besides "draft" before it lost the pages. */
const NEEDING_LOST_PAGE = {
  "a put": [overwrite],
  "a delete": [(it) => it.delete({ all: true })],
  "a comparison": [(it) => it.txn().when(compare.exists("draft")).do(CHANGE).commit()],
  "a comparison of a range": [
    (it) => it.txn().when(ALL_EXIST).do(CHANGE).commit(),
  ],
  "a get in a write": [(it) => it.txn().do(CHANGE, op.get("draft")).commit()],
  "a list of keys in a write": [
    (it) => it.txn().do(CHANGE, op.range({ all: true }, { keysOnly: true })).commit(),
  ],
  "a get of history in a write": [
    (it) => it.txn().do(CHANGE, op.get("draft", { revision: 2 })).commit(),
    overwrite,
  ],
  "a set of Deno KV": [withKv((kv) => kv.set(["entry"], 1)), setEntry],
  "a check of Deno KV": [
    withKv((kv) =>
      kv.atomic().check({ key: ["entry"], versionstamp: null }).set(["other"], 1).commit()
    ),
    setEntry,
  ],
};

for (const [title, [write, prepare = () => {}]] of Object.entries(NEEDING_LOST_PAGE)) {
  Deno.test(`${title} that needs a lost page is rejected, and the store stays open`, async () => {
    const path = await damagedFile(prepare);
    await using store = await openStore({ database: paged(path), onEvent() {} });
    const { client } = store;
    const error = await assertRejects(() => write(client), Error, "Cannot read page");
    if (prepare !== setEntry) assertEquals(error.code, "DATA_LOSS");
    assertEquals((await client.put("settings", "2", { previous: true })).previous?.text(), "1");
  });
}

Deno.test("salvageStore() stops before a log entry that needs a lost page", async () => {
  const path = await damagedFile(() => {}, async (client) => {
    for (const key of ["before", "draft", "later"]) await client.put(key, "new");
  });
  await assertRejects(() => openStore({ database: paged(path), onEvent() {} }), StoreDataError);
  const { lostEntryCount, revision, backup } = await salvageStore({ database: paged(path) });
  assertEquals([lostEntryCount, revision], [2, 4]);
  assertEquals(await contentOf(backup), ["before=new", "settings=1"]);
});

Deno.test("salvageStore() does not convert a store that is held in memory", async () => {
  const path = `${tempDirectory()}/app.db`;
  await (await openStore({ database: sqliteDatabase(path) })).close();
  await assertRejects(() => salvageStore({ database: paged(path) }), StoreDataError, "not paged");
  await (await openStore({ database: sqliteDatabase(path) })).close();
});

/** A closed store with these keys in its checkpoint, and `logged` in its log. */
async function intactFile(keys, logged = {}) {
  const path = `${tempDirectory()}/app.db`;
  await using store = await openStore({ database: paged(path) });
  for (const [key, value] of Object.entries(keys)) await store.client.put(key, value);
  await defragment(store.client);
  for (const [key, value] of Object.entries(logged)) await store.client.put(key, value);
  return path;
}

/** The names and the content of the files in the directory of `path`. */
function filesBeside(path) {
  const directory = path.slice(0, path.lastIndexOf("/"));
  const hashOf = (name) => hash("sha256", Deno.readFileSync(`${directory}/${name}`));
  return [...Deno.readDirSync(directory)].map(({ name }) => `${name} ${hashOf(name)}`).sort();
}

/** Zeroes the SQLite page that holds `text` first. */
function zeroPageWith(path, text) {
  const bytes = readFileSync(path);
  const start = Math.floor(bytes.indexOf(text) / SQLITE_PAGE_BYTES) * SQLITE_PAGE_BYTES;
  Deno.writeFileSync(path, bytes.fill(0, start, start + SQLITE_PAGE_BYTES));
}

Deno.test("salvageStore() saves the keys that a truncated file still holds", async () => {
  const path = await intactFile({ a: "1", large: "x".repeat(100_000), z: "2" });
  Deno.truncateSync(path, Deno.statSync(path).size - 50_000);
  const before = filesBeside(path);
  const { lostKeys, backup } = await salvageStore({ database: paged(path) });
  assertEquals(lostKeys.map(({ from }) => new TextDecoder().decode(from)), ["large"]);
  assertEquals(await contentOf(backup), ["a=1", "z=2"]);
  assertEquals(filesBeside(path), before);
});

Deno.test("salvageStore() stops before a log entry that SQLite cannot read", async () => {
  const path = await intactFile({ a: "1" }, { b: "2", large: ".".repeat(8_000) + MARKED, c: "3" });
  zeroPageWith(path, "MARKED");
  const { lostEntryCount, backup } = await salvageStore({ database: paged(path) });
  assertEquals([lostEntryCount, await contentOf(backup)], [2, ["a=1", "b=2"]]);
});

Deno.test("salvageStore() leaves out a key whose lease is lost, because it would never expire", async () => {
  const path = await intactFile({ plain: "1" });
  let leaseHex;
  {
    await using store = await openStore({ database: paged(path) });
    const { id } = await store.client.leases.grant(3_600);
    leaseHex = id.toString(16).padStart(16, "0");
    await store.client.put("leased", "MARKED", { lease: id });
    await defragment(store.client);
  }
  {
    using file = new DatabaseSync(path);
    file.exec(`DELETE FROM "kvorum:default:pages"
      WHERE instr(bytes, x'${leaseHex}') AND NOT instr(bytes, CAST('MARKED' AS BLOB))`);
  }
  const { lostKeys, backup } = await salvageStore({ database: paged(path) });
  assertEquals(lostKeys.map(({ from }) => new TextDecoder().decode(from)), ["leased"]);
  assertEquals(await contentOf(backup), ["plain=1"]);
});

Deno.test("salvageStore() first rolls back a commit that a crash interrupted", async () => {
  const path = await intactFile({ a: "1" });
  const crashed = `${tempDirectory()}/app.db`;
  {
    using file = new DatabaseSync(path);
    // A change that exceeds the cache reaches the file before its commit.
    file.exec(
      `PRAGMA cache_size = 1; BEGIN; UPDATE "kvorum:default:pages" SET bytes = zeroblob(99999)`,
    );
    for (const end of ["", "-journal"]) Deno.copyFileSync(path + end, crashed + end);
  }
  assertEquals(await contentOf((await salvageStore({ database: paged(crashed) })).backup), ["a=1"]);
});

const UNSALVAGEABLE = {
  "a missing file": [Deno.removeSync, KvorumError, /there is no SQLite file at/],
  "an empty file": [
    (path) => {
      Deno.removeSync(`${path}-journal`);
      Deno.truncateSync(path);
    },
    StoreDataError,
    /has no store of that name/,
  ],
  "a corrupt first page": [
    (path) => zeroPageWith(path, "SQLite format"),
    StoreDataError,
    /the start of its database is unreadable.*not a database\. Restore a backup/,
  ],
  "a corrupt checkpoint": [
    (path) => {
      using file = new DatabaseSync(path);
      file.exec('DELETE FROM "kvorum:default:blobs"');
    },
    StoreDataError,
    /its checkpoint is unreadable.*Restore a backup/,
  ],
};

for (const [title, [damage, type, message]] of Object.entries(UNSALVAGEABLE)) {
  Deno.test(`salvageStore() explains ${title}, and changes no file`, async () => {
    const path = await intactFile({ a: "1" });
    Deno.removeSync(`${path}-reserve`);
    damage(path);
    const before = filesBeside(path);
    const error = await assertRejects(() => salvageStore({ database: paged(path) }), type);
    assertMatch(error.message, message);
    assertEquals(filesBeside(path), before);
  });
}

Deno.test("salvageStore() keeps a store from opening the file until its backup has ended", async () => {
  const path = await intactFile({ a: "1" });
  const { backup } = await salvageStore({ database: paged(path) });
  using other = new DatabaseSync(path);
  assertThrows(() => other.exec("BEGIN EXCLUSIVE"), Error, "locked");
  await backup.cancel();
  other.exec("BEGIN EXCLUSIVE");
});

Deno.test("the snapshot commands explain a wrong name or target, and change no file", {
  ignore: lacksSymlinks(),
}, async () => {
  const cli = new CliRunner("http://127.0.0.1:1");
  const path = await intactFile({ a: "1" });
  Deno.symlinkSync(path, `${path}.link`);
  const before = filesBeside(path);
  for (
    const [words, message] of [
      ["salvage --backend-name=other", "has no store of that name"],
      [`salvage ${path}`, "the store's own file"],
      [`save ${path}.link --backend-paged`, "the store's own file"],
    ]
  ) assertStringIncludes(await cli.fails(`snapshot ${words} --backend=sqlite:${path}`), message);
  assertEquals(filesBeside(path), before);
  await using _store = await openStore({ database: paged(path) });
  assertStringIncludes(await cli.fails(`snapshot salvage --backend=sqlite:${path}`), "is in use");
});

Deno.test("kvorum snapshot salvage lists the lost keys, and saves the others", async () => {
  const cli = new CliRunner("http://127.0.0.1:1");
  const path = await damagedFile(() => {});
  for (const file of ["", ` ${path}.snapshot`]) {
    const { code, text } = await cli.run(
      `snapshot salvage${file} --backend=sqlite:${path}`.split(" "),
    );
    assertEquals(code, 1);
    assertStringIncludes(text, 'Lost keys: from "draft" to "draft\\u0000"');
  }
  assertEquals(await contentOf(await Deno.readFile(`${path}.snapshot`)), ["settings=1"]);
  const intact = `${tempDirectory()}/intact.db`;
  await (await openStore({ database: paged(intact) })).close();
  assertStringIncludes(
    await cli.succeeds(`snapshot salvage --backend=sqlite:${intact}`),
    "pages: 0",
  );
  assertStringIncludes(
    await cli.fails(`snapshot salvage --backend=sqlite:${path}x`),
    "Cannot open",
  );
});
