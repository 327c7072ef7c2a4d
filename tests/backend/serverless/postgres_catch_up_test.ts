/** What the real databases add to `catch_up_test.ts` and `lost_history_test.ts`. */
import { assert, assertEquals } from "@std/assert";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { EMPTY_TIP, type SharedDatabase } from "../../../src/backend/serverless/database.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";

async function checkReadsInParts(database: SharedDatabase): Promise<void> {
  await database.readSnapshot();
  let tip = EMPTY_TIP;
  for (const entryId of "abcdefghij") {
    const bytes = new Uint8Array(600_000);
    ({ tip } = await database.append({ after: tip, entryId, bytes, takenMail: [] }));
  }
  const parts = [await database.read(1), await database.read(9)];
  assertEquals(parts.map(({ entries }) => entries.map(({ index }) => index)), [[1, 2], [9, 10]]);
  assertEquals(parts.map((part) => part.tip), [null, tip]);
}

Deno.test("sqliteDatabase() reads a long log in parts", async () => {
  const database = sqliteDatabase(`${tempDirectory()}/app.db`);
  await checkReadsInParts(database).finally(() => database.close());
});

Deno.test("postgresDatabase() beside slow links and failovers", { ignore }, async (t) => {
  await using server = await PostgresServer.create("fsync=off");
  await using resources = new AsyncDisposableStack();
  const database = resources.adopt(postgresDatabase(server.url), (it) => it.close());
  const pointer = { generation: 1, index: 10, manifest: "manifest" };

  await t.step("reads a long log in parts", () => checkReadsInParts(database));

  await t.step("publishes only a snapshot whose objects exist", async () => {
    const objects = ["manifest", "segment"];
    for (const name of objects) {
      assertEquals(await database.publishSnapshot(pointer, objects), false);
      await database.putObject(name, Uint8Array.of(1));
    }
    assert(await database.publishSnapshot(pointer, objects));
  });

  await t.step("cleans up only for the current snapshot", async () => {
    const countsAfter = async (current) => {
      await database.trim(10, current);
      await database.deleteObjects(["segment"], current);
      return [(await database.read(10)).entries.length, (await database.listObjects()).length];
    };
    assertEquals(await countsAfter({ ...pointer, manifest: "lost" }), [1, 2]);
    assertEquals(await countsAfter(pointer), [0, 1]);
  });

  // Loopback always answers a probe, so this reads the socket's options while the append holds its
  // lock.
  await t.step("has the server probe a client that vanishes inside an append", async () => {
    await server.sql(`ALTER TABLE kvorum_log ADD COLUMN dropped_after_seconds int DEFAULT
      current_setting('tcp_keepalives_idle')::int +
      current_setting('tcp_keepalives_interval')::int * current_setting('tcp_keepalives_count')::int`);
    const { tip } = await database.read(11);
    await database.append({ after: tip, entryId: "k", bytes: Uint8Array.of(1), takenMail: [] });
    const seconds = Number(await server.sql("SELECT dropped_after_seconds FROM kvorum_log"));
    assert(seconds > 0 && seconds <= 30, `${seconds} s`);
  });
});
