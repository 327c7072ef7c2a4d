import { assertEquals, assertRejects } from "@std/assert";
import {
  StorageCorruptedError,
  StorageFailedError,
  StorageLockedError,
} from "../../../src/storage/errors.ts";
import { FileMedium } from "../../../src/storage/file_log/file_medium.ts";
import { FrameLogStore } from "../../../src/storage/frame_log/frame_log_store.ts";
import { MemoryMount } from "../../../src/storage/memory/memory_mount.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import {
  batchOf,
  bytesOf,
  entriesOf,
  manifestOf,
  segmentOf,
} from "../../../src/storage/conformance/fixtures.ts";
import { logStoreSuite } from "../../../src/storage/conformance/log_store_suite.ts";
import { settle } from "../../support/virtual_time.ts";
import { registerSized } from "../register.ts";

for (const segmentBytes of [2048, 256 * 1024]) {
  logStoreSuite(`memory, ${segmentBytes} byte files`, () => {
    const disk = new MemoryDisk();
    return {
      store: () => memoryLogStore(disk, { segmentBytes }),
      kill: () => disk.crash(),
      failWrites() {
        disk.onOperation = ({ kind }) => {
          if (kind === "sync") throw new Error("Input/output error");
        };
      },
      remove: () => {},
    };
  }, registerSized);
}

Deno.test("logStoreSuite() fails a store that loses data", async () => {
  const tests: [string, () => Promise<void>][] = [];
  const place = {
    store: () => memoryLogStore(new MemoryDisk()),
    kill: () => {},
    failWrites: () => {},
    remove: () => {},
  };
  logStoreSuite("forgetful", () => place, (...test) => tests.push(test));
  for (const [name, run] of tests.filter(([name]) => / keeps? /.test(name))) {
    await assertRejects(run, Error, "Expected", name);
  }
});

Deno.test("memoryLogStore() refuses a segment whose length differs from the manifest", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk);
  await store.open();
  const segment = segmentOf(1, 100);
  await store.saveSnapshot(manifestOf(1, 1, [{ ...segment, byteLength: 101 }]), [segment]);
  await store.close();
  const again = memoryLogStore(disk);
  const { snapshot } = await again.open();
  await assertRejects(
    () => snapshot!.readSegment(segment.id),
    StorageCorruptedError,
    `"segment-${segment.id}" has 100 bytes, not 101`,
  );
  await again.close();
});

Deno.test("memoryLogStore() counts all bytes of a file that a large batch has extended", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk, { segmentBytes: 4_096 });
  await store.open();
  const usedBytes = () =>
    disk.fileNames().filter((name) => !name.endsWith(".tmp"))
      .reduce((sum, name) => sum + disk.find(name)!.byteLength, 0);
  for (let index = 1; index <= 3; index++) {
    await store.append(batchOf(entriesOf(index, 1, 1, index === 2 ? 10_000 : 3_000)));
    assertEquals(store.byteLength(), usedBytes());
  }
  await store.close();
});

Deno.test("a file log fills and then replaces its file, whatever segmentBytes is given as", async () => {
  for (const [segmentBytes, isReplaced] of [[null, false], ["4096", true], [NaN, false]]) {
    const disk = new MemoryDisk();
    const store = new FrameLogStore(new FileMedium(new MemoryMount(disk), segmentBytes));
    await store.open();
    const count = () => disk.fileNames().filter((name) => !name.endsWith(".tmp")).length;
    await store.append(batchOf(entriesOf(1, 1, 1, 3_000)));
    const before = count();
    await store.append(batchOf(entriesOf(2, 1, 1, 3_000)));
    assertEquals(count() > before, isReplaced, `${segmentBytes}`);
    await store.close();
  }
});

Deno.test("memoryLogStore() removes and reports the segments of an incomplete snapshot", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk);
  await store.open();
  const [one, two] = [segmentOf(1, 100), segmentOf(2, 100)];
  const cutShort = (function* () {
    yield one;
    throw new Error("the leader is gone");
  })();
  await assertRejects(() => store.saveSnapshot(manifestOf(1, 1, [one, two]), cutShort));
  await store.close();
  const notes: (readonly string[])[] = [];
  for (let opened = 0; opened < 2; opened++) {
    const again = memoryLogStore(disk);
    notes.push((await again.open()).notes);
    await again.close();
  }
  assertEquals(notes, [["Removed 1 segments of an incomplete snapshot"], []]);
});

Deno.test("memoryLogStore() reuses the segments of an earlier snapshot", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk);
  await store.open();
  const segments = [segmentOf(1), segmentOf(2), segmentOf(3)];
  await store.saveSnapshot(manifestOf(1, 1, segments.slice(0, 2)), segments);
  const written: string[] = [];
  disk.onOperation = ({ kind, name }) => {
    if (kind === "create") written.push(name);
  };
  await store.saveSnapshot(manifestOf(2, 1, segments), segments);
  assertEquals(written, [`segment-${segments[2].id}.obj`, "manifest.obj.tmp"]);
  await store.close();
});

Deno.test("memoryLogStore() names the first of several failures, which may have caused the others", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk);
  await store.open();
  let failures = 0;
  disk.onOperation = ({ kind }) => {
    if (kind === "sync") throw new Error(`failure ${++failures}`);
  };
  await Promise.allSettled([
    store.append(batchOf(entriesOf(1, 1))),
    store.saveIdentity(bytesOf(4)),
  ]);
  assertEquals(failures, 2);
  await assertRejects(
    () => store.append(batchOf(entriesOf(1, 1))),
    StorageFailedError,
    "failure 1",
  );
  await store.close();
});

Deno.test("memoryLogStore() holds its lock until a running operation finishes", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk);
  await store.open();
  const { promise: renameGate, resolve: finishRename } = Promise.withResolvers<void>();
  disk.onOperation = ({ kind }) => {
    if (kind === "rename") return renameGate;
  };
  const saving = store.saveIdentity(bytesOf(4));
  const closing = store.close();
  await settle();
  await assertRejects(() => memoryLogStore(disk).open(), StorageLockedError);
  finishRename();
  await Promise.all([saving, closing]);
  const again = memoryLogStore(disk);
  assertEquals((await again.open()).identity, bytesOf(4));
  await again.close();
});
