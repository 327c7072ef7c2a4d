import { assertEquals, assertRejects } from "@std/assert";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { gzipSync } from "node:zlib";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { encodeSnapshotFile } from "../../../../src/core/state_machine/snapshot_file.ts";
import { addBackup } from "../../../../src/server/serve/data/backup_directory.ts";
import {
  readSnapshotFile,
  writeSnapshotFile,
} from "../../../../src/server/serve/data/snapshot_files.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../../support/system.ts";

const BODY = concatBytes([
  ...encodeSnapshotFile({ clusterId: 7n, index: 1, term: 1, ...new Machine().snapshot() }),
]);
const PIECES = [BODY, new Uint8Array(createHash("sha256").update(BODY).digest())];
const content = () => ReadableStream.from(PIECES);
const noProgress = () => () => {};

Deno.test("addBackup() deletes the drafts of killed jobs, and not that of a running one", {
  ignore: IS_WINDOWS,
}, async () => {
  const dir = tempDirectory();
  const [started, resume] = [Promise.withResolvers(), Promise.withResolvers()];
  async function* slowContent() {
    started.resolve();
    await resume.promise;
    yield* PIECES;
  }
  const running = addBackup(dir, slowContent(), 9, noProgress);
  await started.promise;
  const [draft] = fs.readdirSync(dir);
  const killed = `kvorum-29990101T000000000Z.unverified.${crypto.randomUUID()}`;
  fs.writeFileSync(`${dir}/${killed}`, BODY);
  const { deleted } = await addBackup(dir, content(), 9, noProgress);
  assertEquals([deleted, fs.existsSync(`${dir}/${draft}`)], [[killed], true]);
  resume.resolve();
  assertEquals(fs.statSync((await running).path).size, BODY.length + 32);
});

Deno.test("writeSnapshotFile() deletes only the drafts that killed saves left for its path", {
  ignore: IS_WINDOWS,
}, async () => {
  const dir = tempDirectory();
  const kept = [`other.${crypto.randomUUID()}`, "saved.1"];
  for (const name of [...kept, `saved.${crypto.randomUUID()}`]) {
    fs.writeFileSync(`${dir}/${name}`, "");
  }
  await writeSnapshotFile(`${dir}/saved`, content());
  assertEquals(fs.readdirSync(dir).sort(), [...kept, "saved"].sort());
});

Deno.test("readSnapshotFile() reads a gzipped snapshot, and names other compression formats", async () => {
  const path = `${tempDirectory()}/saved`;
  const read = (bytes) => {
    fs.writeFileSync(path, bytes);
    return readSnapshotFile(path);
  };
  const plain = concatBytes(PIECES);
  const gzipped = gzipSync(plain);
  assertEquals((await read(gzipped)).digest, (await read(plain)).digest);
  await assertRejects(() => read(gzipped.subarray(0, 40)), Error, "cannot expand its gzip data");
  await assertRejects(() => read(Uint8Array.fromHex("28b52ffd00")), Error, "compressed with zstd");
  const tarHeader = new Uint8Array(512);
  tarHeader.set(new TextEncoder().encode("ustar"), 257);
  const archive = concatBytes([tarHeader, plain]);
  await assertRejects(() => read(archive), Error, "it is a tar archive");
  await assertRejects(() => read(gzipSync(archive)), Error, "it is a tar archive");
});
