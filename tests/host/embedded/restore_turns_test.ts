import { assertEquals, assertGreater, assertLessOrEqual, assertRejects } from "@std/assert";
import { concatBytes } from "../../../src/base/bytes.ts";
import { sha256 } from "../../../src/base/sha256.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { readWholeBackup } from "../../../src/backend/serverless/snapshots/whole_backup.ts";
import { NO_LEASE } from "../../../src/core/mvcc/results.ts";
import { RestorePass } from "../../../src/core/mvcc/snapshot.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { encodeSnapshotFile } from "../../../src/core/state_machine/snapshot_file.ts";
import { restoreMember } from "../../../src/host/embedded/recovery.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";

const SEGMENT_COUNT = 40;

async function withDigest(content) {
  const hash = sha256.create();
  await hash.update(content);
  return concatBytes([content, await hash.digest()]);
}

/** A backup without its digest. Each key has a segment of its own. */
function backupContent() {
  const machine = new Machine({ segmentBytes: 1_024 });
  for (let i = 0; i < SEGMENT_COUNT; i++) {
    const txn = machine.store.begin();
    txn.put(encodeUtf8(`k${i}`), new Uint8Array(900), NO_LEASE);
    txn.end();
  }
  const origin = { clusterId: 1n, index: 1, term: 1 };
  return concatBytes(encodeSnapshotFile({ ...machine.snapshot(), ...origin }));
}

/** Counts work per turn. Its clock takes 1 ms for each chunk, index step and stored segment. */
function meterWork() {
  const work = { total: 0, inTurn: 0, perTurnMax: 0 };
  const count = () => {
    work.total++;
    work.perTurnMax = Math.max(work.perTurnMax, ++work.inTurn);
  };
  const clock = {
    ...PLATFORM_CLOCK,
    nowMs: () => work.total,
    after(delayMs, run) {
      if (delayMs > 0) return PLATFORM_CLOCK.after(delayMs, run);
      work.inTurn = 0;
      queueMicrotask(run);
      return { stop() {} };
    },
  };
  async function* counted(items) {
    for await (const item of items) {
      count();
      yield item;
    }
  }
  const { step } = RestorePass.prototype;
  RestorePass.prototype.step = function () {
    count();
    return step.call(this);
  };
  return { work, clock, counted, [Symbol.dispose]: () => RestorePass.prototype.step = step };
}

function* inChunks(bytes, chunkBytes) {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}

Deno.test("restoreMember() lets other tasks run while it reads, indexes and stores a backup", async () => {
  const file = await withDigest(backupContent());
  using meter = meterWork();
  const { work, clock, counted } = meter;
  const storage = memoryLogStore(new MemoryDisk("restored"));
  const save = storage.saveSnapshot.bind(storage);
  storage.saveSnapshot = (manifest, segments) => save(manifest, counted(segments));
  await restoreMember(counted(inChunks(file, 900)), { storage, clock });
  assertGreater(work.total, 3 * SEGMENT_COUNT);
  assertLessOrEqual(work.perTurnMax, 8);
});

Deno.test("readWholeBackup() reads the same state from chunks of any size", async () => {
  const file = await withDigest(backupContent());
  for (const chunkBytes of [31, 1_000, file.length]) {
    const stream = ReadableStream.from(inChunks(file, chunkBytes));
    const { machine, digest } = await readWholeBackup(stream, PLATFORM_CLOCK);
    assertEquals(machine.store.keyCount, SEGMENT_COUNT);
    assertEquals(digest, file.subarray(-32).toHex());
  }
});

Deno.test("readWholeBackup() reports a wrong digest before a malformed start", async () => {
  const content = backupContent().fill(0, 0, 8);
  const read = (file) => readWholeBackup(file, PLATFORM_CLOCK);
  await assertRejects(() => read(content), Error, "checksum mismatch");
  await assertRejects(
    async () => await read(await withDigest(content)),
    Error,
    "header is missing",
  );
});
