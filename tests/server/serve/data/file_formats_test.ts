import { assertEquals, assertRejects } from "@std/assert";
import { gzipSync } from "node:zlib";
import { CommandError } from "../../../../src/base/command_error.ts";
import { SNAPSHOT_MAGIC } from "../../../../src/core/state_machine/snapshot_file.ts";
import { decompress } from "../../../../src/server/serve/data/compression.ts";
import {
  isPlainSnapshotFile,
  snapshotChunks,
} from "../../../../src/server/serve/data/snapshot_stream.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

Deno.test("decompress() expands gzip, names other formats, and passes the rest", async () => {
  const plain = Uint8Array.of(0, 0x1f, 0x8b);
  assertEquals([...await decompress(gzipSync(plain))], [...plain]);
  assertEquals(await decompress(plain), plain);
  const starts = { zstd: "28b52ffd", xz: "fd377a585a00", bzip2: "425a6839", zip: "504b0304" };
  for (const [format, start] of Object.entries(starts)) {
    await assertRejects(() => decompress(Uint8Array.fromHex(start)), Error, `with ${format}:`);
  }
});

Deno.test("a snapshot file is streamed with its progress, if it is plain and readable", async () => {
  const directory = tempDirectory();
  const path = `${directory}/snapshot`;
  await assertRejects(() => isPlainSnapshotFile(path), CommandError, path);
  await assertRejects(() => snapshotChunks(path, () => {}).next(), CommandError, path);
  const bytes = new Uint8Array(2 ** 20 + 1);
  Deno.writeFileSync(path, bytes);
  assertEquals([await isPlainSnapshotFile(path), await isPlainSnapshotFile(directory)], [
    false,
    false,
  ]);
  bytes.set(SNAPSHOT_MAGIC);
  Deno.writeFileSync(path, bytes);
  assertEquals(await isPlainSnapshotFile(path), true);
  let progress: number[] = [];
  await Array.fromAsync(snapshotChunks(path, (...counts) => void (progress = counts)));
  assertEquals(progress, [bytes.length, bytes.length]);
});
