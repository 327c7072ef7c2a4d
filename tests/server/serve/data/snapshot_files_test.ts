import { assertEquals, assertRejects } from "@std/assert";
import { writeSnapshotFile } from "../../../../src/server/serve/data/snapshot_files.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

Deno.test("writeSnapshotFile() keeps a complete file when a concurrent save to its path fails", async () => {
  const dir = tempDirectory();
  const path = `${dir}/nightly`;
  const content = new TextEncoder().encode("all keys");
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", content));
  const [started, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const late = writeSnapshotFile(
    path,
    async function* () {
      yield content;
      started.resolve();
      await ended.promise;
      throw new Error("The server has gone");
    }(),
  );
  await started.promise;
  await writeSnapshotFile(path, ReadableStream.from([content, digest]));
  ended.resolve();
  await assertRejects(() => late, Error, "The server has gone");
  assertEquals(await Deno.readFile(path), Uint8Array.of(...content, ...digest));
  assertEquals([...Deno.readDirSync(dir)].length, 1);
});
