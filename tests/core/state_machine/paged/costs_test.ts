/** Counts the pages and bytes that operations take. None may grow with the store. */
import { assert, assertEquals } from "@std/assert";
import { latin1 } from "../../../../src/base/bytes.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { unlimited } from "../../../../src/base/step_budget.ts";
import type { RecordKeyValue } from "../../../../src/core/mvcc/record_key_value.ts";
import { grantedKeys, UserRights } from "../../../../src/core/state_machine/auth/user_rights.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { convertToPaged } from "../../../../src/core/state_machine/paged/paged_import.ts";
import { PagedMachine } from "../../../../src/core/state_machine/paged/paged_machine.ts";
import { PermissionType } from "../../../../src/proto/auth.ts";
import { create } from "../../../../src/proto/codec.ts";
import { WatchCreateRequest } from "../../../../src/proto/watch.ts";
import { MemoryPages } from "../../mvcc/paged/memory_pages.ts";
import * as make from "../batches.ts";
import { applyOne, batch, bytes } from "../batches.ts";
import { plainResult } from "../plain_result.ts";
import { ALL_KEYS, fileOf, finished, inMemory, ORIGIN, publish } from "./paged_harness.ts";
import { fullSizeTest, sized } from "../../../support/size.ts";

const KEY_COUNT = sized(4_000, 10_000);
const CACHE_BYTES = 100_000;
const keyOf = (i: number) => bytes(`key/${String(i).padStart(6, "0")}`);

/** Keys written in random order, each with a lease of its own. */
const SNAPSHOT = (() => {
  const [machine, prng] = [new Machine(), new SeededPrng(1)];
  const order = Array.from({ length: KEY_COUNT }, (_, i) => [prng.next(), i]).sort(([a], [b]) =>
    a - b
  );
  machine.apply(batch(order.flatMap(([, i]) => [
    make.leaseGrant({ id: BigInt(i + 1), ttl: i + 1 }),
    make.put({ key: keyOf(i), value: bytes(`secret ${i};`.padEnd(256)), lease: BigInt(i + 1) }),
  ])));
  applyOne(machine, make.compaction({ revision: machine.store.revision }));
  while (!machine.store.compactStep(Infinity));
  return machine.snapshot();
})();

/** A store that has just been opened, with a cache for a dozen of its hundreds of pages. */
function largeStore() {
  const paging = { medium: new MemoryPages(), cacheBytes: CACHE_BYTES };
  const built = finished(convertToPaged(SNAPSHOT, paging));
  built.defragment();
  const header = publish(built);
  return { built, header, medium: paging.medium, machine: PagedMachine.open(header, paging) };
}

function readsOf(machine: PagedMachine, work: () => unknown): number {
  const before = machine.counts.reads;
  work();
  assert(machine.cachedBytes <= CACHE_BYTES);
  return machine.counts.reads - before;
}

function assertAtMost(actual: number, max: number): void {
  assert(actual <= max, `${actual} is more than ${max}`);
}

Deno.test("PagedMachine opens without reading a page, and finds keys and due leases in a few", () => {
  const { built, header, medium, machine } = largeStore();
  assertAtMost(built.counts.writes, 1.5 * medium.pages.size);
  assertAtMost(header.length, 1_000);
  assertEquals([machine.counts.reads, machine.leases.size], [0, KEY_COUNT]);
  assertAtMost(readsOf(machine, () => assert(machine.store.get(keyOf(77)) !== null)), 5);
  assertAtMost(readsOf(machine, () => assertEquals(machine.leases.soonestEndMs(), 1_000)), 3);
  assertAtMost(
    readsOf(machine, () => assertEquals(machine.leases.due(9_000, 3), [1n, 2n, 3n])),
    3,
  );
  // The quota follows the real size.
  assertAtMost(Math.abs(machine.bytesTotal / medium.byteLength - 1), 0.2);
});

Deno.test("a range at an older revision of a paged store counts its keys without reading them", () => {
  const { machine } = largeStore();
  const { revision } = machine.store;
  applyOne(machine, make.deleteRange({ key: keyOf(5_000), rangeEnd: keyOf(5_010) }));
  applyOne(machine, make.putText("new", "x"));
  const read = () => {
    const range = machine.store.range({ ...ALL_KEYS, revision, limit: 10 });
    assert(typeof range !== "string");
    assertEquals([range.count, range.kvs.length, range.more], [KEY_COUNT, 10, true]);
  };
  assertAtMost(readsOf(machine, read), 25);
});

Deno.test("HashKV of a paged store reads each page of records once, and not the index", () => {
  const { machine, medium } = largeStore();
  applyOne(machine, make.put({ key: keyOf(3) }));
  assertAtMost(readsOf(machine, () => machine.store.hashKv(0)), medium.pages.size);
});

Deno.test("compaction of a paged store works in bounded slices, on the changed records only", () => {
  const { machine } = largeStore();
  machine.apply(batch(Array.from({ length: 500 }, (_, i) => make.put({ key: keyOf(i * 17) }))));
  applyOne(machine, make.compaction({ revision: machine.store.revision }));
  let total = 0;
  while (machine.isCompacting) {
    const reads = readsOf(machine, () => machine.compactSlice());
    assertAtMost(reads, 200);
    total += reads;
  }
  assertAtMost(total, 2 * 500);
});

Deno.test("PagedMachine.defragment() leaves no deleted value in the medium", () => {
  const { machine, medium } = largeStore();
  const isStored = () => medium.pages.values().some((page) => latin1(page).includes("secret 77;"));
  applyOne(machine, make.deleteRange({ key: keyOf(77) }));
  applyOne(machine, make.compaction({ revision: machine.store.revision }));
  while (!machine.compactSlice());
  assert(!latin1(fileOf(machine.beginBackup(ORIGIN))).includes("secret 77;"));
  publish(machine);
  assert(isStored());
  machine.defragment();
  while (!machine.compactSlice());
  assert(machine.needsCheckpoint);
  assert(!latin1(publish(machine)).includes("secret 77;"));
  assert(!isStored() && !machine.needsCheckpoint);
});

Deno.test("a paged store that is overwritten again and again stops growing, even during a backup", () => {
  const paging = { medium: new MemoryPages(), cacheBytes: CACHE_BYTES };
  const machine = PagedMachine.create(paging);
  const sizes: number[] = [];
  let backup;
  for (let round = 0; round < 24; round++) {
    const value = (i: number) => new Uint8Array(i % 100 === 0 ? 20_000 : 200).fill(round);
    machine.apply(
      batch(Array.from({ length: 300 }, (_, i) => make.put({ key: keyOf(i), value: value(i) }))),
    );
    applyOne(machine, make.compaction({ revision: machine.store.revision }));
    while (!machine.compactSlice());
    publish(machine);
    if (round === 3) backup = machine.beginBackup(ORIGIN);
    sizes.push(paging.medium.byteLength);
  }
  assertAtMost(sizes[23], 1.1 * sizes[8]);
  assertAtMost(fileOf(backup!).length, 150_000);
});

Deno.test("reads of a paged store hold copies of their records, and stop early for large values", () => {
  const machine = PagedMachine.create({ medium: new MemoryPages(), cacheBytes: CACHE_BYTES });
  const value = new Uint8Array(300_000);
  for (let i = 0; i < 20; i++) applyOne(machine, make.put({ key: keyOf(i), value }));
  const heldBytes = (kvs: unknown[]) =>
    [...new Set((kvs as RecordKeyValue[]).map(({ segment }) => segment.bytes.buffer))]
      .reduce((sum, buffer) => sum + buffer.byteLength, 0);
  const keys = machine.store.range({ ...ALL_KEYS, keysOnly: true });
  assert(typeof keys !== "string");
  assertAtMost(heldBytes(keys.kvs), 8_192);

  const pass = machine.store.beginRange(ALL_KEYS);
  assert(typeof pass !== "string" && !pass.isShort);
  assertEquals([pass.step({ units: 2_000 }), pass.keyCount], [null, 2]);
  assertAtMost(Math.abs(pass.byteCount - 600_000), 100);

  const txn = make.txn({ success: [{ requestRange: ALL_KEYS }] });
  const [{ pending }] = machine.apply(batch([txn])).results;
  assertEquals(pending?.[0].pass.step(unlimited())?.count, 20);

  for (let i = 0; i < 20; i++) applyOne(machine, make.put({ key: keyOf(0), value }));
  const stream = machine.watches.openStream(() => {});
  stream.create(create(WatchCreateRequest, { key: keyOf(0), startRevision: 1, prevKv: true }));
  let eventCount = 0;
  while (stream.ready) {
    const events = stream.take()?.events ?? [];
    assertAtMost(events.length, 3);
    eventCount += events.length;
  }
  assertEquals(eventCount, 21);
});

Deno.test("UserRights checks all keys of a paged lease in a few reads", () => {
  const machine = PagedMachine.create({ medium: new MemoryPages(), cacheBytes: CACHE_BYTES });
  applyOne(machine, make.leaseGrant({ id: -1n, ttl: 60 }));
  machine.apply(
    batch(Array.from({ length: 5_000 }, (_, i) => make.put({ key: keyOf(i), lease: -1n }))),
  );
  const grants = grantedKeys([[0, 2_000], [2_001, 9_000]].map(([from, to]) => ({
    permType: PermissionType.READWRITE,
    key: keyOf(from),
    rangeEnd: keyOf(to),
  })));
  const user = new UserRights("ann", [], false, [grants], machine.leases, () => false);
  assert(!user.mayWriteKeysOf(-1n));
  applyOne(machine, make.deleteRange({ key: keyOf(2_000) }));
  assertAtMost(readsOf(machine, () => assert(user.mayWriteKeysOf(-1n))), 5);
  applyOne(machine, make.put({ key: keyOf(9_000), lease: -1n }));
  assert(!user.mayReadKeysOf(-1n));
  applyOne(machine, make.leaseRevoke({ id: -1n }));
  assertEquals([machine.store.keyCount, machine.leases.byteLength], [0, 0]);
});

Deno.test("a sorted or filtered range of a paged store holds little more than its limit", () => {
  const { machine } = largeStore();
  const memory = new Machine();
  memory.restore(SNAPSHOT.header, SNAPSHOT.segments);
  // Every version is 1, so that target shows the order of ties.
  for (const [sortTarget, sortOrder] of [[0, 0], [0, 2], [1, 2], [3, 0], [4, 1]]) {
    const request = { ...ALL_KEYS, limit: 5, minModRevision: 50, sortTarget, sortOrder };
    const pass = machine.store.beginRange(request);
    assert(typeof pass !== "string");
    let result;
    while ((result = pass.step({ units: 10_000 })) === null) assertAtMost(pass.byteCount, 100_000);
    assertEquals(plainResult(result), plainResult(memory.store.range(request)));
  }
});

Deno.test("a stalled watcher of a paged store queues a bounded size, and misses nothing", () => {
  const machine = PagedMachine.create({ medium: new MemoryPages(), cacheBytes: CACHE_BYTES });
  const stream = machine.watches.openStream(() => {});
  stream.create(create(WatchCreateRequest, { key: keyOf(0) }));
  const value = new Uint8Array(500_000);
  for (let i = 0; i < 12; i++) applyOne(machine, make.put({ key: keyOf(0), value }));
  assertEquals(stream.pendingEventCount, 5);
  const versions: number[] = [];
  while (stream.ready) versions.push(...stream.take()?.events.map(({ kv }) => kv.version) ?? []);
  assertEquals(versions, Array.from({ length: 12 }, (_, i) => i + 1));
  assert(!stream.full);
});

fullSizeTest(
  "PagedMachine revokes a lease of over 32 MiB in slices, which survive a restart",
  () => {
    const paging = { medium: new MemoryPages(), cacheBytes: CACHE_BYTES };
    let machine = PagedMachine.create(paging);
    applyOne(machine, make.leaseGrant({ id: 1n, ttl: 60 }));
    const value = new Uint8Array(1_048_576);
    for (let i = 0; i < 35; i++) applyOne(machine, make.put({ key: keyOf(i), value, lease: 1n }));
    const deadlines: number[] = [];
    machine.leases.observe({ granted: ({ endsMs }) => deadlines.push(endsMs), revoked() {} });
    assertEquals(applyOne(machine, make.leaseRevoke({ id: 1n })).reason, null);
    assertEquals([machine.store.keyCount, deadlines], [3, [0]]);

    machine = PagedMachine.open(publish(machine), paging);
    machine.leases.advance(1_000);
    assertEquals(applyOne(machine, make.leaseRenew({ id: 1n })).response, { id: 1n, ttl: 0 });
    assertEquals([machine.leases.soonestEndMs(), machine.leases.counts.renewed], [0, 0]);
    assertEquals(
      applyOne(machine, make.put({ key: keyOf(0), lease: 1n })).reason,
      "lease not found",
    );
    assertEquals(applyOne(machine, make.leaseGrant({ id: 1n, ttl: 60 })).reason, "lease exists");
    const restored = inMemory(fileOf(machine.beginBackup(ORIGIN)));
    applyOne(restored, make.leaseExpire({ id: 1n }));
    assertEquals(restored.store.keyCount, 0);
    for (const keyCount of [2, 1, 0]) {
      assertEquals(machine.leases.due(0, 9), [1n]);
      applyOne(machine, make.leaseExpire({ id: 1n }));
      assertEquals(machine.store.keyCount, keyCount);
    }
    assertEquals([machine.leases.size, machine.leases.byteLength], [0, 0]);
  },
);
