/** Promises of the serverless guide that concern opening, restoring and connecting. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  authEnable,
  KvorumError,
  openStore,
  restoreStore,
  snapshot,
  StoreDataError,
  Users,
} from "../../../src/entries/serverless.ts";
import { Deployment } from "../../backend/serverless/deployment.ts";

Deno.test("openStore() creates no new store over a log whose snapshot is missing", () =>
  new Deployment().run(async (it) => {
    await (await it.start()).put("k", "v");
    it.database.pointer = null;
    await assertRejects(() => it.open(), StoreDataError, "no snapshot");
    assertEquals(it.database.pointer, null);
  }));

Deno.test("restoreStore() keeps the time left on leases, and refuses an existing store", async () => {
  using kv = await Deno.openKv(":memory:");
  await using source = await openStore({ kv });
  await source.client.put("k", "v", { ttlSeconds: 3_600 });
  await restoreStore(snapshot(source.client), { kv, name: "copy" });
  await using copy = await openStore({ kv, name: "copy" });
  assertEquals((await copy.client.get("k"))?.text(), "v");
  const leftMs = copy.nextDueMs! - Date.now();
  assert(leftMs > 3_000_000 && leftMs < 3_610_000, `${leftMs}`);

  await copy.client.put("k", "newer");
  const again = () => restoreStore(snapshot(source.client), { kv, name: "copy" });
  await assertRejects(again, StoreDataError, "the store exists");
  assertEquals((await copy.client.get("k"))?.text(), "newer");
});

Deno.test("Store.connect() gives unchecked credentials no access once authentication is on", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv });
  await using early = store.connect({ user: "ada", password: "unchecked" });
  await early.put("k", "v");
  await new Users(store.client).add("root", null);
  await new Users(store.client).grant("root", "root");
  await authEnable(store.client);
  await assertRejects(() => early.get("k"), KvorumError);
});

Deno.test("restoreStore() rejects a stream of text, and cancels it", async () => {
  using kv = await Deno.openKv(":memory:");
  let isCancelled = false;
  const text = new ReadableStream({
    pull: (controller) => controller.enqueue("text"),
    cancel: () => void (isCancelled = true),
  });
  await assertRejects(() => restoreStore(text, { kv }), TypeError, "as a Uint8Array");
  assert(isCancelled);
});
