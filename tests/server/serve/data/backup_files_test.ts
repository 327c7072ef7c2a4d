import { assertEquals, assertRejects } from "@std/assert";
import fs from "node:fs";
import { gzipSync } from "node:zlib";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { DirectoryDestination } from "../../../../src/server/serve/backups/directory_destination.ts";
import { openFileContent } from "../../../../src/server/serve/data/file_content.ts";
import {
  loadSnapshot,
  writeSnapshotFile,
} from "../../../../src/server/serve/data/snapshot_files.ts";
import { add, snapshotPieces } from "../../../host/backups/snapshots.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../../support/system.ts";

const PIECES = snapshotPieces();
const [BODY] = PIECES;
const content = () => ReadableStream.from(PIECES);

Deno.test("addBackup() deletes the drafts of killed jobs, and not that of a running one", {
  ignore: IS_WINDOWS,
}, async () => {
  const dir = tempDirectory();
  const [started, resume] = [Promise.withResolvers(), Promise.withResolvers()];
  async function* slowContent() {
    yield BODY;
    started.resolve();
    await resume.promise;
    yield PIECES[1];
  }
  const running = add(new DirectoryDestination(dir), slowContent());
  await started.promise;
  const [draft] = fs.readdirSync(dir);
  const killed = `kvorum-29990101T000000000Z.unverified.${crypto.randomUUID()}`;
  fs.writeFileSync(`${dir}/${killed}`, BODY);
  const { deleted } = await add(new DirectoryDestination(dir), content());
  assertEquals([deleted, fs.existsSync(`${dir}/${draft}`)], [[killed], true]);
  // This one follows a backup that is later than the draft.
  await add(new DirectoryDestination(dir), content(), { wallMs: () => Date.now() + 60_000 });
  await add(new DirectoryDestination(dir), content(), { wallMs: () => Date.now() + 120_000 });
  resume.resolve();
  assertEquals(fs.statSync(`${dir}/${(await running).file.name}`).size, BODY.length + 32);
});

Deno.test("addBackup() succeeds for every writer that shares a directory", async () => {
  const dir = tempDirectory();
  await Promise.all(Array.from({ length: 8 }, async () => {
    for (let i = 0; i < 3; i++) await add(new DirectoryDestination(dir), content());
  }));
  assertEquals(fs.readdirSync(dir).filter((name) => !name.endsWith(".snapshot")), []);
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

Deno.test("loadSnapshot() reads a gzipped snapshot, and names other compression formats", async () => {
  const path = `${tempDirectory()}/saved`;
  const read = async (bytes) => {
    fs.writeFileSync(path, bytes);
    return await loadSnapshot(path, await openFileContent(path));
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
