import { assertEquals, assertRejects } from "@std/assert";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { LEVEL } from "../../../src/base/level.ts";
import { callKeys } from "../../../src/client/kv/extended_txn.ts";
import * as serverless from "../../../src/host/serverless/mod.ts";
import { KEYS } from "../../../src/proto/keys.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

const { KvorumError, openStore, restoreStore, snapshot, status } = serverless;

async function levelAfterOpen(options) {
  await using store = await openStore(options);
  return (await status(store.client)).level;
}

Deno.test("openStore() creates a store at the newest level, unless featureLevel is lower", async () => {
  const directory = tempDirectory();
  const cases = [
    [undefined, false, LEVEL],
    [undefined, true, LEVEL],
    [5, true, 5],
    [4, false, 3],
    [3, true, 4],
    [2, false, 3],
  ];
  for (const [at, [featureLevel, paged, level]] of cases.entries()) {
    const database = () => sqliteDatabase(`${directory}/${at}.db`, { paged });
    assertEquals(await levelAfterOpen({ database: database(), featureLevel }), level);
    assertEquals(await levelAfterOpen({ database: database() }), level, "an open keeps the level");
  }
});

Deno.test("restoreStore() keeps the level of the backup", async () => {
  using kv = await Deno.openKv(":memory:");
  await using source = await openStore({ kv, featureLevel: 3 });
  await restoreStore(snapshot(source.client), { kv, name: "copy" });
  assertEquals(await levelAfterOpen({ kv, name: "copy" }), 3);
});

Deno.test("RaiseLevel raises a store, but not through an instance with a lower featureLevel", async () => {
  using kv = await Deno.openKv(":memory:");
  await using pinned = await openStore({ kv, featureLevel: 5 });
  await using free = await openStore({ kv });
  const raise = ({ client }, level) => callKeys(client, KEYS.RaiseLevel, { level }, {});
  await assertRejects(() => raise(pinned, 6), KvorumError, "set featureLevel to 6");
  await assertRejects(() => raise(free, LEVEL + 1), KvorumError, `expected 5 to ${LEVEL}`);
  assertEquals((await status(free.client)).level, 5);
  await raise(free, 6);
  assertEquals((await status(free.client)).level, 6);
});
