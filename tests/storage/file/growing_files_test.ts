/** Log files that are not zero-filled, because their frames are large. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { batchOf, entriesOf } from "../../../src/storage/conformance/fixtures.ts";
import { StorageCorruptedError, StorageError } from "../../../src/storage/errors.ts";
import { FileMedium } from "../../../src/storage/file_log/file_medium.ts";
import { WatermarkFile } from "../../../src/storage/file_log/watermark_file.ts";
import { FrameLogStore } from "../../../src/storage/frame_log/frame_log_store.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { MemoryMount } from "../../../src/storage/memory/memory_mount.ts";
import { sized } from "../../support/size.ts";

const SEGMENT_BYTES = 1_048_576;
const LARGE = 300_000;
/** Enough large frames to raise the mean and use up the files that were already zero-filled. */
const FIRST_FRAMES = 13;

async function open(disk: MemoryDisk) {
  const fs = new MemoryMount(disk);
  const store = new FrameLogStore(new FileMedium(fs, SEGMENT_BYTES, new WatermarkFile(fs)));
  const { entries } = await store.open();
  let last = entries.length;
  const append = async (count: number, entryBytes: number) => {
    for (let i = 0; i < count; i++) {
      await store.append(batchOf(entriesOf(last + 1, 1, 1, entryBytes)));
      last++;
    }
  };
  return { store, entries, append, last: () => last };
}

const lastFile = (disk: MemoryDisk) => disk.fileNames().findLast((name) => /^log-/.test(name))!;

Deno.test("the file log writes large frames once, and zero-fills again when frames become small", async () => {
  const disk = new MemoryDisk();
  const { store, append } = await open(disk);
  await append(FIRST_FRAMES, LARGE);
  let written = 0;
  disk.onOperation = ({ kind, byteLength }) => void (written += kind === "write" ? byteLength : 0);
  await append(12, LARGE);
  assertEquals(Math.round(100 * written / (12 * LARGE)), 100);
  assert(disk.find(lastFile(disk))!.byteLength < SEGMENT_BYTES);
  await append(100, 20);
  assertEquals(disk.find(lastFile(disk))!.byteLength, SEGMENT_BYTES);
  await store.close();
  const reopened = await open(disk);
  assertEquals(reopened.entries.length, FIRST_FRAMES + 112);
  await reopened.store.close();
});

Deno.test("a power loss at any step of a growing log file loses no acknowledged frame", async () => {
  for (let steps = 0; steps < 24; steps += sized(5, 1)) {
    const disk = new MemoryDisk();
    const { store, append, last } = await open(disk);
    await append(FIRST_FRAMES, LARGE);
    let left = steps;
    disk.onOperation = () => {
      if (left-- === 0) disk.crash(new SeededPrng(steps));
    };
    await assertRejects(() => append(20, LARGE), StorageError);
    await store.close();
    const recovered = await open(disk);
    assert([0, 1].includes(recovered.entries.length - last()), `after ${steps} steps`);
    await recovered.append(1, 20);
    disk.crash();
    await recovered.store.close();
    const again = await open(disk);
    assertEquals(again.entries.length, recovered.last());
    await again.store.close();
  }
});

Deno.test("the file log rejects a growing file that is corrupted or has lost its end", async () => {
  const changes = [
    (bytes: Uint8Array) => bytes.with(bytes.length - 100, bytes[bytes.length - 100] ^ 1),
    (bytes: Uint8Array) => bytes.slice(0, -100),
    (bytes: Uint8Array) => bytes.slice(0, 32),
  ];
  for (const change of changes) {
    const disk = new MemoryDisk();
    const { store, append } = await open(disk);
    await append(FIRST_FRAMES + 1, LARGE);
    await store.close();
    assert(disk.find(lastFile(disk))!.byteLength < SEGMENT_BYTES);
    disk.corrupt(lastFile(disk), change);
    await assertRejects(() => open(disk), StorageCorruptedError);
  }
});
