import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { KvorumError, openStore, type StoreEvent } from "../../../src/entries/serverless.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { until } from "../../support/until.ts";
import { MovingAddress } from "./moving_address.ts";
import { openOnPostgres } from "./postgres_store.ts";
import { checkDatabase } from "./database_suite.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";

const ORDERED = { ordersAppends: true };

function open(url: string, name: string, options: object = {}) {
  return openStore({ database: postgresDatabase(url, { name }), onEvent: () => {}, ...options });
}

Deno.test("postgresDatabase()", { ignore }, async (t) => {
  await using server = await PostgresServer.create("synchronous_commit=off");
  const pooled = await server.startPooler();

  await t.step("keeps the contract", (t) => {
    return checkDatabase(t, (name) => postgresDatabase(server.url, { name }), true, ORDERED);
  });

  await t.step(
    "keeps the contract behind a transaction pooler, with serializable transactions",
    async (t) => {
      await server.sql("ALTER ROLE kvorum SET default_transaction_isolation = serializable");
      await checkDatabase(t, (name) => postgresDatabase(pooled, { name }), false, ORDERED);
      await server.sql("ALTER ROLE kvorum RESET default_transaction_isolation");
    },
  );

  await t.step("delivers watch events behind a pooler and leaves no session state", async () => {
    await using a = await open(pooled, "pooled");
    await using b = await open(pooled, "pooled");
    const watch = b.client.watch("k");
    await watch.opened();
    await a.client.put("k", "1");
    for await (const { events } of watch) {
      assertEquals(events[0].kv.text(), "1");
      break;
    }
    const state = "SELECT (SELECT count(*) FROM pg_listening_channels()), (SELECT count(*) FROM " +
      "pg_prepared_statements), current_setting('synchronous_commit'), pg_sleep(0.2)";
    assertEquals(await Promise.all([0, 1].map(() => server.sql(state, pooled))), [
      "0|0|off|",
      "0|0|off|",
    ]);
  });

  await t.step("prepares statements on a direct connection, also after errors", async () => {
    // A new connection would have no prepared statements.
    const options = { name: "prepared", poolSize: 1, idleTimeoutMs: 600_000 };
    await using store = await openOnPostgres(server.url, options);
    // The trigger runs in the store's session.
    const onAppend = (body: string) =>
      server.sql(
        "CREATE OR REPLACE FUNCTION on_append() RETURNS trigger LANGUAGE plpgsql AS " +
          `$$ BEGIN ${body}; RETURN NULL; END $$`,
      );
    const record =
      "INSERT INTO seen SELECT count(*) FROM pg_prepared_statements WHERE statement ~ 'pg_notify'";
    await onAppend("RAISE insufficient_privilege");
    await server.sql(
      "CREATE TABLE seen (count int); " +
        "CREATE TRIGGER spy AFTER INSERT ON kvorum_log EXECUTE FUNCTION on_append()",
    );
    // The error skips the text of the notification, which follows the append.
    await assertRejects(() => store.client.put("k", "0"), KvorumError, "lacks a privilege");
    await onAppend(record);
    for (const value of ["1", "2"]) await store.client.put("k", value);
    await onAppend("EXECUTE 'DEALLOCATE ALL'");
    await store.client.put("k", "3");
    await onAppend(record);
    for (const value of ["4", "5"]) await store.client.put("k", value);
    await server.sql("DROP TRIGGER spy ON kvorum_log");
    assertEquals(await server.sql("SELECT array_agg(count) FROM seen"), "{0,1,0,0}");
    assertEquals((await store.client.get("k"))?.version, 5);
  });

  await t.step("listens through a session pooler, and warns where it cannot listen", async () => {
    const session = await server.startPooler("session", 5);
    await using writer = await open(server.url, "listen");
    const start = async (url: string, options: object) => {
      const store = await openOnPostgres(
        url,
        { name: "listen", ...options },
        {
          // Only a notification can deliver an event in time.
          pollIntervalMs: 3_600_000,
        },
      );
      const watch = store.client.watch("k");
      await watch.opened();
      return Object.assign(store, { watch });
    };
    await using listening = await start(pooled, { listenUrl: session });
    const listeners = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'LISTEN%'";
    await until(async () => await server.sql(listeners) !== "0");
    await writer.client.put("k", "1");
    await listening.watch[Symbol.asyncIterator]().next();
    await using implicit = await start(session, {});
    await using misdirected = await start(server.url, { listenUrl: pooled });
    await until(() => implicit.events.join().includes("set listenUrl"));
    await until(() => misdirected.events.join().includes("a test notification did not arrive"));
    assertEquals(listening.events, []);
  });

  await t.step("holds no connection while idle, and opens one for the next request", async () => {
    await using address = await MovingAddress.open(server.port);
    const url = `${address.url}?application_name=idle`;
    await using store = await openOnPostgres(url, { name: "idle", idleTimeoutMs: 200 });
    const count = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'idle'";
    const watch = store.client.watch("k");
    await watch.opened();
    await until(async () => await server.sql(`${count} AND query LIKE 'LISTEN%'`) === "1");
    await store.client.put("k", "v", { ttlSeconds: 600 });
    for await (const _batch of watch) break;
    await until(async () => await server.sql(count) === "0");
    const acceptedCount = address.acceptedCount;
    assertEquals((await store.client.get("k"))?.text(), "v");
    assert(address.acceptedCount > acceptedCount);
  });

  await t.step("expires leases by the database's clock, not an instance's", async () => {
    const clock = { ...PLATFORM_CLOCK, wallMs: () => Date.now() + 86_400_000 };
    await using holder = await open(server.url, "clock");
    await holder.client.put("k", "1", { ttlSeconds: 600 });
    await using ahead = await open(server.url, "clock", { clock });
    await ahead.client.put("short", "1", { ttlSeconds: 2 });
    await until(async () => await holder.client.get("short") === null);
    assertEquals((await ahead.client.get("k"))?.text(), "1");
  });

  await t.step("loses nothing in a crash, reports the outage and recovers", async () => {
    const events: StoreEvent["type"][] = [];
    const onEvent = ({ type }: StoreEvent) => events.push(type);
    await using store = await open(server.url, "crash", { onEvent, allowUnauthenticated: true });
    const health = async () => (await store.fetch(new Request("http://localhost/health"))).status;
    for (let i = 1; i <= 20; i++) await store.client.put("k", `${i}`);
    await server.crash();
    const error = await assertRejects(
      () => store.client.get("k", { deadlineMs: 3_000 }),
      KvorumError,
    );
    assertStringIncludes(error.message, "the PostgreSQL database is unavailable");
    assertEquals([error.retryable, await health()], [true, 503]);
    const opening = await assertRejects(
      () => open(server.url, "crash", { openTimeoutMs: 0 }),
      KvorumError,
      "ECONNREFUSED",
    );
    assertEquals([opening.code, opening.retryable], ["UNAVAILABLE", true]);

    await server.start();
    await store.client.put("after", "1", { deadlineMs: 60_000 });
    assertEquals([(await store.client.get("k"))?.text(), await health()], ["20", 200]);
    assert(events.includes("databaseUnavailable") && events.includes("databaseRecovered"));
  });

  await t.step("refuses a standby", async () => {
    await server.crash();
    await server.startAsStandby();
    await assertRejects(
      () => open(server.url, "crash", { openTimeoutMs: 0 }),
      KvorumError,
      "the server is a standby",
    );
    // Only the first read of a read-only server asks separately for its role.
    const database = postgresDatabase(server.url, { name: "crash" });
    await using _closing = { [Symbol.asyncDispose]: () => database.close() };
    for (let i = 0; i < 3; i++) await assertRejects(() => database.read(1), Error, "is a standby");
  });
});
