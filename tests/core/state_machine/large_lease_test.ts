import { assert, assertEquals, fail } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { LARGE_LEASE_KEYS } from "../../../src/base/limits.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { encodeCommands } from "../../../src/backend/serverless/entry.ts";
import { expireLeaseCommand } from "../../../src/core/state_machine/own_commands.ts";
import { type Command, stampBatch } from "../../../src/proto/command.ts";
import * as make from "./batches.ts";
import { sized } from "../../support/size.ts";

const { applyAll, bytes, putText } = make;
const KEY_COUNT = sized(5, 8) * LARGE_LEASE_KEYS;
const nameOf = (number: number) => `k/${number.toString().padStart(5, "0")}`;

/**
 * Keys on two large leases and on none, interleaved, some moved between leases and some deleted.
 */
function mixedMachine(seed: number, segmentBytes?: number): Machine {
  const prng = new SeededPrng(seed);
  const machine = new Machine({ segmentBytes });
  applyAll(machine, make.leaseGrant({ id: 1n, ttl: 60 }), make.leaseGrant({ id: 2n, ttl: 60 }));
  const puts = Array.from({ length: sized(1.5, 2) * KEY_COUNT }, () => {
    const lease = BigInt(prng.between(0, 3));
    return putText(nameOf(prng.between(0, KEY_COUNT)), "v", { lease });
  });
  applyAll(machine, putText("a", "v"), ...puts, putText("z", "v"));
  const from = prng.between(0, KEY_COUNT - 500);
  const range = { key: bytes(nameOf(from)), rangeEnd: bytes(nameOf(from + 500)) };
  applyAll(machine, make.deleteRange(range));
  return machine;
}

/** A machine that revokes every lease key by key, as earlier releases do. */
function keyByKey(machine: Machine): Machine {
  machine.leases.isLarge = () => false;
  return machine;
}

function assertSameState(actual: Machine, expected: Machine): void {
  assertEquals(actual.hash(), expected.hash());
  assertEquals(actual.store.bytesInUse, expected.store.bytesInUse);
  assertEquals(actual.store.keyCount, expected.store.keyCount);
  assertEquals(actual.leases.attachedKeyCount, expected.leases.attachedKeyCount);
  for (let number = 0; number <= KEY_COUNT; number += 37) {
    const key = bytes(nameOf(number));
    assertEquals(actual.store.tree.rank(key), expected.store.tree.rank(key));
    assertEquals(actual.store.get(key)?.modRevision, expected.store.get(key)?.modRevision);
  }
}

/** Compacts both machines' whole history, which shows whether they know the same garbage. */
function assertSameCompaction(actual: Machine, expected: Machine): void {
  for (const machine of [actual, expected]) {
    applyAll(machine, putText("last", "v"));
    machine.store.compact(machine.store.revision);
    machine.store.compactStep(Infinity);
  }
  assertSameState(actual, expected);
}

/** An entry of the leader's own, which is never a duplicate. */
const entryOf = (command: Command, stampMs = 0) => stampBatch(encodeCommands([command]), stampMs);

Deno.test("Machine revokes a large lease with the same result as key by key", () => {
  for (const [seed, segmentBytes] of [[1, undefined], [2, 4_000]] as const) {
    const bulk = mixedMachine(seed, segmentBytes);
    const reference = keyByKey(mixedMachine(seed, segmentBytes));
    for (const id of [1n, 2n]) {
      const { revision } = bulk.store;
      assert(bulk.leases.isLarge(id));
      for (const machine of [bulk, reference]) applyAll(machine, make.leaseRevoke({ id }));
      assertEquals(bulk.store.revision, revision + 1);
      assertEquals(bulk.store.counts, reference.store.counts);
      assertSameState(bulk, reference);
    }
    assertEquals(bulk.leases.attachedKeyCount, 0);
    assertSameCompaction(bulk, reference);
  }
});

Deno.test("Machine revokes a large lease whose keys are sparse, before its tree is sorted", () => {
  const reference = keyByKey(new Machine());
  const puts = Array.from(
    { length: 20 * LARGE_LEASE_KEYS },
    (_, i) => putText(nameOf(i * 7_919 % 99_991), "v", { lease: i % 20 === 0 ? 1n : 0n }),
  );
  applyAll(reference, make.leaseGrant({ id: 1n, ttl: 60 }), ...puts);
  const { header, segments } = reference.snapshot();
  const bulk = new Machine();
  const steps = bulk.readInSteps(header, segments, true);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  step.value();
  assertEquals([bulk.store.tree.isOrdered, bulk.leases.isLarge(1n)], [false, true]);
  for (const machine of [bulk, reference]) machine.apply(entryOf(make.leaseRevoke({ id: 1n })));
  assertSameState(bulk, reference);
  assertSameCompaction(bulk, reference);
});

Deno.test("Machine.prepare() changes no state, and leaves no key for apply() to read", () => {
  const [machine, reference] = [mixedMachine(4), keyByKey(mixedMachine(4))];
  const entry = entryOf(make.leaseRevoke({ id: 1n }));
  const step = machine.prepare(entry)!;
  let stepCount = 1;
  for (; !step({ units: 4_096 }); stepCount++) assertSameState(machine, reference);
  assert(stepCount > 3);
  assertSameState(machine, reference);
  machine.store.log.fork = () => fail("The prepared revocation must be used");
  for (const each of [machine, reference]) each.apply(entry);
  assertSameState(machine, reference);
});

Deno.test("Machine.apply() discards a preparation if the store has changed since", () => {
  const changes: ((machine: Machine) => void)[] = [
    ({ store }) => {
      const txn = store.begin();
      txn.put(bytes("k/new"), bytes("v"), 1n);
      txn.end();
    },
    ({ store }) => store.compact(store.revision),
    (machine) => {
      const { header, segments } = machine.snapshot();
      machine.restore(header, segments);
    },
  ];
  for (const change of changes) {
    const [machine, reference] = [mixedMachine(5), keyByKey(mixedMachine(5))];
    const entry = entryOf(make.leaseRevoke({ id: 1n }));
    const step = machine.prepare(entry)!;
    assertEquals(step({ units: 4_096 }), false);
    for (const each of [machine, reference]) change(each);
    assertEquals(step({ units: 1 }), true);
    for (const each of [machine, reference]) each.apply(entry);
    assertSameState(machine, reference);
  }
});

Deno.test("Machine.prepare() skips a command that will revoke no large lease", () => {
  const machine = mixedMachine(6);
  const { endsMs } = machine.leases.get(1n)!;
  assertEquals(machine.prepare(entryOf(putText("a", "v"))), null);
  assertEquals(machine.prepare(entryOf(make.leaseRevoke({ id: 3n }))), null);
  assertEquals(machine.prepare(entryOf({ ...expireLeaseCommand(1n), body: bytes("\b") })), null);
  assertEquals(machine.prepare(entryOf(expireLeaseCommand(1n), endsMs - 1)), null);
  assert(machine.prepare(entryOf(expireLeaseCommand(1n), endsMs)) !== null);
});

Deno.test("Machine attaches a large lease's keys to a new lease with the same ID", () => {
  const machine = mixedMachine(3);
  const [key] = machine.leases.keysOf(1n);
  const attachment = machine.leases.findNewest(1n, 0, () => true)!;
  assert(machine.leases.isAttached(attachment, 1n));
  applyAll(machine, make.leaseRevoke({ id: 1n }), make.leaseGrant({ id: 1n, ttl: 60 }));
  assertEquals(machine.leases.isAttached(attachment, 1n), false);
  applyAll(machine, make.put({ key, value: key, lease: 1n }));
  assertEquals(machine.leases.keysOf(1n), [key]);
});
