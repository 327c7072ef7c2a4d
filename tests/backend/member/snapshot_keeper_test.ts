import { assertEquals } from "@std/assert";
import { EntryKind } from "../../../src/core/raft/entry.ts";
import { inSteps, SnapshotKeeper } from "../../../src/backend/member/snapshots/snapshot_keeper.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import {
  batchOf,
  entriesOf,
  manifestOf,
  segmentOf,
} from "../../../src/storage/conformance/fixtures.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { settle } from "../../support/virtual_time.ts";

const SEGMENTS = Array.from({ length: 10 }, (_, i) => segmentOf(i));

Deno.test("inSteps() yields to the event loop when segments are slow to save", async () => {
  const clock = new ManualClock();
  const saved: string[] = [];
  const saving = (async () => {
    for await (const { id } of inSteps(SEGMENTS, clock)) {
      saved.push(id);
      clock.advance(2);
    }
  })();
  for (const count of [2, 4, 6, 8]) {
    await settle();
    assertEquals([saved.length, clock.timers], [count, 1]);
    clock.advance(0);
  }
  await saving;
  assertEquals(saved, SEGMENTS.map(({ id }) => id));
});

Deno.test("inSteps() does not yield when segments are saved instantly", async () => {
  const clock = new ManualClock();
  const store = memoryLogStore();
  await store.open();
  await store.saveSnapshot(manifestOf(1, 1, SEGMENTS), inSteps(SEGMENTS, clock));
  assertEquals(clock.timers, 0);
  await store.close();
});

Deno.test("SnapshotKeeper saves after 16 MiB, after 4 MiB once the snapshot is old, and never when idle", async () => {
  const clock = new ManualClock();
  const store = memoryLogStore();
  await store.open();
  const saved: number[][] = [];
  const limits = { snapshotEntries: 10_000, snapshotCatchUpEntries: 10 };
  const keeper = new SnapshotKeeper(store, clock, 0, limits, {
    indexBefore: (through) => through - 5,
    neededFrom: () => Infinity,
    onSaved: (index, compactThrough) => saved.push([index, compactThrough]),
    onFailed: (error) => assertEquals(error, null),
  });
  const { configuration } = manifestOf(1, 1, []);
  const entry = { term: 1, kind: EntryKind.Command, data: new Uint8Array(1_048_576) };
  let index = 0;
  /** Applies 1 MiB entries until a snapshot is due, saves it, and returns their number. */
  const apply = async (pauseMs: number): Promise<number> => {
    const first = index;
    do {
      clock.advance(pauseMs);
      keeper.onApplied({ ...entry, index: ++index });
    } while (!keeper.isDue(index));
    keeper.save({ index, term: 1, configuration }, { header: new Uint8Array(1), segments: [] });
    await keeper.idle();
    return index - first;
  };
  assertEquals(await apply(0), 16);
  assertEquals(await apply(100), 16);
  assertEquals(await apply(1_000), 5);
  clock.advance(1_000_000);
  assertEquals(keeper.isDue(index), false);
  assertEquals(await apply(1_000), 4);
  assertEquals(saved, [[16, 11], [32, 27], [37, 32], [41, 36]]);
  await store.close();
});

Deno.test("SnapshotKeeper counts entries from the last snapshot, whether recovered, saved or installed", async () => {
  const clock = new ManualClock();
  const store = memoryLogStore();
  await store.open();
  const keeper = new SnapshotKeeper(
    store,
    clock,
    100,
    { snapshotEntries: 10, snapshotCatchUpEntries: 5 },
    {
      indexBefore: () => 0,
      neededFrom: () => Infinity,
      onSaved: () => {},
      onFailed: (error) => assertEquals(error, null),
    },
  );
  const areDue = (...indexes: number[]) => indexes.map((index) => keeper.isDue(index));
  assertEquals(areDue(109, 110), [false, true]);
  const { configuration } = manifestOf(1, 1, []);
  const machine = { header: new Uint8Array(1), segments: [] };
  keeper.save({ index: 110, term: 1, configuration }, machine);
  assertEquals(areDue(120), [false]);
  await keeper.idle();
  assertEquals(areDue(119, 120), [false, true]);
  const data = new Uint8Array(17 * 1_048_576);
  keeper.onApplied({ term: 1, index: 111, kind: EntryKind.Command, data });
  keeper.onInstalled(200);
  assertEquals(areDue(209, 210), [false, true]);
  await store.close();
});

Deno.test("SnapshotKeeper retains the entries that followers may need, and reports a failed save", async () => {
  const machine = { header: new Uint8Array(1), segments: SEGMENTS };
  for (const [fetchedFrom, kept] of [[Infinity, 5], [12, 8], [0, 20]]) {
    const disk = new MemoryDisk();
    const store = memoryLogStore(disk, { segmentBytes: 100 });
    await store.open();
    for (let i = 1; i <= 20; i++) await store.append(batchOf(entriesOf(i, 1)));
    const failures: unknown[] = [];
    const limits = { snapshotEntries: 10, snapshotCatchUpEntries: 5 };
    const keeper = new SnapshotKeeper(store, new ManualClock(), 0, limits, {
      indexBefore: () => 0,
      neededFrom: () => fetchedFrom,
      onSaved: () => {},
      onFailed: (error) => failures.push(error),
    });
    const { configuration } = manifestOf(1, 1, []);
    keeper.save({ index: 20, term: 1, configuration }, machine);
    await keeper.idle();
    disk.onOperation = () => {
      throw new Error("the disk is gone");
    };
    assertEquals(failures, []);
    keeper.save({ index: 21, term: 1, configuration }, machine);
    await keeper.idle();
    assertEquals(failures.length, 1);
    disk.onOperation = null;
    disk.crash();
    const again = memoryLogStore(disk);
    assertEquals((await again.open()).entries.length, kept);
    await again.close();
  }
});

Deno.test("SnapshotKeeper retains entries for a fetching follower only up to a limit", async () => {
  const store = memoryLogStore();
  await store.open();
  const compacted: number[] = [];
  const limits = { snapshotEntries: 1, snapshotCatchUpEntries: 10 };
  const keeper = new SnapshotKeeper(store, new ManualClock(), 0, limits, {
    // Each entry is 1 MiB.
    indexBefore: (through, bytesMax) => Math.max(0, through - bytesMax / 1_048_576),
    neededFrom: () => 100,
    onSaved: (_index, compactThrough) => compacted.push(compactThrough),
    onFailed: (error) => assertEquals(error, null),
  });
  const { configuration } = manifestOf(1, 1, []);
  for (const index of [105, 200, 356, 400]) {
    keeper.save({ index, term: 1, configuration }, { header: new Uint8Array(1), segments: [] });
    await keeper.idle();
  }
  assertEquals(compacted, [95, 100, 100, 144]);
  await store.close();
});
