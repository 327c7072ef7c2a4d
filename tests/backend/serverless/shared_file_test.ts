import { assertEquals } from "@std/assert";
import { openBackendDatabase } from "../../../src/server/serve/data/backend_database.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { WriteLock } from "../../storage/deno_kv/write_lock.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("openStore() creates a store and writes while another connection writes", async () => {
  const path = `${tempDirectory()}/kv`;
  using kv = await Deno.openKv(path);
  using lock = new WriteLock(path);
  const atomic = lock.observeCommits(kv).atomic;
  // Only a commit with a check fails at once. SQLite makes the others wait for the lock.
  kv.atomic = () => {
    const operation = atomic();
    const check = operation.check.bind(operation);
    operation.check = (...checks) => {
      lock.take();
      return check(...checks);
    };
    return operation;
  };
  const events: string[] = [];
  await using store = await openStore({ kv, onEvent: ({ type }) => events.push(type) });
  assertEquals(lock.rejections, 1);
  assertEquals((await store.client.put("k", "v")).revision, 2);
  assertEquals(lock.rejections, 2);
  assertEquals(events, []);
});

Deno.test("openBackendDatabase() opens a file that another connection is creating", async () => {
  const location = `${tempDirectory()}/kv`;
  using lock = new WriteLock(location);
  using _opens = lock.observeOpens();
  await using resources = new AsyncDisposableStack();
  lock.take();
  const database = await openBackendDatabase({ kind: "file", location, name: "a" }, resources);
  assertEquals(lock.rejections, 1);
  assertEquals(await database.readSnapshot(), null);
});
