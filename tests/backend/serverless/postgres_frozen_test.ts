/** What a frozen instance holds on the server, and what it owes to the other instances. */
import { assertEquals } from "@std/assert";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { until } from "../../support/until.ts";
import { Fleet, plainStore } from "./fleet.ts";
import { MovingAddress } from "./moving_address.ts";
import { postgresIgnored as ignore, PostgresServer, QUERY_INTERVAL_MS } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";

Deno.test("postgresDatabase() in a frozen instance", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  const sessions = (name: string, condition = "true") =>
    server.sql(
      `SELECT pid FROM pg_stat_activity WHERE application_name = '${name}' AND ${condition}`,
    );
  const listener = (name: string) => sessions(name, "query LIKE 'LISTEN%'");
  // Only a notification can deliver an event before the test's timeout.
  await using running = await open(
    `${server.url}?application_name=running`,
    {},
    { pollIntervalMs: 3_600_000 },
  );
  await using watch = running.client.watch("k");
  await watch.opened();
  await until(async () => await listener("running") !== "");

  await t.step("loses its sessions, whether they are idle or stuck sending", async () => {
    const runningListener = await listener("running");
    const names = ["idle", "stuck"];
    // The second instance listens in another database, whose channel is flooded.
    await server.sql("CREATE DATABASE flooded");
    await using fleet = await Fleet.start([
      `${server.url}?application_name=idle`,
      `${server.url.replace(/postgres$/, "flooded")}?application_name=stuck`,
    ]);
    await using cleanup = new AsyncDisposableStack();
    const watches = fleet.instances.map(({ clientUrl }) =>
      cleanup.use(cleanup.use(connect(clientUrl)).watch("thawed"))
    );
    await Promise.all(watches.map((each) => each.opened()));
    for (const name of names) await until(async () => await listener(name) !== "");
    for (const { pid } of fleet.instances) Deno.kill(pid, "SIGSTOP");
    await server.sql(
      "SELECT count(pg_notify('kvorum', n || repeat('x', 7000))) FROM generate_series(1, 5000) n",
      server.socketUrl("kvorum", "flooded"),
    );
    // The first statement sets the limit, and the freeze may have come before it.
    for (const name of names) {
      await until(async () => await sessions(name, "query <> ''") === "", QUERY_INTERVAL_MS);
    }
    assertEquals(await listener("running"), runningListener);

    for (const [at, instance] of fleet.instances.entries()) {
      Deno.kill(instance.pid, "SIGCONT");
      await until(() => plainStore(instance).put("thawed", "v").then(() => true, () => false));
      assertEquals(
        (await watches[at][Symbol.asyncIterator]().next()).value?.events[0].kv.text(),
        "v",
      );
    }
  });

  await t.step("replaces a connection whose idle timer the freeze has held back", async () => {
    await using address = await MovingAddress.open(server.port);
    // An attempt at TLS would count as a second dial.
    const database = postgresDatabase(`${address.url}?sslmode=disable`, {
      idleTimeoutMs: 1_200_000,
    });
    const { now } = Date;
    const countDialsAfter = async (frozenMs: number) => {
      const { acceptedCount } = address;
      Date.now = () => now() + frozenMs;
      await database.readSnapshot();
      return address.acceptedCount - acceptedCount;
    };
    try {
      await database.readSnapshot();
      assertEquals([await countDialsAfter(60_000), await countDialsAfter(1_300_000)], [0, 1]);
    } finally {
      Date.now = now;
      await database.close();
    }
  });

  await t.step("replaces a listening connection that has gone silent", async () => {
    await using address = await MovingAddress.open(server.port);
    const url = `${address.url}?application_name=silenced`;
    await using store = await open(url, { idleTimeoutMs: 0 }, { pollIntervalMs: 3_600_000 });
    await using silenced = store.client.watch("silenced");
    await silenced.opened();
    // By the first heartbeat, no read is in flight whose timeout would reveal the silence.
    const beating = "query LIKE 'LISTEN%' AND query_start > backend_start + interval '2s'";
    await until(async () => await sessions("silenced", beating) !== "", QUERY_INTERVAL_MS);
    address.silence();
    await until(() => store.events.some((event) => event.startsWith("notificationsLost")));
    await running.client.put("silenced", "v");
    assertEquals((await silenced[Symbol.asyncIterator]().next()).value?.events[0].kv.text(), "v");
  });

  await t.step("still wakes the watchers of its last write", async () => {
    await using address = await MovingAddress.open(server.port);
    await using writer = await open(address.url, { idleTimeoutMs: 600_000 });
    await using standby = await server.createSynchronousStandby();
    await standby.crash();
    const writing = writer.client.put("k", "last").catch(() => null);
    await server.waitingCommit();
    address.target = null;
    address.silence();
    await standby.start("fsync=off");
    assertEquals((await watch[Symbol.asyncIterator]().next()).value?.events[0].kv.text(), "last");
    await writer.close();
    await writing;
  });
});
