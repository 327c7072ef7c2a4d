/** A paged store in a SQLite file. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { BLOB_BYTES_MAX } from "../../../../src/backend/serverless/adapters/sql_driver.ts";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openKv } from "../../../../src/extras/deno_kv/mod.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { restoreMachine } from "../../../../src/host/serverless/backup.ts";
import {
  databaseCreate,
  databaseList,
  DatabaseRejectedError,
  defragment,
  hashKv,
  type KvorumClient,
  KvorumError,
  op,
  openStore,
  restoreStore,
  snapshot,
  status,
  StoreDataError,
  type StoreOptions,
  streamRange,
} from "../../../../src/entries/serverless.ts";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { LEVEL } from "../../../../src/base/level.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const MIB = 1_048_576;

const newPath = () => `${tempDirectory()}/store.db`;
const paged = (path: string) => sqliteDatabase(path, { paged: true, cacheBytes: 65_536 });
const keyOf = (i: number) => `key/${`${i}`.padStart(5, "0")}`;
const backupOf = (client: KvorumClient) => new Response(snapshot(client)).bytes();

function open(path: string, options: StoreOptions = {}) {
  return openStore({ database: paged(path), onEvent() {}, ...options });
}

async function fill(client: KvorumClient, count: number, valueBytes: number): Promise<void> {
  const perTxn = Math.min(100, Math.floor(MIB / valueBytes));
  for (let i = 0; i < count; i += perTxn) {
    const puts = Array.from(
      { length: Math.min(perTxn, count - i) },
      (_, j) => op.put(keyOf(i + j), `${i + j}`.padEnd(valueBytes)),
    );
    await client.txn().do(...puts).commit();
  }
}

function sql(path: string, statement: string) {
  const connection = new DatabaseSync(path);
  try {
    return connection.prepare(statement).all();
  } finally {
    connection.close();
  }
}

Deno.test("sqliteDatabase() checks the options of a paged store", () => {
  for (const options of [{ paged: 1 }, { cacheBytes: MIB }, { paged: true, cacheBytes: 10 }]) {
    assertThrows(() => sqliteDatabase("store.db", options as never), TypeError);
  }
});

Deno.test("a paged store keeps keys, history and leases across a restart", async () => {
  const path = newPath();
  let hash;
  {
    await using store = await open(path);
    await fill(store.client, 3_000, 500);
    await store.client.put(keyOf(0), "new", { ttlSeconds: 600 });
    hash = await hashKv(store.client);
  }
  await using store = await open(path);
  const { level, quotaBytes } = await status(store.client);
  assertEquals([level, quotaBytes], [LEVEL, 2 ** 30]);
  assertEquals((await hashKv(store.client)).hash, hash.hash);
  assertEquals((await store.client.get(keyOf(0), { revision: 2 }))?.text().trim(), "0");
  assert(store.nextDueMs !== null);
});

Deno.test("defragment() shrinks a paged file, unless it holds an application's table", async () => {
  for (const isShared of [false, true]) {
    const path = newPath();
    if (isShared) sql(path, "CREATE TABLE orders (id)");
    {
      await using store = await open(path);
      await fill(store.client, 80, 100_000);
      await store.client.delete({ prefix: "key/" });
      await store.client.compact((await store.client.put("kept", "1")).revision);
      await defragment(store.client);
      assertEquals(Deno.statSync(path).size < MIB / 4, !isShared);
      await store.client.put("later", "2");
    }
    await using store = await open(path);
    assertEquals((await store.client.range({ all: true })).kvs.map(String), ["1", "2"]);
  }
});

Deno.test("defragment() leaves a paged file the spare space that deleting needs", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    await fill(store.client, 40, 100_000);
    await defragment(store.client);
  }
  using file = new DatabaseSync(path);
  const query = 'SELECT total(length(bytes)) AS spare FROM "kvorum:default:pages" WHERE id < 0';
  assert(file.prepare(query).get().spare >= 1_000_000);
});

Deno.test("a paged file has one user", async () => {
  const path = newPath();
  {
    await using _owner = await open(path);
    await Promise.all(
      [paged(path), sqliteDatabase(path)].map((database) =>
        assertRejects(() => open(path, { database }), KvorumError, "a paged store allows only one")
      ),
    );
  }
  const shared = () => open(path, { database: sqliteDatabase(path) });
  await assertRejects(shared, StoreDataError, "it is paged");
});

Deno.test("a conversion that stops at any write leaves the whole store", async () => {
  const original = newPath();
  let hash;
  {
    await using store = await open(original, { database: sqliteDatabase(original) });
    await fill(store.client, 1_500, 800);
    await store.client.delete({ prefix: "key/001" });
    hash = (await hashKv(store.client)).hash;
  }
  const levels = new Set<number>();
  for (let writesLeft = 0, isDone = false; !isDone; writesLeft += writesLeft < 4 ? 1 : 7) {
    for (const failing of ["write", "putObject", "publishSnapshot", "trim", "deleteObjects"]) {
      if (failing !== "write" && writesLeft > 0) continue;
      const path = newPath();
      Deno.copyFileSync(original, path);
      // deno-lint-ignore no-explicit-any -- the pages are internal
      const database: any = paged(path);
      const target = failing === "write" ? database.pages : database;
      const [call, crash] = [target[failing].bind(target), database.close.bind(database)];
      let left = writesLeft;
      target[failing] = (...args: unknown[]) => (left-- === 0 && crash(), call(...args));
      const [first] = await Promise.allSettled([open(path, { database, openTimeoutMs: 0 })]);
      if (first.status === "fulfilled") await first.value.close();
      isDone ||= left >= 0;
      // Before the checkpoint is published, processes can still share the store.
      const [old] = await Promise.allSettled([open(path, { database: sqliteDatabase(path) })]);
      levels.add(old.status === "fulfilled" ? 3 : 4);
      if (old.status === "fulfilled") {
        assertEquals((await hashKv(old.value.client)).hash, hash);
        await old.value.close();
      }
      await using store = await open(path);
      assertEquals((await hashKv(store.client)).hash, hash);
    }
    writesLeft *= 2;
  }
  assertEquals(levels, new Set([3, 4]));
});

Deno.test("a store that opens in memory deletes the pages of an unfinished conversion", async () => {
  const path = newPath();
  const pageTables = () => sql(path, "SELECT 1 FROM sqlite_master WHERE name LIKE '%:pages'");
  // As in a Durable Object, the store converts only on request.
  const owned = () =>
    new SqlDatabase(new FileDriver(path, true), undefined, { isDefault: false, converts: false });
  {
    await using store = await open(path, { database: owned() });
    await fill(store.client, 300, 800);
  }
  const database = paged(path);
  database.publishSnapshot = () => Promise.reject(new DatabaseRejectedError("the process crashed"));
  await assertRejects(() => open(path, { database }), KvorumError, "crashed");
  for (const [isRejected, tableCount] of [[true, 1], [false, 0]] as const) {
    const [database, events] = [owned(), [] as string[]];
    if (isRejected) database.pages!.discard = () => assert(false, "the storage is read-only");
    {
      await using store = await open(path, { database, onEvent: ({ type }) => events.push(type) });
      assertEquals((await store.client.range({ all: true })).count, 300);
    }
    assertEquals(
      [pageTables().length, events],
      [tableCount, isRejected ? ["databaseWarning"] : []],
    );
  }
  await (await open(path)).close();
  await using store = await open(path, { database: owned() });
  assertEquals((await store.client.range({ all: true })).kvs.length, 300);
});

Deno.test("SqlDatabase.trim() keeps exactly the later entries where rows are billed", async () => {
  for (const keptCount of [0, 1, 8, 9, 19, 20]) {
    const driver = Object.assign(new FileDriver(newPath(), true), { billsRows: true });
    const database = new SqlDatabase(driver);
    await database.readSnapshot();
    let { tip } = await database.read(1);
    const append = async (index: number) => {
      const entry = { entryId: `${index}`, bytes: Uint8Array.of(index), takenMail: [] };
      tip = (await database.append({ after: tip!, ...entry }))!.tip;
    };
    for (let index = 1; index <= 20; index++) await append(index);
    for (let i = 0; i < 2; i++) await database.trim(20 - keptCount);
    await append(21);
    const expected = Array.from({ length: keptCount + 1 }, (_, i) => 21 - keptCount + i);
    const { entries } = await database.read(1);
    assertEquals(entries, expected.map((index) => ({ index, bytes: Uint8Array.of(index) })));
    await database.close();
  }
});

Deno.test("conversion keeps the outcome of a very large lease that the log revokes", async () => {
  const path = newPath();
  const stateOf = async (client: KvorumClient) => ({
    count: (await client.range({ prefix: "key/" }, { countOnly: true })).count,
    revision: (await client.get("after"))?.modRevision,
    hash: (await hashKv(client)).hash,
  });
  let lease, expected;
  {
    await using store = await open(path, { database: sqliteDatabase(path) });
    lease = (await store.client.leases.grant(600)).id;
    const value = new Uint8Array(1_400_000);
    for (let i = 0; i < 26; i++) await store.client.put(keyOf(i), value, { lease });
  }
  {
    // These small entries are in no snapshot.
    await using store = await open(path, { database: sqliteDatabase(path) });
    await store.client.leases.revoke(lease);
    await store.client.put("after", "");
    expected = await stateOf(store.client);
  }
  await using store = await open(path);
  assertEquals(await stateOf(store.client), expected);
});

Deno.test("backups restore between a paged store and one in memory", async () => {
  await using source = await open(newPath());
  await fill(source.client, 3_000, 500);
  await source.client.put("leased", "v", { ttlSeconds: 600 });
  const { hash } = await hashKv(source.client);
  const reader = snapshot(source.client).getReader();
  const parts = [(await reader.read()).value!];
  // The backup keeps its state while every page is replaced.
  await source.client.compact((await source.client.delete({ all: true })).revision);
  await defragment(source.client);
  await fill(source.client, 3_000, 600);
  for (let read; !(read = await reader.read()).done;) parts.push(read.value);

  using kv = await Deno.openKv(":memory:");
  await restoreStore(new Blob(parts).stream(), { kv });
  await using inMemory = await openStore({ kv });
  assertEquals((await hashKv(inMemory.client)).hash, hash);
  assertEquals((await status(inMemory.client)).level, LEVEL);
  const path = newPath();
  await restoreStore(snapshot(inMemory.client), { database: paged(path) });
  await using copy = await open(path);
  assertEquals((await hashKv(copy.client)).hash, hash);
  assert(copy.nextDueMs !== null);
});

Deno.test("a paged store does not open after a failed restore, until one succeeds", async () => {
  await using source = await open(newPath());
  await fill(source.client, 1_000, 500);
  const backup = await backupOf(source.client);
  async function* broken() {
    yield backup.subarray(0, 300_000);
    throw new RangeError("connection lost");
  }
  const wrongDigest = backup.map((byte, at) => at === backup.length - 1 ? ~byte : byte);
  const path = newPath();
  const restore = (from: Parameters<typeof restoreStore>[0]) =>
    restoreStore(from, { database: paged(path) });
  await assertRejects(() => restore(broken()), RangeError);
  for (const bad of [backup.subarray(0, 300_000), wrongDigest, new Uint8Array(999)]) {
    await assertRejects(() => open(path), StoreDataError, "did not finish");
    await assertRejects(() => restore(bad), StoreDataError, "Cannot read the backup");
  }
  await restore(backup);
  await assertRejects(() => restore(backup), StoreDataError, "the store exists");
  await using copy = await open(path);
  assertEquals((await hashKv(copy.client)).hash, (await hashKv(source.client)).hash);
});

Deno.test("a checkpoint that is not published frees no page of the previous one", async () => {
  const path = newPath();
  let hash;
  {
    const database = paged(path);
    await using store = await open(path, { database });
    const { client } = store;
    await fill(client, 200, 500);
    await defragment(client);
    database.publishSnapshot = () =>
      Promise.reject(new DatabaseRejectedError("the disk has failed"));
    await fill(client, 200, 600);
    await client.compact((await status(client)).revision);
    await assertRejects(() => defragment(client), KvorumError);
    hash = (await hashKv(client)).hash;
  }
  await using store = await open(path);
  assertEquals((await hashKv(store.client)).hash, hash);
});

Deno.test("a backup that has ended or was cancelled keeps no page", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    const { client } = store;
    await fill(client, 40, 100_000);
    await backupOf(client);
    const reader = snapshot(client).getReader();
    await reader.read();
    await reader.cancel();
    await client.delete({ prefix: "key/" });
    await client.compact((await client.put("last", "")).revision);
    await defragment(client);
  }
  const [{ count }] = sql(
    path,
    'SELECT count(*) AS count FROM "kvorum:default:pages" WHERE id > 0',
  );
  assert(Number(count) < 10, `${count}`);
});

Deno.test("SqlPages reads back a page that fills its rows exactly", async () => {
  const database = paged(newPath());
  await database.readSnapshot();
  const { pages } = database;
  pages.reset();
  for (const length of [BLOB_BYTES_MAX + 1, BLOB_BYTES_MAX, BLOB_BYTES_MAX - 1]) {
    pages.write([[1, new Uint8Array(length)]]);
    assertEquals(pages.read(1)?.length, length);
  }
  await database.close();
});

Deno.test("a paged store holds a value that exceeds a row", async () => {
  const machine = new Machine();
  const value = new Uint8Array(3_800_000).map((_, i) => i % 251);
  const txn = machine.store.begin();
  txn.put(new TextEncoder().encode("large"), value, 0n);
  txn.end();
  const path = newPath();
  const database = paged(path);
  await restoreMachine(machine, { database });
  await database.close();
  {
    await using store = await open(path);
    assert((await store.client.get("large"))!.value.every((byte, i) => byte === value[i]));
    await store.client.delete("large");
    await store.client.compact((await store.client.put("k", "v")).revision);
    await defragment(store.client);
  }
  const [{ bytes }] = sql(
    path,
    'SELECT sum(length(bytes)) AS bytes FROM "kvorum:default:pages" WHERE id > 0',
  );
  assert(Number(bytes) < 100_000, `${bytes}`);
});

Deno.test("a corrupt or missing page is reported, never read as absent keys", async () => {
  const original = newPath();
  {
    await using store = await open(original);
    await fill(store.client, 1_000, 500);
    await defragment(store.client);
  }
  const where =
    `WHERE id = (SELECT min(id) FROM "kvorum:default:pages" WHERE instr(bytes, '500   '))`;
  for (
    const change of [
      'DELETE FROM "kvorum:default:pages"',
      'UPDATE "kvorum:default:pages" SET bytes = zeroblob(99)',
    ]
  ) {
    const path = newPath();
    Deno.copyFileSync(original, path);
    sql(path, `${change} ${where}`);
    await using store = await open(path);
    for (
      const read of [
        () => store.client.get(keyOf(500)),
        () => store.client.range({ all: true }),
        () => backupOf(store.client),
      ]
    ) {
      assertEquals((await assertRejects(read, KvorumError)).code, "DATA_LOSS");
    }
    assertEquals((await store.client.get(keyOf(0)))?.text().trim(), "0");
  }
});

Deno.test("a page that SQLite itself cannot read is reported as data loss", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    await fill(store.client, 1_000, 500);
    await defragment(store.client);
  }
  // A row of 8,000 bytes starts in a leaf of SQLite's tree, whose first byte is its type.
  const TABLE_LEAF = 13;
  const file = Deno.readFileSync(path);
  const text = new TextDecoder("latin1").decode(file);
  for (let at = 4_096; at < file.length; at += 4_096) {
    const isHit = file[at] === TABLE_LEAF && /key\/005\d\d5\d\d /.test(text.slice(at, at + 4_096));
    if (isHit) file[at] = 0xff;
  }
  Deno.writeFileSync(path, file);
  await using store = await open(path);
  const error = await assertRejects(() => store.client.range({ all: true }), KvorumError);
  assertEquals(error.code, "DATA_LOSS");
  assertEquals((await store.client.get(keyOf(0)))?.text().trim(), "0");
});

Deno.test("a full paged store serves reads and deletes, and then has space again", async () => {
  await using store = await open(newPath(), { quotaBytes: MIB });
  const { client } = store;
  await assertRejects(() => fill(client, 5_000, 500), KvorumError, "space exceeded");
  assertEquals((await client.get(keyOf(0)))?.text().trim(), "0");
  await client.delete({ prefix: "key/000" });
  await client.delete({ prefix: "key/001" });
  await client.put("k", new Uint8Array(90_000));
  // Overwrites never fill it for good.
  await client.delete({ all: true });
  for (let i = 0; i < 40; i++) await client.put("k", new Uint8Array(200_000));
});

Deno.test("compaction and defragment remove a deleted value from every table", async () => {
  const path = newPath();
  {
    await using store = await open(path);
    await store.client.put("secret", "hunter2");
    await fill(store.client, 300, 100);
    await defragment(store.client);
    await store.client.delete("secret");
    await store.client.compact((await store.client.put("k", "v")).revision);
    await defragment(store.client);
  }
  for (const table of ["pages", "log", "blobs"]) {
    assertEquals(
      sql(path, `SELECT 1 FROM "kvorum:default:${table}" WHERE instr(bytes, 'hunter2')`),
      [],
    );
  }
});

Deno.test("a paged store limits the bytes of a request, and clients page past it", async () => {
  // Without the larger limit that `sqliteDatabase` gives to reads.
  const policy = { isDefault: true, converts: false };
  const database = new SqlDatabase(new FileDriver(newPath(), true), undefined, policy);
  await using store = await openStore({ database });
  const { client } = store;
  await fill(client, 180, 100_000);
  const all = { prefix: "key/" };
  const refusals = [
    [() => client.range(all), "as entries() does"],
    [() => client.txn().do(op.range(all)).commit(), "as entries() does"],
    [() => client.txn().do(op.put("k", "v"), op.range(all)).commit(), "as entries() does"],
    [() => client.delete(all), "as deleteAll() does"],
    [() => client.txn().do(op.delete(all)).commit(), "as deleteAll() does"],
  ] as const;
  for (const [request, remedy] of refusals) {
    assertEquals((await assertRejects(request, KvorumError, remedy)).code, "RESOURCE_EXHAUSTED");
  }
  assertEquals(await client.get("k"), null);
  const keys = Array.from({ length: 180 }, (_, i) => keyOf(i));
  assertEquals((await client.range(all, { keysOnly: true })).kvs.map(({ name }) => name), keys);
  assertEquals(await Array.fromAsync(client.entries(all), ({ name }) => name), keys);
  assertEquals(await Array.fromAsync(streamRange(client, all), ({ name }) => name), keys);
  assertEquals((await Promise.all(keys.map((key) => client.get(key)))).map((kv) => kv?.name), keys);
  assertEquals((await client.delete({ from: keys[0], to: keys[100] })).deleted, 100);
});

Deno.test("no write sees a part of a very large lease that has expired", async () => {
  let wallMs = Date.now();
  const clock = Object.assign(Object.create(PLATFORM_CLOCK), { wallMs: () => wallMs });
  await using store = await open(newPath(), { clock });
  const { client } = store;
  const { id: lease } = await client.leases.grant(600);
  for (let i = 0; i < 26; i++) await client.put(keyOf(i), new Uint8Array(1_400_000), { lease });
  // The lease is due, but so recently that a write does not wait for its expiry before it is
  // queued.
  wallMs += 600_550;
  const { revision } = await client.put("after", "");
  const { count } = await client.range({ prefix: "key/" }, { revision, countOnly: true });
  assertEquals(count, 0);
});

Deno.test("a paged store counts the size of a Deno KV database as one in memory does", async () => {
  const sizes = [];
  for (const paged of [false, true]) {
    const database = sqliteDatabase(newPath(), { paged });
    await using store = await openStore({ database, allowUnauthenticated: true });
    await databaseCreate(store.client, "app");
    const kv = await openKv(store.client, "app");
    for (let i = 0; i < 20; i++) await kv.set(["k", i % 15], "x".repeat(10 * i));
    await kv.delete(["k", 0]);
    kv.close();
    const [{ entryCount, sizeBytes }] = await databaseList(store.client);
    sizes.push({ entryCount, sizeBytes });
  }
  assertEquals(sizes[0].entryCount, 14);
  assertEquals(sizes[1], sizes[0]);
});
