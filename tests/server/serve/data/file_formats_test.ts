import { assert, assertEquals, assertRejects } from "@std/assert";
import { gzipSync } from "node:zlib";
import { concatBytes, equalBytes } from "../../../../src/base/bytes.ts";
import { SNAPSHOT_MAGIC } from "../../../../src/core/state_machine/snapshot_file.ts";
import { readSnapshotContent } from "../../../../src/server/serve/data/snapshot_content.ts";
import { inBlocks } from "../../../../src/host/backups/file_content.ts";
import { openFileContent } from "../../../../src/server/serve/data/file_content.ts";
import { withProgress } from "../../../../src/server/serve/data/snapshot_files.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const read = (bytes: Uint8Array) =>
  readSnapshotContent(ReadableStream.from(Array.from(bytes, (byte) => Uint8Array.of(byte))));

Deno.test("readSnapshotContent() expands gzip, and names other formats", async () => {
  const plain = Uint8Array.of(...SNAPSHOT_MAGIC, ...new Uint8Array(600).fill(7));
  assertEquals(await read(gzipSync(plain)), plain);
  assertEquals(await read(plain), plain);
  const starts = { zstd: "28b52ffd", xz: "fd377a585a00", bzip2: "425a6839", zip: "504b0304" };
  for (const [format, start] of Object.entries(starts)) {
    await assertRejects(() => read(Uint8Array.fromHex(start)), Error, `with ${format}:`);
  }
});

Deno.test("readSnapshotContent() rejects an endless input by its start", async () => {
  const zeros = new Uint8Array(65_536);
  for (const chunk of [zeros, gzipSync(zeros)]) {
    let count = 0;
    const endless = new ReadableStream({
      pull: (output) => ++count < 10_000 ? output.enqueue(chunk) : output.error("read too far"),
    });
    await assertRejects(() => readSnapshotContent(endless), Error, "it is not a snapshot");
  }
});

Deno.test("a file is streamed with its progress, and regrouped into blocks", async () => {
  const path = `${tempDirectory()}/snapshot`;
  const bytes = Uint8Array.from({ length: 2 ** 20 + 1 }, (_, at) => at % 251);
  Deno.writeFileSync(path, bytes);
  let progress: number[] = [];
  const chunks = withProgress(await openFileContent(path), (...counts) => void (progress = counts));
  const blocks = await Array.fromAsync(inBlocks(chunks, 400_000));
  assertEquals(blocks.map(({ length }) => length), [400_000, 400_000, 248_577]);
  assert(equalBytes(concatBytes(blocks), bytes));
  assertEquals(progress, [bytes.length, bytes.length]);
});
