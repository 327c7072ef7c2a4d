/** The wait of new holders after PostgreSQL has promoted a standby. */
import { assertEquals } from "@std/assert";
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

Deno.test("postgresDatabase() works where the timeline cannot be read", { ignore }, async () => {
  await using server = await PostgresServer.create("fsync=off");
  await server.sql(`CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app;
    REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC`);
  await using store = await open(server.url.replace("kvorum@", "app@"));
  assertEquals(await isFree(store), true);
  assertEquals(store.events, []);
});
