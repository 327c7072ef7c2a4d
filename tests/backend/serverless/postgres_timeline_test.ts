/** The wait of new holders after PostgreSQL has promoted a standby. */
import { assertEquals, assertExists, assertNotEquals, assertRejects } from "@std/assert";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import type { Append, SharedDatabase } from "../../../src/backend/serverless/database.ts";
import { Lock, Session, type Store, tryLock } from "../../../src/entries/serverless.ts";
import { MovingAddress } from "./moving_address.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";

/** No test outlasts it. */
const ttlSeconds = 3_600;
const LONG = { deadlineMs: 60_000 };

async function isFree({ client }: Store): Promise<boolean> {
  return (await tryLock(client, "job", { ttlSeconds, ...LONG }, () => {})).isAcquired;
}

Deno.test("postgresDatabase() after a switchover", { ignore }, async (t) => {
  await using primary = await PostgresServer.create("fsync=off");
  await primary.sql(`CREATE ROLE app LOGIN; CREATE ROLE reader LOGIN;
    GRANT CREATE ON SCHEMA public TO app`);
  await using standby = await primary.createSynchronousStandby();
  await using address = await MovingAddress.open(primary.port);
  const as = (role: string, url: string) => url.replace("kvorum@", `${role}@`);
  await using store = await open(as("app", address.url));
  await primary.sql("GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader");
  const { client } = store;
  await using session = await Session.open(client, { ttlSeconds });
  const held = await Lock.acquire(session, "held");
  assertEquals(await isFree(store), true);
  const watch = client.watch("key");
  await watch.opened();
  await primary.untilReplicated();
  await primary.crash();
  await standby.promote();

  await t.step("opens for a role that may only read, without a warning", async () => {
    await using reader = await open(as("reader", standby.url));
    assertEquals((await reader.client.get(held.key))?.createRevision, held.token);
    assertEquals(reader.events.filter((event) => event.includes("privilege")), []);
  });

  await t.step("grants no lock to a session that was already open", async () => {
    address.target = standby.port;
    assertEquals(await Lock.tryAcquire(session, "job", LONG), null);
  });

  await t.step("grants none through a new instance behind a pooler", async () => {
    await using pooled = await open(await standby.startPooler());
    assertEquals(await isFree(pooled), false);
  });

  await t.step("keeps held locks and watches", async () => {
    await client.put("key", "value", LONG);
    for await (const { events } of watch) {
      assertEquals(events[0].kv.text(), "value");
      break;
    }
    assertEquals(held.lost.aborted, false);
  });
});

Deno.test("postgresDatabase() where the timeline cannot be read", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  await server.sql(`CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app;
    REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC`);
  const url = server.url.replace("kvorum@", "app@");

  await t.step("grants locks at once, whatever a connection's time zone is", async () => {
    for (const zone of ["UTC", "Asia/Tokyo"]) {
      await server.sql(`ALTER ROLE app SET timezone = '${zone}'`);
      await using store = await open(url);
      assertEquals(await isFree(store), true);
      assertEquals(store.events, []);
    }
  });

  await t.step("grants locks at once beside a role that can read it", async () => {
    for (const each of [server.url, url]) {
      await using store = await open(each);
      assertEquals(await isFree(store), true);
    }
  });

  await t.step("grants no lock that a failover has lost", async () => {
    const promote = await server.detachStandby();
    const old = await open(url);
    await Lock.acquire(await Session.open(old.client, { ttlSeconds }), "job");
    await old.close();
    await promote();
    await using store = await open(url);
    assertEquals(await isFree(store), false);
  });
});

Deno.test("postgresDatabase() when a running role loses a privilege", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  await server.sql("CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app");
  const url = server.url.replace("kvorum@", "app@");

  /** Opens a new store, and returns an append that requires the timeline of its first read. */
  async function prepare(database: SharedDatabase): Promise<Append> {
    await database.readSnapshot();
    const { tip, timeline } = await database.read(1);
    assertExists(timeline);
    const bytes = new Uint8Array([1]);
    return { after: tip!, entryId: "a", bytes, takenMail: [], timeline: timeline.current };
  }

  await t.step("keeps the timeline if a write is refused for another reason", async () => {
    const database = postgresDatabase(url, { name: "guarded" });
    await using _closing = { [Symbol.asyncDispose]: () => database.close() };
    const append = await prepare(database);
    // Only a statement that inserts a row meets this refusal.
    await server.sql(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN RAISE insufficient_privilege; END';
      CREATE TRIGGER refuse BEFORE INSERT ON kvorum_log FOR EACH ROW EXECUTE FUNCTION refuse()`);
    await assertRejects(() => database.append(append), Error, "lacks a privilege");
    await server.sql("DROP TRIGGER refuse ON kvorum_log");
    assertEquals((await database.read(1)).timeline?.current, append.timeline);
  });

  for (const method of ["append", "appendOrdered", "recordTimeline"] as const) {
    await t.step(`${method}() does not fail if the timeline is refused`, async () => {
      await server.sql("GRANT EXECUTE ON FUNCTION pg_current_wal_lsn TO PUBLIC");
      const database = postgresDatabase(url, { name: method.toLowerCase() });
      await using _closing = { [Symbol.asyncDispose]: () => database.close() };
      const append = await prepare(database);
      await server.sql("REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC");
      if (method === "recordTimeline") await database.recordTimeline!(append.timeline!);
      // The timeline that it requires cannot be confirmed, so the writer must read again.
      else assertEquals(await database[method]!(append), null);
      const { current } = (await database.read(1)).timeline!;
      assertNotEquals(current, append.timeline);
      if (method === "recordTimeline") return;
      assertExists(await database[method]!({ ...append, timeline: current }));
      assertEquals((await database.read(1)).entries.length, 1);
    });
  }

  await t.step("fails no put if the timeline is refused", async () => {
    await server.sql("GRANT EXECUTE ON FUNCTION pg_current_wal_lsn TO PUBLIC");
    await using store = await open(url);
    await store.client.put("key", "before", LONG);
    await server.sql("REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC");
    await store.client.put("key", "after", LONG);
    assertEquals((await store.client.get("key", LONG))?.version, 2);
  });
});
