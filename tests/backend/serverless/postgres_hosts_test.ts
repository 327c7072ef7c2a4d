/** The choice among several hosts, and among the addresses of one. */
import { assertEquals, assertRejects } from "@std/assert";
import { disconnect } from "../../../src/backend/serverless/adapters/postgres/connect.ts";
import { parseConnectionString } from "../../../src/backend/serverless/adapters/postgres/connection_string.ts";
import { runStatement } from "../../../src/backend/serverless/adapters/postgres/driver.ts";
import { PrimaryFinder } from "../../../src/backend/serverless/adapters/postgres/primary_finder.ts";
import { KvorumError, type Store } from "../../../src/entries/serverless.ts";
import { MovingAddress } from "./moving_address.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";

const LONG = { deadlineMs: 60_000 };

async function readStale({ client }): Promise<string | undefined> {
  return (await client.get("k", { serializable: true, deadlineMs: 60_000 }))?.text();
}

Deno.test("postgresDatabase() with several hosts", { ignore }, async (t) => {
  await using old = await PostgresServer.create("fsync=off");
  await using next = await old.createSynchronousStandby();
  const urlOf = (...ports: (number | string)[]) =>
    `postgres://kvorum@${ports.map((port) => `127.0.0.1:${port}`).join()}/postgres`;
  const url = urlOf(old.port, next.port);
  const read = async ({ client }: Store) => (await client.get("k", LONG))?.text();
  await using sticky = await open(url, { idleTimeoutMs: 600_000 });
  await using reconnecting = await open(url, { idleTimeoutMs: 0 });
  await sticky.client.put("k", "before");

  await t.step("tries the last primary first", async () => {
    await using silent = await MovingAddress.open(old.port);
    silent.target = null;
    const slow = `${urlOf(new URL(silent.url).port, old.port)}?connect_timeout=2`;
    await using store = await open(slow, { idleTimeoutMs: 0 }, { openTimeoutMs: 60_000 });
    const { acceptedCount } = silent;
    for (let i = 0; i < 3; i++) assertEquals(await read(store), "before");
    assertEquals(silent.acceptedCount, acceptedCount);
  });

  await t.step("leaves a read-only primary once its standby is promoted", async () => {
    await old.configure("default_transaction_read_only", "on");
    for (const store of [sticky, reconnecting]) {
      const readNow = () => store.client.get("k", { deadlineMs: 2_000 });
      await assertRejects(readNow, KvorumError, "may be a deposed primary");
      assertEquals(await readStale(store), "before");
    }
    await next.promote();
    await using cold = await open(url);
    await cold.client.put("k", "after");
    for (const store of [sticky, reconnecting]) assertEquals(await read(store), "after");
  });

  await t.step("prefers the writable one among the addresses of a name", async () => {
    await using first = await MovingAddress.open(old.port);
    const { port } = new URL(first.url);
    await using _second = await MovingAddress.open(next.port, "127.0.0.2", Number(port));
    const settings = parseConnectionString(`postgres://kvorum@db.test:${port}/postgres`, {
      PGSSLMODE: "prefer",
    });
    const resolve = () => Promise.resolve(["127.0.0.1", "127.0.0.2"]);
    const finder = new PrimaryFinder(settings, () => {}, resolve);
    const client = await finder.connect(new AbortController().signal);
    const rows = await runStatement(client, "SHOW port").finally(() => disconnect(client, false));
    assertEquals(rows, [{ port: `${next.port}` }]);
  });

  await t.step("does not read from a read-only server that may be stale", async () => {
    const assertUnavailable = async (text: string) => {
      const opening = () => open(url, {}, { openTimeoutMs: 0 });
      assertEquals((await assertRejects(opening, KvorumError, text)).code, "UNAVAILABLE");
    };
    await next.configure("default_transaction_read_only", "on");
    await assertUnavailable("several servers are read-only");
    await next.crash();
    await assertUnavailable("may be the primary is unreachable");
    await using twice = await open(urlOf(old.port, old.port));
    assertEquals(await readStale(twice), "before");
  });
});
