/** Ordinary callers on a paged store whose data exceeds a Worker's limit for one request. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../../src/api/call_context.ts";
import { createServices } from "../../../../src/api/services/services.ts";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { settingsOf } from "../../../../src/backend/serverless/options.ts";
import { SharedLog } from "../../../../src/backend/serverless/shared_log.ts";
import { openKv } from "../../../../src/extras/deno_kv/mod.ts";
import { rangeRequest } from "../../../../src/client/kv/operation.ts";
import * as kvorum from "../../../../src/entries/serverless.ts";
import { CliRunner } from "../../../server/cli/fake_terminal.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const LARGE = "x".repeat(1_400_000);
/** So many large values exceed 16 MiB. */
const COUNT = 14;
const DOCS = { prefix: "docs/" };
/** For a client whose calls queue behind 18 MB of its own writes. */
const LONG = { deadlineMs: 120_000 };
/** A client in this process cannot renew its lease while the store reads or copies large values. */
const LEASE = { ttlSeconds: 600 };
const WORK = { ...LEASE, untilEmpty: true };

/** A paged file with the limits of a Durable Object. */
function limitedDatabase() {
  const driver = new FileDriver(`${tempDirectory()}/store.db`, true);
  return new SqlDatabase(driver, undefined, { isDefault: true, converts: false });
}

async function openFilled(database = limitedDatabase()) {
  const store = await kvorum.openStore({ database, allowUnauthenticated: true });
  for (let i = 0; i < COUNT; i++) await store.client.put(`docs/${10 + i}`, `"${LARGE}"`);
  return store;
}

Deno.test("range() with a limit returns a short page, and no caller loses keys by it", async () => {
  await using store = await openFilled();
  const { client } = store;
  const { kvs, more, count } = await client.range(DOCS, { limit: 10_000 });
  assert(kvs.length > 0 && kvs.length < COUNT);
  assertEquals([kvs[0].name, more, count], ["docs/10", true, COUNT]);
  for (const options of [{}, { limit: 100, descending: true }, { limit: 100, sortBy: "mod" }]) {
    await assertRejects(() => client.range(DOCS, options), Error, "reads too much data");
  }
  const typed = kvorum.typed(client, kvorum.jsonCodec());
  assertEquals((await typed.range(DOCS, { limit: COUNT - 1 })).length, COUNT - 1);
  assertEquals((await typed.range(DOCS)).length, COUNT);
});

Deno.test("a gRPC range with a limit ends at the byte limit with more", async () => {
  const settings = settingsOf({ database: limitedDatabase() });
  await using log = await SharedLog.open(settings);
  const { kv } = createServices(log);
  const put = (key) => kv.put(kvorum.op.put(key, LARGE).wire.requestPut, ANONYMOUS_CONTEXT);
  for (let i = 0; i < COUNT; i++) await put(`docs/${10 + i}`);
  const read = (options) =>
    kv.range(rangeRequest(DOCS, options), { ...ANONYMOUS_CONTEXT, acceptsShortPages: true });
  for (const options of [{}, { revision: COUNT }, { minModRevision: 1 }]) {
    const { kvs, more, count } = await read({ ...options, limit: 10_000 });
    assertEquals([kvs.length, more, count], [11, true, options.revision ? COUNT - 1 : COUNT]);
  }
  await assertRejects(() => read({}), Error, "reads too much data");
  await assertRejects(() => read({ limit: 99, descending: true }), Error, "reads too much data");
});

Deno.test("a paged file reads more in one request than a Worker does", async () => {
  await using store = await openFilled(sqliteDatabase(`${tempDirectory()}/a.db`, { paged: true }));
  assertEquals((await store.client.range(DOCS)).kvs.length, COUNT);
});

Deno.test("a paged file deletes no more in one request than a Worker does", async () => {
  await using store = await openFilled(sqliteDatabase(`${tempDirectory()}/a.db`, { paged: true }));
  await assertRejects(() => store.client.delete(DOCS), Error, "deletes too much data");
  assertEquals((await store.client.range(DOCS, { countOnly: true })).count, COUNT);
});

Deno.test("deleteAll() deletes a range that one request cannot, and nothing else", async () => {
  await using store = await openFilled();
  const { client } = store;
  for (const key of ["docs.", "docs0", "other"]) await client.put(key, "kept");
  await assertRejects(() => client.delete(DOCS), Error, "deletes too much data");
  assertEquals(await kvorum.deleteAll(client, DOCS), COUNT);
  assertEquals(await kvorum.deleteAll(client, DOCS), 0);
  assertEquals(await kvorum.deleteAll(client, "other"), 1);
  assertEquals((await client.range({ all: true })).kvs.map(({ name }) => name), ["docs.", "docs0"]);
  assertEquals(await kvorum.deleteAll(client, { all: true }), 2);
  await assertRejects(() => kvorum.deleteAll(client, {}), TypeError, "range");
});

Deno.test("locks, elections and semaphores work above large data", async () => {
  await using store = await openFilled();
  const { client } = store;
  await kvorum.lock(client, "docs", LEASE, async () => {
    await client.put("docs/newer", "data");
    assertEquals((await kvorum.tryLock(client, "docs", LEASE, () => {})).isAcquired, false);
  });
  assertEquals(
    await kvorum.semaphore(client, "docs", { ...LEASE, permits: 2 }, () => "ran"),
    "ran",
  );
  await using session = await kvorum.Session.open(client, LEASE);
  await kvorum.Leadership.campaign(session, "docs", "first");
  assertEquals((await kvorum.leaderOf(client, "docs"))?.text(), "first");
});

Deno.test("a queue lists, works and purges large jobs", async () => {
  await using store = await kvorum.openStore({ database: limitedDatabase() });
  const queue = new kvorum.Queue(store.client, "mail");
  const enqueueLarge = async () => {
    for (let i = 0; i < COUNT; i++) await queue.enqueue(LARGE);
  };
  await enqueueLarge();
  assertEquals((await Array.fromAsync(queue.list("waiting"))).length, COUNT);
  assertEquals(await queue.purge(), COUNT);
  // A worker first meets large jobs as it starts, and then after small ones.
  for (const smallCount of [0, 20]) {
    for (let i = 0; i < smallCount; i++) await queue.enqueue("small");
    await enqueueLarge();
    const errors = [];
    let runCount = 0;
    const options = { ...WORK, attempts: 1, onError: (error) => errors.push(`${error}`) };
    await kvorum.work(queue, options, () => void runCount++);
    assertEquals([runCount, errors], [smallCount + COUNT, []]);
  }
});

Deno.test("databaseDrop() drops a database that exceeds one request", async () => {
  await using store = await kvorum.openStore({ database: limitedDatabase() });
  await using client = store.connect(LONG);
  using kv = await openKv(client, "old");
  await Promise.all(Array.from({ length: 300 }, (_, i) => kv.set([i], new Uint8Array(60_000))));
  await kvorum.databaseDrop(client, "old");
  assertEquals((await client.range({ all: true }, { countOnly: true })).count, 0);
});

Deno.test("mirror() deletes more from its target than one request may", async () => {
  await using source = await kvorum.openStore({ database: limitedDatabase() });
  await using target = await openFilled();
  const { revision } = await source.client.put("docs/new", "kept");
  for await (
    const _ of kvorum.mirror(source.client, target.client, { ...DOCS, progressKey: "p", all: true })
  ) break;
  const { kvs } = await target.client.range({ all: true });
  assertEquals(kvs.map(({ name }) => name), ["docs/new", "p", "p.source"]);
  assertEquals(kvs.slice(0, 2).map(String), ["kept", `${revision}`]);
});

Deno.test("transact() reads more than one request may, and notices a change of any key", async () => {
  await using store = await openFilled();
  const { client } = store;
  const changed = ["docs/10", `docs/${9 + COUNT}`];
  const { attempts } = await kvorum.transact(client, async (memory) => {
    let largeCount = 0;
    for (let i = 0; i < COUNT; i++) {
      if ((await memory.get(`docs/${10 + i}`)).value.length > 0) largeCount++;
    }
    memory.put("count", `${largeCount}`);
    if (changed.length > 0) await client.put(changed.pop(), "");
  }, { deadlineMs: 300_000 });
  assertEquals([attempts, `${await client.get("count")}`], [3, `${COUNT - 2}`]);
});

Deno.test("workers drain a full store whose headroom holds only history", async () => {
  await using store = await kvorum.openStore({ database: limitedDatabase(), quotaBytes: 24e6 });
  const { client } = store;
  const queue = new kvorum.Queue(client, "mail");
  await queue.enqueue(LARGE);
  await assertRejects(
    async () => {
      for (let i = 0;; i++) await client.put(`docs/${i}`, LARGE);
    },
    Error,
    "space exceeded",
  );
  // An earlier worker has copied values in the headroom, and deleted them.
  const inHeadroom = () => client.txn().when(kvorum.compare.missing("mail/.headroom"));
  for (let i = 0; i < 8; i++) {
    await inHeadroom().do(kvorum.op.put("copy", LARGE)).commit();
    await client.delete("copy");
  }
  const lengths = [];
  await kvorum.work(queue, WORK, ({ item }) => void lengths.push(item.value.length));
  assertEquals(lengths, [LARGE.length]);
});

for (const paged of [true, false]) {
  Deno.test(`a worker drains a full store with more large jobs at once than its headroom holds (paged: ${paged})`, async () => {
    const database = sqliteDatabase(`${tempDirectory()}/a.db`, { paged });
    await using store = await kvorum.openStore({ database, quotaBytes: 16e6 });
    const queue = new kvorum.Queue(store.client, "mail");
    const [enqueued, ran] = [[], []];
    await assertRejects(
      async () => {
        for (;; enqueued.push(LARGE.length)) await queue.enqueue(LARGE);
      },
      Error,
      "space exceeded",
    );
    const options = { ...WORK, concurrency: 16 };
    await kvorum.work(queue, options, ({ item }) => void ran.push(item.value.length));
    assertEquals(ran, enqueued);
  });
}

/** One request moves up to 16 MiB, which can take longer than the default of 5 s. */
const TIMEOUT = "--command-timeout=2m";
const GET_DESCENDING = `get docs/ --prefix --order DESCEND ${TIMEOUT}`;

/** Runs `use` with the command and a client, on a filled store behind a port. */
async function withCommand(use) {
  await using store = await openFilled();
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, store.fetch);
  await using client = store.connect(LONG);
  await use(new CliRunner(`http://127.0.0.1:${server.addr.port}`), client);
}

Deno.test("kvorum get sorts more data than one request may read", () =>
  withCommand(async (cli) => {
    const lines = (await cli.succeeds(`${GET_DESCENDING} --limit 13`)).trim().split("\n");
    const expected = Array.from({ length: 13 }, (_, i) => [`docs/${9 + COUNT - i}`, "large"]);
    assertEquals(lines.map((line) => line === `"${LARGE}"` ? "large" : line), expected.flat());
  }));

Deno.test("kvorum get --rev returns the old values of a sorted range that exceeds one request", () =>
  withCommand(async (cli, client) => {
    const { revision } = await client.put("docs/z", "old");
    await client.put("docs/z", "new");
    const text = await cli.succeeds(`${GET_DESCENDING} --rev ${revision}`);
    assertEquals(text.split("\n", 2), ["docs/z", "old"]);
  }));

Deno.test("kvorum txn warns of a range that the byte limit has cut short", () =>
  withCommand(async (cli) => {
    const run = (limit) =>
      cli.run(["txn", TIMEOUT], `\nput a 1\nget docs/ --prefix --limit ${limit}\n\n`);
    assertStringIncludes((await run(13)).stderr, "returned 11 of 13 keys");
    assertEquals((await run(2)).stderr, "");
  }));

Deno.test("kvorum kv exports and imports a database that exceeds one request", () =>
  withCommand(async (cli, client) => {
    using kv = await openKv(client, "old");
    await Promise.all(Array.from({ length: 301 }, (_, i) => kv.set([i], new Uint8Array(60_000))));
    const file = `${tempDirectory()}/copy.kv`;
    await cli.succeeds("kv create new");
    for (const args of [["export", "old"], ["import", "new"]]) {
      const { code, text, stderr } = await cli.run(["kv", ...args, file, TIMEOUT]);
      assertEquals([code, /entries\W+(\d+)/i.exec(text)?.[1]], [0, "301"], stderr);
    }
  }));
