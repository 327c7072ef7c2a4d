import { assert, assertEquals, assertRejects } from "@std/assert";
import { createReadStream } from "node:fs";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import {
  hashKv,
  KvorumError,
  openStore,
  restoreStore,
  snapshot,
  StoreDataError,
  type StoreLocation,
} from "../../../src/entries/serverless.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

const QUOTA_BYTES = 200_000;

/** Yields chunks of `size` bytes in one buffer, as a reader of a file may. */
async function* inOneBuffer(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(size);
  for (let at = 0; at < bytes.length; at += size) {
    const part = bytes.subarray(at, at + size);
    buffer.set(part);
    yield buffer.subarray(0, part.length);
  }
}

Deno.test("restoreStore() restores a store that has passed its quota", async (t) => {
  using kv = await Deno.openKv(":memory:");
  const directory = tempDirectory();
  const locations: Record<string, (name: string) => StoreLocation> = {
    "Deno KV": (name) => ({ kv, name }),
    SQLite: (name) => ({ database: sqliteDatabase(`${directory}/${name}.db`) }),
  };
  for (const [title, locationOf] of Object.entries(locations)) {
    await t.step(title, async () => {
      await using source = await openStore({ ...locationOf("source"), quotaBytes: QUOTA_BYTES });
      const value = new Uint8Array(20_000);
      for (let i = 0; i < 5; i++) await source.client.put("k", value, { previous: true });
      // Concurrent writes are admitted together.
      await Promise.all(Array.from({ length: 20 }, (_, i) => source.client.put(`${i}`, value)));
      const backup = await new Response(snapshot(source.client)).bytes();
      assert(backup.length > 2 * QUOTA_BYTES);

      await restoreStore(backup, locationOf("copy"));
      await using copy = await openStore({ ...locationOf("copy"), quotaBytes: QUOTA_BYTES });
      assertEquals((await hashKv(copy.client)).hash, (await hashKv(source.client)).hash);
      await assertRejects(() => copy.client.put("k", value), KvorumError, "space exceeded");
      await copy.client.delete({ all: true });
      await copy.client.put("k", value);
    });
  }
});

Deno.test("restoreStore() reads chunks of any size, and rejects a corrupt stream", async () => {
  using kv = await Deno.openKv(":memory:");
  await using source = await openStore({ kv });
  await source.client.put("k", "v");
  const backup = await new Response(snapshot(source.client)).bytes();
  for (const size of [1, 31, 32, 33, 500]) {
    const location = { kv, name: `copy${size}` };
    const flipped = backup.map((byte, at) => at === backup.length - 40 ? byte ^ 1 : byte);
    for (
      const bad of [flipped, backup.slice(0, -1), Uint8Array.of(...backup, 0), new Uint8Array()]
    ) {
      await assertRejects(() => restoreStore(inOneBuffer(bad, size), location), StoreDataError);
    }
    await restoreStore(inOneBuffer(backup, size), location);
    await using copy = await openStore(location);
    assertEquals((await copy.client.get("k"))?.text(), "v");
  }
  for (const wrong of ["backup", new Blob(["x"]).stream().pipeThrough(new TextDecoderStream())]) {
    await assertRejects(() => restoreStore(wrong as never, { kv, name: "text" }), TypeError);
  }
});

Deno.test("no empty store opens after a restore has failed midway, and the restore repeats", async () => {
  const directory = tempDirectory();
  await using source = await openStore({ database: sqliteDatabase(`${directory}/source.db`) });
  await source.client.put("key", "value");
  const backup = await new Response(snapshot(source.client)).bytes();
  const location = () => ({ database: sqliteDatabase(`${directory}/copy.db`) });
  const failing = location();
  failing.database.publishSnapshot = () => Promise.reject(new StoreDataError("interrupted"));
  await assertRejects(() => restoreStore(backup, failing), Error, "interrupted");
  await assertRejects(() => openStore(location()), StoreDataError, "did not finish");
  await restoreStore(backup, location());
  await using copy = await openStore(location());
  assertEquals((await copy.client.get("key"))?.text(), "value");
});

Deno.test("no empty store opens during or after a download that fails", async () => {
  using kv = await Deno.openKv(":memory:");
  await using source = await openStore({ kv });
  await source.client.put("key", "value");
  const backup = await new Response(snapshot(source.client)).bytes();
  async function* download(byteCount) {
    if (byteCount > 0) yield backup.subarray(0, byteCount);
    throw new Error("connection reset");
  }
  for (const byteCount of [0, 100]) {
    const location = { kv, name: `copy${byteCount}` };
    await assertRejects(
      () => restoreStore(download(byteCount), location),
      Error,
      "connection reset",
    );
    await assertRejects(() => openStore(location), StoreDataError, "did not finish");
    await restoreStore(Promise.resolve(backup), location);
    await using copy = await openStore(location);
    assertEquals((await copy.client.get("key"))?.text(), "value");
  }

  const location = { kv, name: "slow" };
  const { readable, writable } = new TransformStream();
  const restoring = restoreStore(readable, location);
  await until(async () =>
    (await Array.fromAsync(kv.list({ prefix: [] }))).some(({ key }) => key.includes("slow"))
  );
  await assertRejects(() => openStore(location), StoreDataError, "did not finish");
  await ReadableStream.from([backup]).pipeTo(writable);
  await restoring;
  await using copy = await openStore(location);
  assertEquals((await copy.client.get("key"))?.text(), "value");
});

Deno.test("restoreStore() changes nothing if its argument is no backup, or the store exists", async () => {
  using kv = await Deno.openKv(":memory:");
  await assertRejects(() => restoreStore("backup.snapshot" as never, { kv }), TypeError);
  await (await openStore({ kv })).close();
  const missing = createReadStream(`${tempDirectory()}/missing`);
  await assertRejects(() => restoreStore(missing, { kv }), StoreDataError, "the store exists");
  // The restore does not wait for the stream. `once` would handle the stream's error in its place.
  await until(() => missing.closed);
  await assertRejects(() => restoreStore(new ReadableStream(), { kv }), StoreDataError, "exists");
  await (await openStore({ kv })).close();
});

Deno.test("restoreStore() marks its store only once a backup is chosen", async () => {
  const directory = tempDirectory();
  for (const paged of [false, true]) {
    const location = (name: string) => ({
      database: sqliteDatabase(`${directory}/${name}${paged}`, { paged }),
    });
    const unchosen = Promise.reject(new Error("no backup"));
    await assertRejects(() => restoreStore(unchosen, location("first")), Error, "no backup");
    await (await openStore(location("first"))).close();
    const unreadable = createReadStream(`${directory}/missing`);
    await assertRejects(() => restoreStore(unreadable, location("second")), Error, "ENOENT");
    await assertRejects(() => openStore(location("second")), StoreDataError, "did not finish");
  }
});
