import fs from "node:fs";
import { assertEquals, assertRejects } from "@std/assert";
import { StorageError, StorageLockedError } from "../../../src/storage/errors.ts";
import { openDenoKvLogStore } from "../../../src/storage/deno_kv/deno_kv_log_store.ts";
import { fileLogStore } from "../../../src/storage/file/file_log_store.ts";
import { batchOf, entriesOf } from "../../../src/storage/conformance/fixtures.ts";
import { logStoreSuite } from "../../../src/storage/conformance/log_store_suite.ts";
import { DirectoryPlace, SEGMENT_BYTES } from "./directory_place.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../support/system.ts";

logStoreSuite("file", () => new DirectoryPlace(), Deno.test);

Deno.test("fileLogStore() creates its directory, but not the parent", async () => {
  const directory = tempDirectory();
  const store = fileLogStore(`${directory}/data`, { segmentBytes: SEGMENT_BYTES });
  await store.open();
  await store.append(batchOf(entriesOf(1, 3)));
  assertEquals(Deno.statSync(`${directory}/data/log-000000000001`).size, SEGMENT_BYTES);
  await store.close();
  await assertRejects(
    () => fileLogStore(`${directory}/no/data`).open(),
    StorageError,
    "there is no such directory. Create it, or choose another",
  );
});

Deno.test("fileLogStore() refuses a directory that is in use and names it", async () => {
  const directory = tempDirectory();
  const store = fileLogStore(directory, { segmentBytes: SEGMENT_BYTES });
  await store.open();
  await assertRejects(() => fileLogStore(directory).open(), StorageLockedError, directory);
  await store.close();
});

Deno.test({
  name: "fileLogStore() keeps the directory locked after the lock file is deleted",
  ignore: IS_WINDOWS,
  fn: async () => {
    const directory = tempDirectory();
    const options = { segmentBytes: SEGMENT_BYTES };
    const store = fileLogStore(directory, options);
    await store.open();
    Deno.removeSync(`${directory}/lock`);
    await assertRejects(() => fileLogStore(directory, options).open(), StorageLockedError);
    await store.append(batchOf(entriesOf(1, 3)));
    await store.close();
    const again = fileLogStore(directory, options);
    assertEquals((await again.open()).entries, entriesOf(1, 3));
    await again.close();
  },
});

Deno.test("fileLogStore() syncs once per batch, and syncs the directory after a rename", async () => {
  const directory = tempDirectory();
  const store = fileLogStore(directory, { segmentBytes: SEGMENT_BYTES });
  await store.open();
  const { fsync, fdatasync } = fs;
  const calls: string[] = [];
  const recorded = (name: string, call: typeof fsync) => (...args: Parameters<typeof fsync>) => {
    calls.push(name);
    call(...args);
  };
  Object.assign(fs, {
    fsync: recorded("fsync", fsync),
    fdatasync: recorded("fdatasync", fdatasync),
  });
  try {
    for (let i = 1; i <= 3; i++) await store.append(batchOf(entriesOf(i, 1)));
    assertEquals(calls.splice(0), ["fdatasync", "fdatasync", "fdatasync"]);
    await store.saveIdentity(new Uint8Array(4));
    assertEquals(calls.splice(0), IS_WINDOWS ? ["fdatasync"] : ["fdatasync", "fsync"]);
  } finally {
    Object.assign(fs, { fsync, fdatasync });
    await store.close();
  }
});

Deno.test({
  name: "fileLogStore() and openDenoKvLogStore() name the missing permission",
  permissions: { read: false, write: false, sys: false, env: false },
  async fn() {
    for (
      const open of [
        () => fileLogStore("/nowhere/data").open(),
        () => openDenoKvLogStore("/nowhere/data.kv"),
      ]
    ) {
      await assertRejects(open, StorageError, "Run with --allow-read and --allow-write");
    }
  },
});
