import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { InvariantError } from "../../../src/base/assert.ts";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import { type Entry, EntryKind } from "../../../src/core/raft/entry.ts";
import { EMPTY_HARD_STATE } from "../../../src/core/raft/hard_state.ts";
import { RaftLog } from "../../../src/core/raft/log.ts";
import type { SnapshotMeta } from "../../../src/core/raft/snapshot.ts";
import { entries } from "./harness/builders.ts";

const configuration = configurationOf([1n]);

/** A log whose entries from index 1 on have these terms, all durable. */
function log(...terms: number[]): RaftLog {
  return recovered(entries(1, ...terms));
}

function recovered(
  entries: Entry[],
  snapshot: SnapshotMeta | null = null,
  commit = 0,
): RaftLog {
  return new RaftLog({
    hardState: { ...EMPTY_HARD_STATE, commit },
    snapshot,
    entries,
    configuration,
  });
}

function terms(log: RaftLog): (number | undefined)[] {
  const length = log.lastIndex - log.firstIndex + 1;
  return Array.from({ length }, (_, i) => log.termAt(log.firstIndex + i));
}

Deno.test("RaftLog starts empty", () => {
  const empty = log();
  assertEquals([empty.firstIndex, empty.lastIndex, empty.lastTerm], [1, 0, 0]);
  assertEquals(empty.termAt(0), 0);
  assertEquals(empty.termAt(1), undefined);
});

Deno.test("RaftLog recovers entries after, around and without a snapshot", () => {
  const snapshot: SnapshotMeta = { index: 4, term: 2, configuration };
  const after = recovered(entries(5, 2, 3), snapshot);
  assertEquals([after.firstIndex, after.lastIndex, after.termAt(4)], [5, 6, 2]);
  const around = recovered(entries(3, 2, 2, 2, 3), snapshot);
  // The term before the first entry is unknown, so the first entry becomes the offset.
  assertEquals([around.firstIndex, around.lastIndex, around.termAt(3)], [4, 6, 2]);
  assertEquals([around.applied, around.commit], [4, 4]);
  const whole = recovered(entries(1, 1, 1, 2, 2, 3), snapshot);
  assertEquals([whole.firstIndex, whole.lastIndex, whole.termAt(0)], [1, 5, 0]);
  const bare = recovered([], snapshot);
  assertEquals([bare.firstIndex, bare.lastIndex, bare.lastTerm], [5, 4, 2]);
});

Deno.test("RaftLog rejects a recovered log that has lost committed entries", () => {
  assertThrows(() => recovered(entries(1, 1, 1), null, 3), InvariantError, "ends at 2");
  const snapshot: SnapshotMeta = { index: 2, term: 2, configuration };
  assertThrows(() => recovered(entries(1, 1, 1), snapshot), InvariantError, "does not match");
});

Deno.test("RaftLog.merge() truncates only at a conflict", () => {
  const rows: { have: number[]; prev: number; add: number[]; expect: number[]; cut: boolean }[] = [
    { have: [1, 1, 2], prev: 3, add: [2, 2], expect: [1, 1, 2, 2, 2], cut: false },
    { have: [1, 1, 2], prev: 0, add: [1, 1], expect: [1, 1, 2], cut: false },
    { have: [1, 1, 2], prev: 1, add: [], expect: [1, 1, 2], cut: false },
    { have: [1, 1, 2], prev: 1, add: [1, 3], expect: [1, 1, 3], cut: true },
    { have: [1, 1, 2, 2], prev: 1, add: [3], expect: [1, 3], cut: true },
    { have: [1, 1, 2], prev: 1, add: [1, 2, 2], expect: [1, 1, 2, 2], cut: false },
  ];
  for (const { have, prev, add, expect, cut } of rows) {
    const merged = log(...have);
    assertEquals(merged.merge(entries(prev + 1, ...add)), cut);
    assertEquals(terms(merged), expect);
  }
});

Deno.test("RaftLog.merge() never replaces a committed entry", () => {
  const committed = log(1, 1, 1);
  committed.commitTo(2);
  assertThrows(() => committed.merge(entries(2, 2)), InvariantError, "committed");
  assertEquals(terms(committed), [1, 1, 1]);
});

Deno.test("RaftLog.commitTo() never decreases, and fails beyond the end of the log", () => {
  const short = log(1, 1);
  short.commitTo(2);
  short.commitTo(1);
  assertEquals(short.commit, 2);
  assertThrows(() => short.commitTo(3), InvariantError, "lost entries");
});

Deno.test("RaftLog.slice() is bounded by bytes but returns at least one entry", () => {
  const sizes = log(1, 1, 1, 1);
  // Each entry counts with its 3 bytes of payload and 16 of overhead.
  for (const [bytes, count] of [[1, 1], [19, 1], [37, 1], [38, 2], [1000, 4]]) {
    assertEquals(sizes.slice(1, bytes).length, count, `${bytes} bytes`);
  }
  assertEquals(sizes.slice(5, 1000), []);
  assertEquals(sizes.slice(3, 1000, 3).map(({ index }) => index), [3]);
});

Deno.test("RaftLog.indexBefore() finds the longest suffix within a byte limit", () => {
  const sizes = log(1, 1, 1, 1);
  sizes.commitTo(1);
  sizes.takeCommitted(1000);
  sizes.appliedTo(1);
  for (const [bytes, index] of [[18, 3], [19, 2], [38, 1], [57, 0], [1000, 0]]) {
    assertEquals(sizes.indexBefore(3, bytes), index, `${bytes} bytes`);
  }
  sizes.compact(1);
  assertEquals([37, 38].map((bytes) => sizes.indexBefore(3, bytes)), [2, 0]);
});

Deno.test("RaftLog.lastPossibleMatch() skips entries that cannot match", () => {
  const rows: { have: number[]; index: number; term: number; expect: [number, number] }[] = [
    { have: [1, 3, 3, 3, 5, 5], index: 6, term: 2, expect: [1, 1] },
    { have: [1, 3, 3, 4, 4, 5], index: 6, term: 3, expect: [3, 3] },
    { have: [1, 1], index: 9, term: 7, expect: [2, 1] },
    { have: [2, 2], index: 2, term: 1, expect: [0, 0] },
    { have: [], index: 3, term: 1, expect: [0, 0] },
  ];
  for (const { have, index, term, expect } of rows) {
    const [foundIndex, foundTerm] = expect;
    assertEquals(log(...have).lastPossibleMatch(index, term), {
      index: foundIndex,
      term: foundTerm,
    });
  }
});

Deno.test("RaftLog.compact() keeps the term at the compacted index", () => {
  const compacted = log(1, 1, 2, 3);
  compacted.commitTo(3);
  compacted.takeCommitted(1000);
  compacted.appliedTo(3);
  compacted.compact(3);
  assertEquals([compacted.firstIndex, compacted.termAt(3), compacted.termAt(2)], [4, 2, undefined]);
  compacted.compact(1);
  assertEquals(compacted.firstIndex, 4);
  assertThrows(() => compacted.compact(4), InvariantError, "before it is applied");
  assertThrows(() => compacted.slice(3, 10), InvariantError, "compacted");
});

Deno.test("RaftLog.takeCommitted() returns only durable entries, each once", () => {
  const slow = log(1);
  for (const entry of entries(2, 1, 1)) slow.push(entry);
  slow.commitTo(3);
  assertEquals(slow.takeCommitted(1000).map(({ index }) => index), [1]);
  assertEquals(slow.hasCommitted, false);
  slow.takeUnwritten();
  slow.confirmWritten(null);
  assertEquals(slow.takeCommitted(20).map(({ index }) => index), [2]);
  assertEquals(slow.takeCommitted(1000).map(({ index }) => index), [3]);
  assertThrows(() => slow.appliedTo(4), InvariantError, "before takeCommitted()");
});

Deno.test("RaftLog.takeCommitted() holds back a configuration entry until its commit is durable", () => {
  const [command, change] = entries(1, 1, 1);
  const changing = recovered([command, { ...change, kind: EntryKind.Configuration }], null, 1);
  changing.commitTo(2);
  assertEquals(changing.takeCommitted(1000).map(({ index }) => index), [1]);
  changing.confirmWritten(null, 2);
  assertEquals(changing.takeCommitted(1000).map(({ index }) => index), [2]);
});

Deno.test("RaftLog.confirmWritten() does not count entries that were replaced meanwhile", () => {
  const racing = log(1);
  racing.merge(entries(2, 2, 2));
  racing.takeUnwritten();
  // During the write, two later leaders replace the entries.
  racing.merge(entries(2, 3));
  racing.merge(entries(2, 4));
  racing.confirmWritten(null);
  assertEquals(racing.stable, 1);
  assertEquals(racing.takeUnwritten().map(({ term }) => term), [4]);
  racing.confirmWritten(null);
  assertEquals(racing.stable, 2);
});

Deno.test("RaftLog.stable never exceeds what a slow storage holds", async () => {
  // The oracle is a simulated disk, which must equal the log through `stable`.
  const step = fc.oneof(
    fc.record({
      do: fc.constant("merge"),
      prev: fc.nat(12),
      count: fc.integer({ min: 1, max: 3 }),
    }),
    fc.record({ do: fc.constantFrom("take", "confirm"), prev: fc.nat(0), count: fc.nat(0) }),
  );
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const subject = log();
    const disk: number[] = [];
    let writing: Entry[] | null = null;
    let term = 0;
    for (const { do: what, prev, count } of steps) {
      if (what === "merge" && prev <= subject.lastIndex) {
        term++;
        subject.merge(entries(prev + 1, ...Array.from({ length: count }, () => term)));
      } else if (what === "take" && writing === null && subject.hasUnwritten) {
        writing = subject.takeUnwritten();
      } else if (what === "confirm" && writing !== null) {
        if (writing.length > 0) disk.length = writing[0].index - 1;
        for (const entry of writing) disk.push(entry.term);
        subject.confirmWritten(null);
        writing = null;
      }
      assertEquals(disk.slice(0, subject.stable), terms(subject).slice(0, subject.stable));
    }
  }));
});
