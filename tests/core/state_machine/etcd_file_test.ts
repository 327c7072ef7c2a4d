import { assert, assertEquals, assertInstanceOf, assertThrows } from "@std/assert";
import { MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { concatBytes } from "../../../src/base/bytes.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { exportToEtcd } from "../../../src/core/state_machine/etcd_file/export.ts";
import { importFromEtcd } from "../../../src/core/state_machine/etcd_file/import.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { PagedMachine } from "../../../src/core/state_machine/paged/paged_machine.ts";
import { create } from "../../../src/proto/codec.ts";
import { RangeRequest } from "../../../src/proto/kv.ts";
import { SEED } from "../../support/seed.ts";
import { MemoryPages } from "../mvcc/paged/memory_pages.ts";
import { bytes, restarted } from "./batches.ts";
import { sized } from "../../support/size.ts";

/** Random transactions, with leases and compactions, some of which are unfinished. */
function mutate(machine: Machine, prng: SeededPrng, count: number, valueBytesMax = 40): void {
  const { store, leases } = machine;
  for (let i = 0; i < count; i++) {
    const lease = BigInt(prng.between(-2, 3));
    if (lease !== 0n) leases.grant(lease, 100);
    leases.advance(leases.clockMs + (prng.chance(0.05) ? 1_000 : 0));
    const txn = store.begin();
    for (const key of new Set([0, 1, 2].map(() => `key${prng.between(0, 12)}`))) {
      if (prng.chance(0.3)) txn.deleteRange(bytes(key), bytes(""));
      else txn.put(bytes(key), new Uint8Array(prng.between(0, valueBytesMax)).fill(i), lease);
    }
    txn.end();
    if (prng.chance(0.02)) store.compact(prng.between(1, store.revision + 1));
    if (prng.chance(0.1)) store.compactStep(Infinity);
  }
}

const ORIGIN = { clusterId: 1n, index: 7, term: 3 };

function fileOf(machine: Machine, steps = exportToEtcd(machine, ORIGIN)): Uint8Array {
  for (;;) {
    const { done, value } = steps.next();
    if (!done) continue;
    const file = concatBytes([...value.parts]);
    assertEquals(file.length, value.byteLength);
    return file;
  }
}

const imported = (file: Uint8Array) =>
  importFromEtcd({ byteLength: file.length, read: (at, count) => file.slice(at, at + count) });

/** Everything that a client can read, at every revision. */
function observe({ store, leases }: Machine) {
  const history = [];
  for (let revision = Math.max(1, store.compactRevision); revision <= store.revision; revision++) {
    const { kvs } = store.range(
      create(RangeRequest, { key: bytes("\0"), rangeEnd: bytes("\0"), revision }),
    );
    history.push(
      kvs.map((kv) =>
        [
          kv.key.toHex(),
          kv.value.toBase64(),
          kv.createRevision,
          kv.modRevision,
          kv.version,
          kv.lease,
        ].join()
      ),
    );
  }
  const leased = [...leases.list()].sort((a, b) => Number(a.id - b.id))
    .map((
      { id, ttlSeconds, endsMs },
    ) => [id, ttlSeconds, endsMs - leases.clockMs, leases.keysOf(id)]);
  return {
    history,
    leased,
    revision: store.revision,
    compacted: store.compactRevision,
    count: store.keyCount,
  };
}

Deno.test("importFromEtcd() reads what exportToEtcd() wrote, equal at every revision", () => {
  for (let round = sized(1, 0); round < 30; round += sized(7, 1)) {
    const original = new Machine();
    mutate(
      original,
      new SeededPrng(SEED + round),
      round * 6,
      round === 29 ? sized(10_000, 40_000) : 40,
    );
    const { machine, index, term } = imported(fileOf(original));
    assertEquals([index, term], [7, 3]);
    assertEquals(observe(machine), observe(original), `seed ${SEED + round}`);
    // The imported store must behave the same from here on, also after a restart.
    const copies = [machine, restarted(machine)];
    for (const each of [original, ...copies]) mutate(each, new SeededPrng(round), 60);
    for (const copy of copies) {
      assertEquals(observe(copy), observe(original), `seed ${SEED + round}`);
    }
  }
});

Deno.test("importFromEtcd() rejects a corrupted file with a clear error, or reads a consistent store", () => {
  const prng = new SeededPrng(SEED);
  const original = new Machine();
  mutate(original, prng, 400);
  original.auth.addRole("reader");
  original.auth.addUser("ann", bytes("hash"), false);
  const file = fileOf(original);
  assertThrows(() => imported(file.subarray(0, -4_096)), MalformedBytesError, "truncated");
  const used = [...file.keys()].filter((at) => file[at] !== 0 || at % 4_096 < 32);
  let rejected = 0;
  for (let round = 0; round < sized(100, 600); round++) {
    const copy = file.slice();
    const at = used[prng.between(0, used.length)];
    copy[at] = prng.chance(0.5) ? copy[at] ^ 1 << prng.between(0, 8) : prng.between(0, 256);
    let machine;
    try {
      ({ machine } = imported(copy));
    } catch (error) {
      assertInstanceOf(error, MalformedBytesError, `seed ${SEED}, offset ${at}: ${error.stack}`);
      rejected++;
      continue;
    }
    assertEquals(restarted(machine).store.keyCount, machine.store.keyCount);
  }
  assert(rejected > sized(10, 60), `${rejected} were rejected`);
});

Deno.test("importFromEtcd() keeps the revision and the lease clock across skipped revisions", () => {
  const original = new Machine();
  const prng = new SeededPrng(SEED);
  for (const skipped of [3, 1]) {
    mutate(original, prng, 10);
    original.store.skipRevisions(skipped);
  }
  original.leases.advance(500_000);
  const { machine } = imported(fileOf(original));
  assertEquals(observe(machine), observe(original));
  assertEquals(machine.leases.clockMs, 500_000);
});

Deno.test("exportToEtcd() sorts many leases in steps and captures them at the call", () => {
  const original = new Machine();
  for (let i = 1; i <= 5_000; i++) {
    original.leases.grant(BigInt.asIntN(64, BigInt(i) * 0x9e37_79b9_7f4a_7c15n), i);
  }
  const expected = observe(original);
  const steps = exportToEtcd(original, { clusterId: 1n, index: 7, term: 3 });
  original.leases.advance(1_000);
  for (const { id } of original.leases.list()) original.leases.renew(id);
  let step = steps.next();
  let stepCount = 1;
  for (; !step.done; stepCount++) step = steps.next();
  assert(stepCount > 20, `${stepCount} steps`);
  assertEquals(observe(imported(concatBytes([...step.value.parts])).machine), expected);
});

Deno.test("exportToEtcd() writes the frozen state of a paged machine while it changes", () => {
  for (let round = 0; round < 12; round += sized(5, 1)) {
    const paging = { medium: new MemoryPages(), pageBytes: 512, cacheBytes: 16_384 };
    const [paged, memory] = [PagedMachine.create(paging), new Machine()];
    for (const each of [paged, memory]) mutate(each, new SeededPrng(SEED + round), round * 15, 900);
    const frozen = paged.freezeData();
    const steps = exportToEtcd(paged, ORIGIN, frozen);
    for (let i = 0; i < 2; i++) {
      mutate(paged, new SeededPrng(round + i), 60);
      paged.checkpoint().published();
    }
    const { machine } = imported(fileOf(paged, steps));
    frozen.release();
    assertEquals(observe(machine), observe(memory), `seed ${SEED + round}`);
  }
});
