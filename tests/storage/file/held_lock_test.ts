import { assertRejects } from "@std/assert";
import { fileLogStore, StorageError } from "../../../src/storage/file/mod.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("fileLogStore() refuses a lock that excludes nothing", async () => {
  const { tryLock } = Deno.FsFile.prototype;
  Deno.FsFile.prototype.tryLock = () => Promise.resolve(true);
  const store = fileLogStore(tempDirectory());
  try {
    await assertRejects(() => store.open(), StorageError, "the lock was granted twice");
  } finally {
    Deno.FsFile.prototype.tryLock = tryLock;
    await store.close();
  }
});
