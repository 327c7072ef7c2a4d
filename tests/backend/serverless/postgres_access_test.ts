/** Privileges, row security, schemas and the application's own pool. */
import {
  assert,
  assertEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import pg from "pg";
import { KvorumError, lock, restoreStore, snapshot } from "../../../src/entries/serverless.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { until } from "../../support/until.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";

const TABLES = ["kvorum_stores", "kvorum_log", "kvorum_mail", "kvorum_objects"];
const GRANT = `GRANT SELECT, INSERT, UPDATE, DELETE ON ${TABLES}`;
const STALE = { serializable: true };

async function assertNamed(action: () => Promise<unknown>, text: string): Promise<void> {
  const error = await assertRejects(action, KvorumError, text);
  assertEquals(
    [error.name, error.code, error.retryable],
    ["KvorumError", "FAILED_PRECONDITION", false],
  );
}

Deno.test("postgresDatabase() on a database that others use too", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  await server.sql(`
    CREATE ROLE owner LOGIN; CREATE ROLE worker LOGIN; CREATE ROLE app LOGIN; CREATE ROLE web LOGIN;
    CREATE ROLE anon; CREATE ROLE gateway LOGIN NOINHERIT IN ROLE anon`);
  /**
   * A new database whose default privileges are those of a provider. Returns its URL for a role.
   */
  const createDatabase = async (name: string) => {
    await server.sql(`CREATE DATABASE ${name} OWNER owner`);
    const url = (role: string) => server.socketUrl(role, name);
    await server.sql(
      "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO web, anon, app",
      url("owner"),
    );
    return url;
  };
  const assertHidden = async (url: (role: string) => string) => {
    await server.sql(`${GRANT} TO anon`, url("owner"));
    for (const [role, prefix] of [["web", ""], ["gateway", "SET ROLE anon;"]]) {
      const sql = (text: string) => server.sql(prefix + text, url(role));
      const counts = TABLES.map((table) => `(SELECT count(*) FROM ${table})`).join("+");
      assertEquals(await sql(`SELECT ${counts}`), "0");
      assertEquals(await sql("DELETE FROM kvorum_objects RETURNING 1"), "");
      await assertRejects(() => sql("TRUNCATE kvorum_log"), Error, "permission denied");
      await assertRejects(
        () => sql("INSERT INTO kvorum_mail VALUES ('', '', '')"),
        Error,
        "row-level",
      );
    }
  };

  await t.step(
    "hides new tables from roles with default grants, and admits granted ones",
    async () => {
      const url = await createDatabase("fresh");
      await using owner = await open(url("owner"));
      await owner.client.put("k", "private");
      await assertHidden(url);
      await assertNamed(() => open(url("app")), "row security policy");
      await assertNamed(() => open(url("worker")), "permission denied for table");
      await server.sql(`GRANT SELECT ON ${TABLES} TO worker`, url("owner"));
      await using worker = await open(url("worker"));
      assertEquals((await worker.client.get("k"))?.text(), "private");
      await assertNamed(() => worker.client.put("k", "v"), "lacks a privilege");
      await server.sql(`${GRANT} TO worker`, url("owner"));
      await worker.client.put("k", "v");
      await (await open(url("worker"), { name: "created-by-worker" })).close();
    },
  );

  await t.step("secures existing tables without locking out their instances", async () => {
    const url = await createDatabase("existing");
    await (await open(url("owner"))).close();
    const undo = TABLES.map((table) =>
      `DROP POLICY kvorum_instances ON ${table}; ALTER TABLE ${table} DISABLE ROW LEVEL SECURITY;`
    );
    await server.sql(
      `${undo.join("")} GRANT ALL ON ${TABLES} TO web; ${GRANT} TO worker`,
      url("owner"),
    );
    await using running = await open(`${url("app")}?application_name=shop`, {
      idleTimeoutMs: 60_000,
    });
    assertStringIncludes(running.events.join(), "open the store once as their owner");
    await using owner = await open(url("owner"));
    assertEquals(owner.events, []);
    await running.client.put("k", "private");
    await assertHidden(url);
    for (const later of [url("app"), `${url("worker")}?application_name=jobs`]) {
      await using store = await open(later);
      await store.client.put("later", "v");
    }
  });

  await t.step("names a policy that is dropped under an instance, which then resumes", async () => {
    const url = await createDatabase("revoked");
    const onEachTable = (sql: string) =>
      server.sql(TABLES.map((table) => sql.replace("%s", table)).join(";"), url("owner"));
    const admit = () => onEachTable("CREATE POLICY app ON %s TO app USING (true)");
    await using owner = await open(url("owner"));
    await admit();
    await using app = await open(url("app"));
    // Before its first entry, a hidden store looks the same as an unchanged one.
    await onEachTable("DROP POLICY app ON %s");
    await owner.client.put("k", "v");
    await assertNamed(() => app.client.get("k"), "row security policy");
    await assertRejects(() => app.client.put("other", "v"), KvorumError, "row security policy");
    await admit();
    assertEquals((await app.client.get("k"))?.text(), "v");
  });

  await t.step("names a missing database, role or privilege to create tables", async () => {
    await assertNamed(() => open(server.socketUrl("owner", "absent")), "database does not exist");
    await assertNamed(() => open(server.socketUrl("absent")), 'role "absent" does not exist');
    await assertNamed(() => open(server.socketUrl("worker"), { schema: "s" }), "permission denied");
    const pooled = await server.startPooler();
    await assertNamed(() => open(pooled.replace("kvorum@", "absent@")), "authentication failed");
  });

  await t.step("serves only serializable reads on a read-only database", async () => {
    const url = (await createDatabase("frozen"))("owner");
    await using store = await open(url, {}, { rootPassword: "secret" });
    await store.client.put("k", "v");
    await store.client.put("leased", "v", { ttlSeconds: 2 });
    await server.sql("ALTER DATABASE frozen SET default_transaction_read_only = on");
    await server.sql(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'frozen'",
    );
    await until(async () => await store.client.get("leased", STALE) === null);
    await using cold = await open(url, {}, { rootPassword: "secret" });
    for (const { client } of [store, cold]) {
      assertEquals((await client.range({ prefix: "" }, STALE)).kvs.map((kv) => kv.text()), ["v"]);
      const read = () => client.get("k", { deadlineMs: 2_000 });
      await assertRejects(read, KvorumError, "may be a deposed primary");
      await assertNamed(() => client.put("k", "new"), "the PostgreSQL database is read-only");
    }
    await using root = cold.connect({ user: "root", password: "secret" });
    assertEquals((await root.get("k", STALE))?.text(), "v");
    using kv = await Deno.openKv(":memory:");
    await restoreStore(snapshot(root, STALE), { kv });

    // Rejected writes cause at most one reconnection per second.
    const sessionCount = async () =>
      Number(await server.sql("SELECT sessions FROM pg_stat_database WHERE datname = 'frozen'"));
    const [before, startedMs] = [await sessionCount(), performance.now()];
    for (let i = 0; i < 30; i++) await assertNamed(() => store.client.put("k", "new"), "read-only");
    const openedCount = await sessionCount() - before;
    // The server reports earlier sessions late.
    const allowedCount = 15 + (performance.now() - startedMs) / 1_000;
    assert(openedCount <= allowedCount, `${openedCount} connections`);

    await server.sql("ALTER DATABASE frozen RESET default_transaction_read_only");
    await until(() => store.client.put("k", "new").then(() => true, () => false));
  });

  await t.step("resumes behind a pooler once a database is no longer read-only", async () => {
    const pooled = await server.startPooler();
    await using store = await open(pooled, { name: "pooled" });
    await store.client.put("k", "v");
    const writable = `${server.socketUrl()}?options=-cdefault_transaction_read_only%3Doff`;
    const read = () => store.client.get("k", { deadlineMs: 2_000 });
    for (const resume of [read, () => store.client.put("k", "new")]) {
      await server.sql("ALTER DATABASE postgres SET default_transaction_read_only = on");
      await server.sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE datname = 'postgres' AND pid <> pg_backend_pid()`);
      await until(() => read().then(() => false, (error) => /a full database/.test(error.message)));
      await server.sql("ALTER DATABASE postgres RESET default_transaction_read_only", writable);
      await until(() => resume().then(() => true, () => false));
    }
  });

  await t.step("creates no second store after a change of the search path", async () => {
    const url = (await createDatabase("moved"))("owner");
    await using before = await open(url);
    await before.client.put("k", "v");
    await server.sql("CREATE SCHEMA shop", url);
    await server.sql("ALTER ROLE owner IN DATABASE moved SET search_path = shop");
    await assertNamed(() => open(url), "schema public has Kvorum's tables");
    await using named = await open(url, { schema: "public" });
    assertEquals((await named.client.get("k"))?.text(), "v");
  });

  await t.step("keeps the stores of two schemas apart", async () => {
    await using _inDefaultSchema = await open(server.url);
    await using a = await open(server.url, { schema: "Tenant-a" });
    await using b = await open(server.url, { schema: "b", poolSize: 1 });
    await a.client.put("k", "a");
    assertEquals(await b.client.get("k"), null);
    assertEquals(await server.sql('SELECT count(*) FROM "Tenant-a".kvorum_log'), "1");
  });

  await t.step("borrows from the application's pool and leaves it open", async () => {
    const pool = new pg.Pool({ connectionString: server.url, max: 2 });
    try {
      const store = await open(pool, { name: "borrowed", poolSize: 1 });
      await Promise.all(
        [0, 1, 2, 3].map((i) => i % 2 ? store.client.put("k", "v") : store.client.get("k")),
      );
      assert(pool.totalCount === 1 && pool.idleCount === 1, `${pool.totalCount} connections`);
      await store.close();
      assertEquals((await pool.query("SHOW lock_timeout")).rows, [{ lock_timeout: "0" }]);
    } finally {
      await pool.end();
    }
    await assertNamed(() => open(pool), "has ended its PostgreSQL pool");
    assertThrows(() => postgresDatabase(new pg.Client(server.url)), TypeError, "pass a pg.Pool");
  });

  await t.step(
    "keeps a lease while the application holds every connection of its pool",
    async () => {
      const pool = new pg.Pool({ connectionString: server.url, max: 1 });
      let connectedCount = 0;
      pool.on("connect", () => connectedCount++);
      try {
        await using store = await open(pool, { name: "exhausted" });
        await lock(store.client, "lock", async () => {
          const held = await pool.connect();
          const queued = pool.query("SELECT 1");
          try {
            const [{ lease }] = (await store.client.range({ prefix: "lock" })).kvs;
            for (let i = 0; i < 5; i++) await store.client.put("k", `${i}`, { lease });
            // The extra connection runs the application's hooks, and serves none of its queries.
            assert(connectedCount > 1 && pool.waitingCount > 0);
          } finally {
            held.release();
          }
          await queued;
        });
        await until(() => pool.options.max === 1 && pool.totalCount <= 1);
        assertEquals(store.events, []);
      } finally {
        await pool.end();
      }
    },
  );

  await t.step("does not depend on the parsers, format or version of the pool", async () => {
    const pool = new pg.Pool({
      connectionString: server.url,
      options: "-c bytea_output=escape",
      binary: true,
      types: { getTypeParser: () => () => "parsed by the application" },
    });
    // Earlier versions of the driver lack this field.
    pool.on("connect", (client: { connection: { submittedNamedStatements?: object } }) => {
      delete client.connection.submittedNamedStatements;
    });
    try {
      await using writer = await open(pool, { name: "customized" });
      await writer.client.put("k", "\\é");
      await using reader = await open(pool, { name: "customized" });
      assertEquals((await reader.client.get("k"))?.text(), "\\é");
    } finally {
      await pool.end();
    }
  });

  await t.step(
    "acknowledges no write in a transaction that the application left open",
    async () => {
      const pool = new pg.Pool({ connectionString: server.url, max: 1 });
      try {
        await using store = await open(pool, { name: "leaked" });
        await using direct = await open(server.url, { name: "leaked" });
        for (const leak of ["BEGIN; CREATE TABLE leaked ()", "BEGIN; SELECT 1 / 0"]) {
          const client = await pool.connect();
          await Promise.allSettled([client.query(leak)]);
          client.release();
          await store.client.put("k", leak);
          await pool.query("ROLLBACK");
          assertEquals(await server.sql("SELECT to_regclass('leaked')"), "");
          assertEquals((await direct.client.get("k"))?.text(), leak);
        }
      } finally {
        await pool.end();
      }
    },
  );
});
