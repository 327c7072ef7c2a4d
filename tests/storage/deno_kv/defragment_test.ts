import { assert, assertEquals } from "@std/assert";
import {
  batchOf,
  entriesOf,
  manifestOf,
  segmentOf,
} from "../../../src/storage/conformance/fixtures.ts";
import { openDenoKvLogStore } from "../../../src/storage/deno_kv/mod.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../support/system.ts";

/**
 * Returns a store in a file with Deno's default schema, mostly free pages, and some application
 * keys.
 */
async function bloated(path: string) {
  {
    using kv = await Deno.openKv(path);
    await kv.atomic().set(["app", 1], new Uint8Array()).set(["app", 2], new Deno.KvU64(7n))
      .commit();
  }
  const store = await openDenoKvLogStore(path);
  await store.open();
  await store.append(batchOf(entriesOf(1, 3)));
  await store.saveSnapshot(manifestOf(1, 1, [segmentOf(1, 6e6)]), [segmentOf(1, 6e6)]);
  await store.saveSnapshot(manifestOf(2, 1, [segmentOf(2)]), [segmentOf(2)]);
  return store;
}

Deno.test("defragment() shrinks a Deno KV file, and keeps all keys and concurrent appends", async () => {
  const dir = tempDirectory();
  const store = await bloated(`${dir}/db`);
  let last = 3;
  let isDone = false;
  const defragmenting = store.defragment().finally(() => isDone = true);
  while (!isDone) await store.append(batchOf(entriesOf(++last, 1)));
  await Promise.all([defragmenting, store.close()]);
  assert(Deno.statSync(`${dir}/db`).size < 1e6);
  if (!IS_WINDOWS) assertEquals(Deno.statSync(`${dir}/db`).mode & 0o777, 0o600);
  assertEquals([...Deno.readDirSync(dir)].filter(({ name }) => name.includes("defrag")), []);

  const again = await openDenoKvLogStore(`${dir}/db`);
  const { entries, snapshot } = await again.open();
  assertEquals(entries, entriesOf(1, last));
  assertEquals(await snapshot.readSegment(segmentOf(2).id), segmentOf(2).bytes);
  await again.close();
  using kv = await Deno.openKv(`${dir}/db`);
  const values = await Array.fromAsync(kv.list({ prefix: ["app"] }), ({ value }) => value);
  assertEquals(values, [new Uint8Array(), new Deno.KvU64(7n)]);
});

Deno.test("defragment() leaves a file that another connection uses, and the store continues", async () => {
  const path = `${tempDirectory()}/db`;
  const store = await bloated(path);
  using other = await Deno.openKv(path);
  const error = await store.defragment().catch((error) => error);
  assertEquals(error.message, `Cannot defragment ${path}: another connection has it open`);
  await store.append(batchOf(entriesOf(4, 1)));
  assert((await other.get(["kvorum", "journal", 2, 0])).value !== null);
  await store.close();
});
