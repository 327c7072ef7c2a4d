/** Files that a faulty writer could produce, and the bounds of an import and a backup. */
import { assert, assertEquals, assertThrows } from "@std/assert";
import { MalformedBytesError } from "../../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../../src/base/byte_writer.ts";
import { LEVEL, UnknownLevelError } from "../../../../src/base/level.ts";
import { SEGMENT_BYTES, SEGMENT_RECORDS_MAX } from "../../../../src/base/limits.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { Pager } from "../../../../src/core/mvcc/paged/pager.ts";
import { CorruptedSnapshotError } from "../../../../src/core/mvcc/segment.ts";
import { BulkLoad } from "../../../../src/core/state_machine/paged/bulk_load.ts";
import { ByteQueue } from "../../../../src/core/state_machine/byte_queue.ts";
import { PagedImport } from "../../../../src/core/state_machine/paged/paged_import.ts";
import {
  emptyState,
  PagedMachine,
} from "../../../../src/core/state_machine/paged/paged_machine.ts";
import {
  decodeSnapshotFile,
  writeFileStart,
} from "../../../../src/core/state_machine/snapshot_file.ts";
import { MemoryPages } from "../../mvcc/paged/memory_pages.ts";
import { applyOne, batch, leaseGrant, putText } from "../batches.ts";
import { fileOf, finished, imported, ORIGIN } from "./paged_harness.ts";

const paging = () => ({ medium: new MemoryPages() });
const newLoad = () => new BulkLoad(emptyState(new Pager(paging())));
const leaseOf = (id: bigint) => ({ id, ttlSeconds: 1, endsMs: 1_000 });

/** A segment with one record, of a key on lease 5. */
function leasedSegment() {
  const state = emptyState(new Pager(paging()));
  const machine = new PagedMachine(state);
  applyOne(machine, leaseGrant({ id: 5n, ttl: 60 }));
  applyOne(machine, putText("k", "v", { lease: 5n }));
  return state.parts.log.tail;
}

/** The start of a file, with enough bytes after `fields` for the import to read them. */
function fileStart(headerBytes: number, ...fields: number[]): Uint8Array {
  const writer = new ByteWriter();
  writeFileStart(writer, ORIGIN, headerBytes);
  for (const field of fields) writer.varint(field);
  writer.raw(new Uint8Array(200));
  return writer.view();
}

Deno.test("BulkLoad rejects a repeated record, a repeated lease and a key without its lease", () => {
  const segment = leasedSegment();
  const load = (segments, ids) => {
    const it = newLoad();
    for (const id of ids) it.addLease(leaseOf(id));
    for (const one of segments) it.addSegment(one, "id");
    finished(it.finish());
  };
  load([segment], [5n]);
  assertThrows(() => load([segment, segment], [5n]), CorruptedSnapshotError, "out of order");
  assertThrows(() => load([segment], [5n, 5n]), CorruptedSnapshotError, "duplicate lease");
  assertThrows(() => load([segment], [4n]), CorruptedSnapshotError, "lease of a key is missing");
});

Deno.test("BulkLoad.finish() pauses after 4,096 entries", () => {
  const load = newLoad();
  // Each lease has two entries.
  for (let id = 1n; id <= 4_096n; id++) load.addLease(leaseOf(id));
  assertEquals([...load.finish()].length, 2);
});

Deno.test("PagedImport rejects a wrong level or length at once, and then takes no more bytes", () => {
  const cases = [
    [fileStart(99, LEVEL + 1), UnknownLevelError, "level"],
    [fileStart(99, 0), CorruptedSnapshotError, "invalid feature level 0"],
    [fileStart(99, LEVEL, 64 * 1_048_576 + 1), MalformedBytesError, "Cannot read a part"],
  ];
  for (const [start, type, why] of cases) {
    const load = new PagedImport(paging());
    assertThrows(() => load.write(start), type, why);
    assertThrows(() => load.write(start), Error, "cannot continue");
  }
  new PagedImport(paging()).write(fileStart(99, LEVEL, 64 * 1_048_576));
});

Deno.test("PagedImport tells a cut file from an extended one, whatever the size of its chunks", () => {
  const file = fileOf(PagedMachine.create(paging()).beginBackup(ORIGIN));
  for (const chunkBytes of [1, file.length]) {
    const load = (bytes) => imported(bytes, paging(), chunkBytes);
    assertThrows(() => load(file.subarray(0, -1)), MalformedBytesError, "is truncated");
    assertThrows(() => load(Uint8Array.of(...file, 0)), MalformedBytesError, "trailing bytes");
  }
});

Deno.test("PagedBackup cuts segments by size and count, and many leases into parts", () => {
  const machine = PagedMachine.create(paging());
  const times = (length, command) => batch(Array.from({ length }, (_, i) => command(i)));
  machine.apply(times(SEGMENT_RECORDS_MAX + 1, () => putText("k", "")));
  machine.apply(times(3, () => putText("k", "x".repeat(SEGMENT_BYTES * 0.4))));
  machine.apply(times(8_000, (i) => leaseGrant({ id: BigInt(i + 1), ttl: 600 })));
  const backup = machine.beginBackup(ORIGIN);
  let stepCount = 0;
  while (!backup.measure()) stepCount++;
  const file = fileOf(backup);
  const { segments } = decodeSnapshotFile(file);
  const largeCounts = segments.map(({ byteLength }) =>
    Math.round(byteLength / SEGMENT_BYTES / 0.4)
  );
  assertEquals(largeCounts.slice(1), [2, 1]);
  assert(stepCount >= segments.length + 2, `${stepCount}`);
  assertEquals(imported(file, paging()).leases.size, 8_000);
});

Deno.test("ByteQueue returns the bytes that were pushed, in chunks and reads of any size", () => {
  const [prng, queue] = [new SeededPrng(1), new ByteQueue()];
  const run = (start, length) => Uint8Array.from({ length }, (_, i) => (start + i) % 251);
  let [pushed, read] = [0, 0];
  for (let step = 0; step < 300; step++) {
    const chunk = run(pushed, prng.between(0, 40));
    queue.push(chunk);
    pushed += chunk.fill(0).length;
    const length = prng.between(0, pushed - read + 1);
    assertEquals(queue.read((reader) => reader.raw(length))[1], run(read, length));
    read += length;
    assertEquals([queue.position, queue.length], [read, pushed - read]);
  }
});
