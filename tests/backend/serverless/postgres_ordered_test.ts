/** Ordered appends on a real PostgreSQL server. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import pg from "pg";
import { runStatement } from "../../../src/backend/serverless/adapters/postgres/driver.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { KvorumError, type Store } from "../../../src/entries/serverless.ts";
import { until } from "../../support/until.ts";
import { cachedRelease, hasHistory, RELEASES } from "../../upgrade/releases.ts";
import { MovingAddress } from "./moving_address.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";
import { serveBackend } from "./serve_backend.ts";

const TABLES = "kvorum_stores, kvorum_log, kvorum_mail, kvorum_objects";
const PUTS = 25;

/** Puts one key through all clients at once, and checks that each put has applied once. */
async function contend(clients: readonly Store["client"][]): Promise<void> {
  const key = crypto.randomUUID();
  await Promise.all(clients.map(async (client) => {
    for (let i = 0; i < PUTS; i++) await client.put(key, "v", { deadlineMs: 60_000 });
  }));
  for (const client of clients) {
    assertEquals((await client.get(key))?.version, PUTS * clients.length);
  }
}

/**
 * Checks single ordered appends of the adapter, on a server whose commits are asynchronous by
 * default.
 */
async function checkStatement(t: Deno.TestContext, server: PostgresServer): Promise<void> {
  const options = { schema: "single" };
  await using stack = new AsyncDisposableStack();
  await stack.use(await open(server.url, options)).client.put("k", "v");
  const database = postgresDatabase(`${server.url}?options=-c%20synchronous_commit%3Doff`, options);
  stack.defer(() => database.close());
  const append = async (entryId: string) => {
    const after = (await database.read(1)).tip!;
    return await database.appendOrdered!({
      after,
      entryId,
      bytes: Uint8Array.of(2),
      takenMail: [],
    });
  };

  await t.step("and announces them", async () => {
    const listener = stack.adopt(new pg.Client(server.url), (client) => client.end());
    const payloads: string[] = [];
    listener.on("notification", ({ payload }: { payload: string }) => payloads.push(payload));
    await listener.connect();
    await listener.query("LISTEN kvorum_single");
    const { index, entryId } = (await append("announced"))!.tip!;
    await listener.query("SELECT pg_notify('kvorum_single', 'last')");
    await until(() => payloads.includes("last"));
    assertEquals(payloads, [`default ${index} ${entryId}`, "last"]);
  });

  await t.step(
    "and returns no later entry, which their commit does not prove durable",
    async () => {
      await server.sql("INSERT INTO single.kvorum_log VALUES ('default', 99, 0, 'later')");
      const { entries, tip } = (await append("earlier"))!;
      assertEquals(entries.map(({ index }) => index), [tip!.index]);
    },
  );

  const atCommit = (body: string) =>
    server.sql(`CREATE OR REPLACE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql
      AS $$ BEGIN ${body}; RETURN NULL; END $$`);
  await atCommit("INSERT INTO seen VALUES (current_setting('synchronous_commit'))");
  await server.sql(`CREATE TABLE seen (setting text);
    CREATE CONSTRAINT TRIGGER spy AFTER INSERT ON single.kvorum_log INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION at_commit()`);

  await t.step("and commits them synchronously", async () => {
    await append("durable");
    assertEquals(await server.sql("TABLE seen"), "on");
  });

  await t.step("and declines one that cannot be serialized", async () => {
    await atCommit("RAISE serialization_failure");
    assertEquals(await append("conflicting"), null);
  });
}

Deno.test("postgresDatabase() orders appends", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  const orderedCount = async (name: string, table = "kvorum_log") =>
    Number(
      await server.sql(
        `SELECT count(*) FROM ${table} WHERE store = '${name}' AND get_byte(bytes, 0) = 2`,
      ),
    );

  await t.step("and reports a commit although the read after it fails", async () => {
    await server.sql("CREATE TABLE committed (id integer)");
    const client = new pg.Client(server.url);
    await client.connect();
    const errors: string[] = [];
    const onError = ({ message }: Error) => void errors.push(message);
    const afterCommit = [{ text: "SELECT 1 / 0", values: [], onError }];
    await runStatement(client, "INSERT INTO committed VALUES (1)", [], { afterCommit })
      .finally(() => client.end());
    assertEquals([await server.sql("TABLE committed"), errors], ["1", ["division by zero"]]);
  });

  await t.step("through a pooler, an application's pool and row security", async () => {
    const options = { name: "mixed", schema: "App-1" };
    await using owner = await open(server.url, options);
    await server.sql(`CREATE ROLE worker LOGIN; GRANT USAGE ON SCHEMA "App-1" TO worker;
      SET search_path = "App-1"; GRANT SELECT, INSERT, UPDATE, DELETE ON ${TABLES} TO worker;
      ALTER ROLE worker SET bytea_output = escape`);
    await using stores = new AsyncDisposableStack();
    const pool = new pg.Pool({ connectionString: server.url, binary: true });
    stores.defer(() => pool.end());
    const all = [owner];
    for (const each of [server.socketUrl("worker"), await server.startPooler(), pool]) {
      all.push(stores.use(await open(each, options)));
    }
    await contend(all.map(({ client }) => client));
    assert(await orderedCount("mixed", '"App-1".kvorum_log') > 3 * PUTS);
    assertEquals(all.flatMap(({ events }) => events), []);
  });

  // Beside the store in "App-1", only an explicit schema creates the tables on the search path.
  await (await open(server.url, { schema: "public" })).close();

  await t.step("under serializable transactions", async () => {
    const url = `${server.url}?options=-c%20default_transaction_isolation%3Dserializable`;
    await using stores = new AsyncDisposableStack();
    const all = [];
    while (all.length < 6) all.push(stores.use(await open(url, { name: "serializable" })));
    await contend(all.map(({ client }) => client));
    assert(await orderedCount("serializable") > 0);
  });

  await t.step("but not a write that has waited too long in the queue", async () => {
    await using first = await open(server.url, { name: "queued" });
    await first.client.put("k", "first");
    await using store = await open(server.url, { name: "queued" });
    await using stack = new AsyncDisposableStack();
    const ahead = stack.adopt(new pg.Client(server.url), (client) => client.end());
    await ahead.connect();
    await ahead.query("SELECT pg_advisory_lock(hashtext('kvorum_stores'), hashtext('queued'))");
    await store.client.put("k", "second", { deadlineMs: 60_000 });
    assertEquals([(await first.client.get("k"))?.version, await orderedCount("queued")], [2, 0]);
  });

  await checkStatement(t, server);

  await t.step("and rejects a barrier that a trigger discards", async () => {
    await server.sql(
      `CREATE FUNCTION discard() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
      CREATE TRIGGER discard BEFORE INSERT ON kvorum_mail FOR EACH ROW EXECUTE FUNCTION discard()`,
    );
    const database = postgresDatabase(server.url);
    const barrier = { id: "barrier", bytes: Uint8Array.of(0), isBarrier: true };
    await assertRejects(() => database.post(barrier), Error, "discards");
    await database.close();
    await server.sql("DROP TRIGGER discard ON kvorum_mail");
  });

  await t.step({
    name: "in a store of 0.6.0, whose running instance the raise stops",
    ignore: !hasHistory,
    async fn() {
      const { root, program } = await cachedRelease(RELEASES["0.6.0"]);
      const flags = ["--backend", server.url, "--backend-name", "upgraded"];
      await using instance = await serveBackend(flags, program);
      await using old = (await import(`${root}/src/client/mod.ts`)).connect(instance.clientUrl);
      await old.put("k", "of 0.6.0");
      await using a = await open(server.url, { name: "upgraded" });
      await using b = await open(server.url, { name: "upgraded" });
      await contend([a.client, b.client]);
      assert(await orderedCount("upgraded") > 0);
      await assertRejects(() => old.put("k", "too late", { deadlineMs: 2_000 }));
      await instance.line("requires feature level 7");
      await instance.exited();
      assertEquals((await b.client.get("k"))?.text(), "of 0.6.0");
    },
  });
});

Deno.test(
  "an ordered append writes nothing for an instance of a lost history",
  { ignore },
  async () => {
    await using server = await PostgresServer.create("fsync=off");
    await using survivor = await open(server.url, { name: "lost" });
    await survivor.client.put("k", "kept");
    await server.sql("CREATE TABLE standby AS SELECT * FROM kvorum_stores WHERE store = 'lost'");
    {
      await using writer = await open(server.url, { name: "lost" });
      await writer.client.put("k", "lost");
    }
    await using stale = await open(server.url, { name: "lost" });
    await server.sql(`DELETE FROM kvorum_stores WHERE store = 'lost';
      INSERT INTO kvorum_stores TABLE standby;
      DELETE FROM kvorum_log WHERE store = 'lost' AND index > (SELECT tip_index FROM standby)`);
    for (const value of ["new", "newer"]) await survivor.client.put("k", value);
    const entryCount = () => server.sql("SELECT count(*) FROM kvorum_log");
    const countBefore = await entryCount();
    await assertRejects(() => stale.client.put("k", "stale"), KvorumError, "failed over");
    assertEquals(await entryCount(), countBefore);
  },
);

Deno.test(
  "an ordered append holds no lock while a frozen instance takes no rows",
  { ignore },
  async () => {
    await using server = await PostgresServer.create("fsync=off");
    await using address = await MovingAddress.open(server.port);
    await using running = await open(server.url, { name: "frozen" });
    await running.client.put("k", "first");
    const frozen = postgresDatabase(address.url, { name: "frozen", idleTimeoutMs: 600_000 });
    const other = postgresDatabase(server.url, { name: "frozen" });
    await using databases = new AsyncDisposableStack();
    for (const database of [frozen, other]) databases.defer(() => database.close());
    const after = (await frozen.read(1)).tip!;
    const entry = (entryId: string, size: number) => ({
      after,
      entryId,
      bytes: new Uint8Array(size),
      takenMail: [],
    });
    // More than the buffers of both sockets hold. A response ends with its first large entry.
    await other.appendOrdered!(entry("large", 8_000_000));
    address.stopReading();
    const stuck = frozen.appendOrdered!(entry("stuck", 1)).catch(() => null);
    const blocked = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ClientWrite'";
    await until(async () => await server.sql(blocked) === "1");
    const locking = "SELECT tip_id FROM kvorum_stores WHERE store = 'frozen' FOR UPDATE NOWAIT";
    assertStringIncludes(await server.sql(locking), "stuck@");
    await frozen.close();
    await stuck;
  },
);
