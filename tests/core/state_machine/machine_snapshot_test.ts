import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { crc32 } from "../../../src/base/crc32.ts";
import { LEVEL, UnknownLevelError } from "../../../src/base/level.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { CorruptedSnapshotError } from "../../../src/core/mvcc/segment.ts";
import { CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import { AlarmAction, AlarmType } from "../../../src/proto/maintenance.ts";
import * as make from "./batches.ts";

const { applyAll, batch, bytes, contents, putText, restarted, smallMachine } = make;

/** A machine with data in every table and several segments. */
function fullMachine(): Machine {
  const machine = smallMachine();
  applyAll(machine, { kind: CommandKind.Level, body: encodeNumberBody(LEVEL), identity: null });
  machine.apply(batch([putText("own", "1")], { origin: 1n, number: 4, clockMs: 5_000 }));
  applyAll(
    machine,
    make.leaseGrant({ id: 8n, ttl: 600 }),
    putText("leased", "2", { lease: 8n }),
    make.put({ key: bytes("known"), value: bytes("3") }, { client: 5n, sequence: 9 }),
  );
  for (let i = 0; i < 20; i++) applyAll(machine, putText(`k${i % 4}`, "x".repeat(90)));
  machine.applyMembershipChange({ kind: "remove", id: 2n });
  applyAll(
    machine,
    make.alarm({ action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE }),
  );
  return machine;
}

Deno.test("Machine.restore() restores every part of the machine", () => {
  const machine = fullMachine();
  const copy = restarted(machine);
  assertEquals(copy.hash(), machine.hash());
  assertEquals(contents(copy), contents(machine));
  assertEquals([copy.level, copy.store.revision], [LEVEL, machine.store.revision]);
  assertEquals(copy.leases.keysOf(8n), [bytes("leased")]);
  assertEquals([copy.leases.clockMs, copy.leases.get(8n)?.endsMs], [5_000, 605_000]);
  assertEquals(copy.members.list(), machine.members.list());
  assertEquals(copy.members.wasRemoved(2n), true);
  assertEquals(copy.alarms.get(AlarmType.NONE), [{ memberId: 1n, alarm: AlarmType.NOSPACE }]);
  assertEquals(copy.apply(batch([], { origin: 1n, number: 4 })).duplicate, true);
  assertEquals(copy.apply(batch([], { origin: 1n, number: 3 })).duplicate, false);
  const retry = make.put({ key: bytes("known"), value: bytes("3") }, { client: 5n, sequence: 9 });
  assertEquals(make.applyOne(copy, retry), { reason: null, response: {}, revision: 4 });
});

Deno.test("Machine.restore() discards the machine's previous state", () => {
  const other = fullMachine();
  applyAll(
    other,
    make.alarm({ action: AlarmAction.DEACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE }),
    make.leaseGrant({ id: 9n, ttl: 60 }),
    putText("more", "4", { lease: 9n }),
    make.put({ key: bytes("more") }, { client: 6n, sequence: 1 }),
    make.alarm({ action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.CORRUPT }),
  );
  const { header, segments } = smallMachine().snapshot();
  other.restore(header, segments);
  assertEquals(other.hash(), smallMachine().hash());
  assertEquals([other.leases.size, other.leases.attachedKeyCount], [0, 0]);
});

Deno.test("Machine.readInSteps() leaves the machine unchanged until the final switch", () => {
  const machine = smallMachine();
  const before = machine.hash();
  const { header, segments } = fullMachine().snapshot();
  const places: { readonly bytes: Uint8Array }[] = Array(segments.length);
  let steps = 0;
  const reading = machine.readInSteps(header, places);
  const next = () => {
    // Supply each segment just in time, as storage does.
    if (steps < segments.length) places[steps] = { bytes: segments[steps].bytes.slice() };
    steps++;
    return reading.next();
  };
  let step = next();
  for (; step.done !== true; step = next()) assertEquals(machine.hash(), before);
  assertEquals(machine.hash(), before);
  step.value();
  assert(steps >= segments.length, `${steps} steps for ${segments.length} segments`);
  assertEquals(machine.hash(), fullMachine().hash());
  assertEquals(contents(machine), contents(fullMachine()));
});

Deno.test("Machine.hash() differs when any part differs", () => {
  const changes: ((machine: Machine) => unknown)[] = [
    (machine) => machine.apply(batch([], { origin: 3n })),
    (machine) => applyAll(machine, make.leaseGrant({ id: 8n, ttl: 1 })),
    (machine) => applyAll(machine, putText("k", "v")),
    (machine) =>
      applyAll(machine, make.deleteRange({ key: bytes("k") }, { client: 1n, sequence: 1 })),
    (machine) => applyAll(machine, make.alarm({ action: 1, memberId: 1n, alarm: 1 })),
    (machine) => machine.applyMembershipChange({ kind: "remove", id: 1n }),
  ];
  const hashes = [
    smallMachine,
    ...changes.map((change) => () => {
      const machine = smallMachine();
      change(machine);
      return machine;
    }),
  ].map((made) => made().hash());
  assertEquals(new Set(hashes).size, hashes.length);
});

Deno.test("Machine.snapshot() shares sealed segments instead of copying them", () => {
  const machine = fullMachine();
  const first = machine.snapshot().segments;
  applyAll(machine, make.deleteRange({ key: bytes("k1") }));
  const second = machine.snapshot().segments;
  assert(first.length > 3);
  for (let i = 0; i < first.length - 1; i++) {
    assertStrictEquals(first[i].bytes.buffer, second[i].bytes.buffer);
    assertEquals([first[i].id, first[i].byteLength], [second[i].id, second[i].bytes.length]);
  }
});

Deno.test("Machine.restore() rejects a corrupted snapshot and leaves the machine unchanged", () => {
  const { header, segments } = fullMachine().snapshot();
  const machine = smallMachine();
  applyAll(machine, putText("mine", "1"));
  const before = machine.hash();
  const refuse = (badHeader: Uint8Array, badSegments: readonly { bytes: Uint8Array }[]) => {
    assertThrows(() => machine.restore(badHeader, badSegments), CorruptedSnapshotError);
    assertEquals(machine.hash(), before);
  };
  for (let at = 0; at < header.length; at++) {
    const flipped = header.slice();
    flipped[at] ^= 1 << (at % 8);
    refuse(flipped, segments);
    refuse(header.subarray(0, at), segments);
  }
  // A truncated header with a valid checksum.
  const short = header.slice(0, -1);
  new DataView(short.buffer).setUint32(short.length - 4, crc32(short.subarray(0, -4)), true);
  refuse(short, segments);
  refuse(header, segments.slice(1));
  refuse(header, [...segments].reverse());
  const flipped = segments[0].bytes.slice();
  flipped[70] ^= 1;
  refuse(header, [{ bytes: flipped }, ...segments.slice(1)]);
});

Deno.test("Machine.restore() rejects a snapshot from a newer release with a clear error", () => {
  const machine = smallMachine();
  const body = encodeNumberBody(LEVEL);
  applyAll(machine, { kind: CommandKind.Level, body, identity: null });
  const { header, segments } = machine.snapshot();
  const before = new Machine({ levelMax: LEVEL - 1 });
  assertThrows(() => before.restore(header, segments), UnknownLevelError, "run a newer release");
  assertEquals(before.hash(), new Machine().hash());
});

Deno.test("Machine.watches receives events only for changes to watched keys", () => {
  const machine = new Machine();
  let readyCount = 0;
  const stream = machine.watches.openStream(() => readyCount++);
  stream.create({
    key: bytes("k"),
    rangeEnd: new Uint8Array(0),
    startRevision: 0,
    progressNotify: false,
    filters: [],
    prevKv: false,
    watchId: 0,
    fragment: false,
  });
  while (stream.take() !== null);
  readyCount = 0;
  applyAll(
    machine,
    putText("other", "1"),
    putText("k", "2"),
    make.deleteRange({ key: bytes("x") }),
  );
  const response = stream.take();
  assertEquals(response?.events.map(({ kv }) => [kv.value, kv.modRevision]), [[bytes("2"), 3]]);
  assertEquals(stream.take(), null);
  assertEquals(readyCount, 1);
  stream.close();
});
