import { assertEquals, assertThrows } from "@std/assert";
import { ByteReader, MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import { JOURNAL_LEVEL } from "../../../src/base/level.ts";
import { countToSkip } from "../../../src/core/mvcc/skipped_revisions.ts";
import { changesIn, pastOf } from "../../../src/core/state_machine/journal/queries.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { raiseLevelCommand } from "../../../src/core/state_machine/own_commands.ts";
import { PagedMachine } from "../../../src/core/state_machine/paged/paged_machine.ts";
import {
  decodeBatch,
  encodeBatch,
  outlineBatch,
  stampExpiries,
} from "../../../src/proto/command.ts";
import { ChangeCause } from "../../../src/proto/journal.ts";
import { callerStamp, stampBytesMax } from "../../../src/proto/stamp.ts";
import { MemoryPages } from "../mvcc/paged/memory_pages.ts";
import * as make from "./batches.ts";
import { fileOf, inMemory, ORIGIN } from "./paged/paged_harness.ts";
import { snapshotOf } from "./round_trip.ts";

const { applyAll, applyOne, bytes, putText } = make;
const RANGE = { key: bytes("f/"), rangeEnd: bytes("f0") };

const at = (atMs: number, command) => ({ ...command, stamp: callerStamp(atMs) });
const keep = (prefix: string, fields = {}) => make.keepJournal({ key: bytes(prefix), ...fields });

/** Turns on the journal of "f/" at time 1,000 and revision 1. */
function journaled<T extends Machine>(machine: T = new Machine() as T, budgetBytes = 0): T {
  applyAll(machine, raiseLevelCommand(JOURNAL_LEVEL), at(1_000, keep("f/", { budgetBytes })));
  return machine;
}

function listed({ journals, store }: Machine, fields = {}) {
  const request = { ...RANGE, revision: 0, limit: 0, serializable: false, ...fields };
  return changesIn(journals.covering(RANGE)!, store, request).changes;
}

function past({ journals, store }: Machine, fields) {
  const request = { ...RANGE, revision: 0, atMs: 0, ...fields };
  const { revision, isComplete } = pastOf(journals.covering(RANGE)!, store.revision, request);
  return { revision, isComplete };
}

Deno.test("a store without a journal has no listener, and below the level writes no byte", () => {
  const machine = new Machine();
  const { listeners } = machine.store;
  assertEquals(snapshotOf(machine.journals, JOURNAL_LEVEL - 1).length, 0);
  assertEquals(applyOne(machine, keep("f/")).reason, "malformed command");
  applyAll(journaled(machine), keep("f/", { erase: true }));
  assertEquals(
    [machine.store.listeners.length, machine.journals.needsStamps],
    [listeners.length, false],
  );
});

Deno.test("JournalTable.keep() rejects overlaps and excess budgets, and keeps a budget", () => {
  const machine = journaled(new Machine(), 3 * 2 ** 20);
  const reasonOf = (prefix, fields = {}) => applyOne(machine, keep(prefix, fields)).reason;
  assertEquals(
    [reasonOf("f"), reasonOf("f/x"), reasonOf("f/x", { erase: true })],
    ["journals overlap", "journals overlap", "journals overlap"],
  );
  assertEquals(reasonOf("g/", { budgetBytes: 2 ** 20 + 1 }), "journals too large");
  assertEquals(
    [reasonOf(""), reasonOf("g/", { budgetBytes: 1 })],
    ["invalid journal", "invalid journal"],
  );
  assertEquals(
    [reasonOf("f/"), reasonOf("g/"), machine.journals.budgetBytes],
    [null, null, 2 ** 22],
  );
});

Deno.test("JournalTable.covering() needs the whole range within one prefix", () => {
  const { journals } = journaled();
  const covers = (key, rangeEnd) =>
    journals.covering({ key: bytes(key), rangeEnd: bytes(rangeEnd) }) !== null;
  assertEquals([covers("f/", "f0"), covers("f/a", ""), covers("f/a", "f/b")], [true, true, true]);
  assertEquals([covers("f", "f0"), covers("f/", "f1"), covers("f/", "\0")], [false, false, false]);
});

Deno.test("a journal hides a small step back of the clocks, but no wrong clock spoils later times", () => {
  const machine = journaled();
  const times = [100_000, 99_000, 9e12, 101_000];
  for (const [i, atMs] of times.entries()) applyAll(machine, at(atMs, putText("f/a", `${i}`)));
  assertEquals(listed(machine).map(({ atMs }) => atMs).reverse(), [
    100_000,
    100_000,
    9e12,
    101_000,
  ]);
});

Deno.test("a time selects the revision before the first later change", () => {
  const machine = journaled();
  applyAll(
    machine,
    at(2_000, putText("f/a", "1")),
    putText("other", ""),
    at(3_000, putText("f/a", "2")),
  );
  const revisions = [999, 1_000, 1_999, 2_000, 2_999, 3_000].map((atMs) =>
    past(machine, { atMs }).revision
  );
  assertEquals(revisions, [0, 1, 1, 3, 3, 4]);
});

Deno.test("a time selects no revision if a wrong clock has put it after a later change", () => {
  const machine = journaled();
  applyAll(machine, at(500_000, putText("f/a", "broken")), at(2_000, putText("f/other", "")));
  assertEquals([400_000, 500_000].map((atMs) => past(machine, { atMs }).revision), [0, 3]);
});

Deno.test("a change without a stamp has no time or author, and leaves nearby times in doubt", () => {
  const machine = journaled();
  const named = { ...putText("f/a", "1"), stamp: callerStamp(2_000, "ann") };
  applyAll(machine, named, putText("f/a", "2"), at(4_000, putText("f/a", "3")));
  assertEquals(listed(machine).map(({ atMs, by }) => [atMs, by]), [
    [4_000, ""],
    [0, ""],
    [2_000, "/ann"],
  ]);
  assertEquals([1_500, 3_000, 4_000].map((atMs) => past(machine, { atMs }).revision), [1, 0, 4]);
});

Deno.test("one stamp covers the expiries of a batch, and no later batch", () => {
  const machine = journaled();
  for (const id of [1n, 2n]) {
    applyAll(machine, make.leaseGrant({ id, ttl: 5 }), putText(`f/${id}`, "", { lease: id }));
  }
  applyAll(machine, ...stampExpiries([1n, 2n].map((id) => make.leaseRevoke({ id })), 7_000));
  applyAll(machine, putText("f/3", ""));
  const { PUT, EXPIRY } = ChangeCause;
  const newest = listed(machine, { limit: 3 }).map(({ atMs, cause }) => [atMs, cause]);
  assertEquals(newest, [[0, PUT], [7_000, EXPIRY], [7_000, EXPIRY]]);
});

Deno.test("the expiry of a large lease is recorded, or counted if it exceeds the budget", () => {
  for (const [budgetBytes, count] of [[2 ** 20, 1_500], [4_096, 1]]) {
    const machine = journaled(new Machine(), budgetBytes);
    const puts = Array.from({ length: 1_500 }, (_, i) => putText(`f/${i}`, "", { lease: 1n }));
    applyAll(machine, make.leaseGrant({ id: 1n, ttl: 5 }), ...puts);
    machine.apply(make.batch([make.leaseExpire({ id: 1n })], { clockMs: 9_000 }));
    const changes = listed(machine, { limit: 1 });
    assertEquals([changes.length, changes[0].keyCount], [count, count === 1 ? 1_500 : 0]);
  }
});

Deno.test("a revision that is too large keeps earlier changes, without the values that it hides", () => {
  const machine = journaled(new Machine(), 4_096);
  const values = ["small", "x".repeat(5_000), "last"];
  for (const [i, value] of values.entries()) {
    applyAll(machine, at(2_000 + i, putText("f/a", value)));
  }
  assertEquals(
    listed(machine).map(({ cause, after }) => [cause, after && latin1(after.value)]),
    [[ChangeCause.TOO_LARGE, undefined], [ChangeCause.PUT, undefined], [ChangeCause.PUT, "small"]],
  );
  assertEquals(machine.journals.all[0].reach, { since: 4, sinceMs: 2_002 });
  assertEquals(past(machine, { atMs: 2_001 }), { revision: 3, isComplete: false });
});

Deno.test("a journal knows no state at a revision that a restore has skipped", () => {
  const machine = journaled();
  applyAll(machine, putText("f/a", "1"));
  machine.store.skipRevisions(10);
  applyAll(machine, putText("f/a", "2"));
  const known = [1, 2, 3, 11, 12, 13].map((revision) => past(machine, { revision }).isComplete);
  assertEquals([known, listed(machine).length], [[true, true, false, false, true, true], 2]);
});

const NOON_MS = Date.UTC(2027, 0, 31, 12);
const afterNoon = (seconds: number) => NOON_MS + 1_000 * seconds;

/** Which of these seconds after noon the journal refuses. */
function refusedAmong(machine: Machine, seconds: number[]): number[] {
  return seconds.filter((it) => !past(machine, { atMs: afterNoon(it) }).isComplete);
}

Deno.test("a journal refuses the times from its last entry until a restore, and no others", () => {
  const cases = [
    { name: "by the clock", restoresAt: [30], refused: [20, 25] },
    { name: "twice", restoresAt: [23.5, 37], refused: [20, 25, 30, 35] },
    { name: "by a clock that is behind", restoresAt: [5], refused: [20, 25, 30, 35, 39] },
    { name: "by a clock that is ahead", restoresAt: [99], refused: [20, 25, 30, 35, 39] },
    { name: "by a fixed count", count: 1e9, refused: [20, 25, 30, 35, 39] },
  ];
  for (const { name, restoresAt = [0], count, refused } of cases) {
    const machine = journaled();
    const { store } = machine;
    for (const it of [10, 20]) applyAll(machine, at(afterNoon(it), putText("f/a", `${it}`)));
    for (const it of restoresAt) {
      store.skipRevisions(count ?? countToSkip(store.revision, afterNoon(it)));
    }
    applyAll(machine, at(afterNoon(40), putText("f/a", "40")));
    assertEquals(refusedAmong(machine, [5, 15, 20, 25, 30, 35, 39, 40, 45]), refused, name);
  }
});

Deno.test("a journal refuses the times before a restore whose entry it has evicted", () => {
  const machine = journaled(new Machine(), 4_096);
  applyAll(machine, at(afterNoon(20), putText("f/a", "x".repeat(4_050))));
  machine.store.skipRevisions(countToSkip(machine.store.revision, afterNoon(30)));
  const { revision } = machine.store;
  applyAll(machine, at(afterNoon(40), putText("f/a", "")));
  assertEquals(machine.journals.all[0].start.since, revision);
  assertEquals(refusedAmong(machine, [25, 35, 45]), [25]);
});

Deno.test("a salvage keeps a journal on, but none of its changes", () => {
  const paged = journaled(
    PagedMachine.create({ medium: new MemoryPages(), pageBytes: 256, cacheBytes: 1 }),
  );
  applyAll(paged, at(2_000, putText("f/a", "1")));
  const { salvage, backup } = paged.beginSalvage(ORIGIN);
  for (const _step of salvage.check());
  const salvaged = inMemory(fileOf(backup), JOURNAL_LEVEL);
  assertEquals([listed(salvaged), salvaged.journals.all[0].reach], [[], { since: 3, sinceMs: 0 }]);
  assertEquals([past(salvaged, { atMs: 5_000 }).revision, listed(paged).length], [0, 1]);
});

Deno.test("a stamp belongs to its command, needs the journal's level, and has a bounded size", () => {
  const subject = "€".repeat(1_000);
  const stamp = callerStamp(Date.UTC(2100, 0), subject);
  const encoded = (command) => {
    const writer = new ByteWriter();
    encodeBatch({ origin: 1n, incarnation: 1, number: 1, commands: [command] }, writer);
    return writer.view();
  };
  const plain = { ...putText("a", ""), login: 0 };
  const stamped = encoded({ ...plain, stamp });
  assertEquals(decodeBatch(stamped).commands, [{ ...plain, stamp }]);
  const { count, level } = outlineBatch(new ByteReader(stamped));
  assertEquals([count, level], [1, JOURNAL_LEVEL]);
  assertEquals(stamped.length - encoded(plain).length <= stampBytesMax(subject), true);
  assertThrows(() => decodeBatch(encoded({ ...plain, kind: 21, stamp })), MalformedBytesError);
});
