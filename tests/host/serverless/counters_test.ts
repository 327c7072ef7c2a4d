import { assertEquals } from "@std/assert";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openStore, restoreStore, snapshot } from "../../../src/entries/serverless.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

Deno.test("instances of a store count together", async () => {
  using kv = await Deno.openKv(":memory:");
  await using first = await openStore({ kv });
  await using second = await openStore({ kv });
  await Promise.all(
    Array.from({ length: 40 }, (_, i) => [first, second][i % 2].client.increment("n")),
  );
  assertEquals((await first.client.get("n")).text(), "40");
});

Deno.test("a counter's lease stays its own in a restored backup, and expires there", async () => {
  using kv = await Deno.openKv(":memory:");
  await using source = await openStore({ kv });
  await source.client.increment("n", { ttlSeconds: 600 });
  const path = `${tempDirectory()}/copy.db`;
  await restoreStore(await new Response(snapshot(source.client)).bytes(), {
    database: sqliteDatabase(path),
  });
  await using copy = await openStore({ database: sqliteDatabase(path) });
  const { revision } = await copy.client.range("other");
  await copy.client.touch("n", { ttlSeconds: 2 });
  assertEquals((await copy.client.range("other")).revision, revision);
  await until(async () => await copy.client.getWithTtl("n") === null);
  assertEquals((await copy.client.increment("n")).value, 1);
});
