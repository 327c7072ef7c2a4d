/** A primary and a synchronous standby that fail, wake slowly and change roles. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { KvorumError, OutcomeUnknownError, type Store } from "../../../src/entries/serverless.ts";
import { until } from "../../support/until.ts";
import { MovingAddress } from "./moving_address.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";
import { serveBackend } from "./serve_backend.ts";

const LONG = { deadlineMs: 60_000 };
/** Connections stay open, so that only the adapter's own checks can replace them. */
const STICKY = { idleTimeoutMs: 600_000 };

async function checkStandby(t: Deno.TestContext): Promise<void> {
  await using primary = await PostgresServer.create("fsync=off");
  await using standby = await primary.createSynchronousStandby();
  await using address = await MovingAddress.open(primary.port);
  await using stores = new AsyncDisposableStack();

  await t.step("leaves one waiting commit on the server while the standby is away", async () => {
    const pooled = await primary.startPooler("transaction", 20);
    await using direct = await open(primary.url);
    await using behindPooler = await open(pooled);
    await direct.client.put("k", "replicated");
    await standby.crash();
    const errors = await Promise.all(
      [direct, behindPooler].map(({ client }) =>
        assertRejects(
          () => client.put("k", "unreplicated", { deadlineMs: 9_000 }),
          OutcomeUnknownError,
        )
      ),
    );
    assertStringIncludes(errors.map(({ message }) => message).join(), "database is unavailable");
    assertStringIncludes([...direct.events, ...behindPooler.events].join(), "synchronous standby");
    assertEquals((await direct.client.get("k", LONG))?.text(), "replicated");
    const waiting = "SELECT wait_event FROM pg_stat_activity WHERE state = 'active' AND " +
      "application_name = 'kvorum'";
    await until(async () => await primary.sql(waiting) === "SyncRep");
    await standby.start("fsync=off");
    await behindPooler.client.put("k", "acknowledged", LONG);
  });

  await t.step("follows a switchover that leaves the old primary running", async () => {
    const both = `postgres://kvorum@127.0.0.1:${primary.port},127.0.0.1:${standby.port}/postgres`;
    const [onStandby, onReadOnly, listed] = await Promise.all(
      [address.url, address.url, both].map(async (url) => stores.use(await open(url, STICKY))),
    );
    const read = async ({ client }: Store) => (await client.get("k", LONG))?.text();
    await primary.configure("default_transaction_read_only", "on");
    await standby.sql("SELECT pg_promote()");
    {
      await using early = await open(standby.url);
      await early.client.put("k", "after the switchover");
    }
    const readDeposed = () => onReadOnly.client.get("k", { deadlineMs: 2_000 });
    await assertRejects(readDeposed, KvorumError, "may be a deposed primary");
    address.target = standby.port;
    assertEquals(await read(onReadOnly), "after the switchover");

    address.target = primary.port;
    await primary.crash();
    await primary.startAsStandby();
    await assertRejects(
      () => onStandby.client.put("k", "v", { deadlineMs: 4_000 }),
      KvorumError,
      "standby",
    );
    address.target = standby.port;
    for (const store of [onStandby, listed]) {
      await store.client.put("other", "v", LONG);
      assertEquals(await read(store), "after the switchover");
    }
    // A server process exits some time after its connection has closed.
    await until(async () => await primary.connectionCount() === 0);
  });
}

Deno.test("postgresDatabase() with a synchronous standby", { ignore }, checkStandby);

Deno.test(
  "a watch gets no write that only a restarted, deposed primary has",
  { ignore },
  async () => {
    await using primary = await PostgresServer.create("fsync=off");
    await using standby = await primary.createSynchronousStandby();
    await using address = await MovingAddress.open(primary.port);
    await using store = await open(address.url);
    await store.client.put("k", "old");
    await using watch = store.client.watch("k");
    await watch.opened();
    {
      await using writer = await open(primary.url);
      await standby.sql("SELECT pg_promote()");
      const lost = assertRejects(() => writer.client.put("k", "lost", { deadlineMs: 3_000 }));
      const waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      await until(async () => await primary.sql(waiting) !== "0");
      await primary.configure("default_transaction_read_only", "on");
      await primary.crash();
      await lost;
    }
    await primary.start("fsync=off");
    await using early = await open(standby.url);
    await early.client.put("k", "new");
    await until(async () => {
      const error = await assertRejects(() => store.client.get("k", { deadlineMs: 2_000 }));
      return `${error}`.includes("may be a deposed primary");
    });
    address.target = standby.port;
    assertEquals((await store.client.get("k", LONG))?.text(), "new");
    assertEquals((await watch[Symbol.asyncIterator]().next()).value?.events[0].kv.text(), "new");
  },
);

Deno.test("postgresDatabase() on a network that falls silent", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  await using address = await MovingAddress.open(server.port);

  await t.step("replaces all connections after one timeout", async () => {
    await using store = await open(address.url, STICKY);
    // Large writes start snapshots, whose uploads fill the pool.
    await Promise.all([0, 1, 2].map((i) => store.client.put(`${i}`, new Uint8Array(600_000))));
    await until(() => store.events.includes("snapshotSaved"));
    address.silence();
    const acceptedCount = address.acceptedCount;
    await store.client.put("k", "v", LONG);
    assert(address.acceptedCount > acceptedCount);
    assertEquals(store.events.filter((event) => event.includes("no response")).length, 1);
  });

  await t.step("opens once the database wakes, or fails after connect_timeout", async () => {
    address.target = null;
    await assertRejects(
      () => open(`${address.url}?connect_timeout=1`),
      KvorumError,
      "within 1000 ms",
    );
    const acceptedCount = address.acceptedCount;
    const opening = open(address.url);
    await until(() => address.acceptedCount > acceptedCount);
    address.target = server.port;
    await (await opening).close();
  });

  await t.step("kvorum serve stops on SIGTERM, while it serves and while it starts", async () => {
    await using instance = await serveBackend(["--backend", address.url]);
    address.target = null;
    address.silence();
    assertEquals((await instance.end("SIGTERM")).code, 0);
    const acceptedCount = address.acceptedCount;
    instance.start();
    await until(() => address.acceptedCount > acceptedCount);
    assertEquals((await instance.end("SIGTERM")).code, 0);
  });
});
