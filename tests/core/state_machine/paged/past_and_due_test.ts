/** The searches that spare a paged store a scan: for keys that are due, and for an older count. */
import { dueLeasesOf } from "../../../../src/backend/serverless/paged/expiry_slices.ts";
import { assertEquals } from "@std/assert";
import { unlimited } from "../../../../src/base/step_budget.ts";
import { Pager } from "../../../../src/core/mvcc/paged/pager.ts";
import { PAGED_BOUNDS } from "../../../../src/core/mvcc/paged/paged_containers.ts";
import { PastCount } from "../../../../src/core/mvcc/past_count.ts";
import { ReplacedRecords } from "../../../../src/core/mvcc/replaced_records.ts";
import { dueKeysIn, footprintOfCommands } from "../../../../src/core/state_machine/footprint.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import {
  emptyState,
  PagedMachine,
} from "../../../../src/core/state_machine/paged/paged_machine.ts";
import { MemoryPages } from "../../mvcc/paged/memory_pages.ts";
import * as make from "../batches.ts";
import { applyOne, batch, bytes, putText } from "../batches.ts";
import { ALL_KEYS } from "./paged_harness.ts";

const rangeOf = (key: string, end = "") => ({ key: bytes(key), rangeEnd: bytes(end) });
const remove = (key: string) => make.deleteRange({ key: bytes(key) });

function pagedWith(commands) {
  const state = emptyState(new Pager({ medium: new MemoryPages() }));
  const machine = new PagedMachine(state);
  machine.apply(batch(commands));
  return { machine, log: state.parts.log };
}

Deno.test("dueLeasesOf() finds the leases that each part of a request can see, from their deadline", () => {
  // Lease 1 has the key a, and so on. Lease 5 ends later.
  const setUp = [..."abcde"].flatMap((key, at) => [
    make.leaseGrant({ id: BigInt(at + 1), ttl: key === "e" ? 61 : 60 }),
    putText(key, "", { lease: BigInt(at + 1) }),
  ]);
  const memory = new Machine();
  memory.apply(batch(setUp));
  const nested = { compare: [], success: [], failure: [{ requestDeleteRange: rangeOf("d") }] };
  const cases = [
    [putText("a", "", { lease: 3n }), [1n, 3n]],
    [putText("e", "", { lease: 5n }), []],
    [make.deleteRange(rangeOf("b", "d")), [2n, 3n]],
    [make.deleteRange(rangeOf("c", "\0")), [3n, 4n]],
    [make.txn({ compare: [rangeOf("a", "c")] }), [1n, 2n]],
    [make.txn({ failure: [{ requestRange: { ...ALL_KEYS, ...rangeOf("b") } }] }), [2n]],
    [make.txn({ success: [{ requestTxn: nested }] }), [4n]],
  ];
  for (const machine of [memory, pagedWith(setUp).machine]) {
    const { endsMs } = machine.leases.get(1n);
    for (const [command, expected] of cases) {
      const dueBy = (ms) =>
        [...new Set(dueLeasesOf(machine, footprintOfCommands([command]), ms))].sort();
      assertEquals([dueBy(endsMs - 1), dueBy(endsMs)], [[], expected]);
    }
  }
});

Deno.test("dueKeysIn() gives up only if both the ranges and the due keys exceed its limit", () => {
  const { machine } = pagedWith([
    make.leaseGrant({ id: 1n, ttl: 60 }),
    putText("lasting", ""),
    ...Array.from(
      { length: PAGED_BOUNDS.searchedKeysMax },
      (_, i) => putText(`k${i}`, "", { lease: 1n }),
    ),
  ]);
  const countIn = (...ranges) => dueKeysIn(machine, ranges, 1e15)?.length;
  assertEquals(countIn(ALL_KEYS), PAGED_BOUNDS.searchedKeysMax);
  applyOne(machine, putText("z", "", { lease: 1n }));
  assertEquals(countIn(rangeOf("k", "l")), PAGED_BOUNDS.searchedKeysMax);
  assertEquals(
    [countIn(ALL_KEYS), countIn(rangeOf("k", "l"), rangeOf("z"))],
    [undefined, undefined],
  );
});

Deno.test("PastCount undoes only the creations and deletions in its interval, up to its moment", () => {
  const { machine } = pagedWith([..."bcdx"].map((key) => putText(key, "")));
  const { store } = machine;
  const { revision } = store;
  machine.apply(batch([remove("b"), remove("x"), ...[..."acef"].map((key) => putText(key, ""))]));
  const interval = { start: bytes("b"), end: bytes("x") };
  const now = { revision: store.revision, subBefore: Infinity };
  const [stepped, overtaken] = [1, 2].map(() => new PastCount(store, interval, revision, now));
  applyOne(machine, putText("g", ""));
  let stepCount = 0;
  while (!stepped.step({ units: 1 })) stepCount++;
  assertEquals([stepped.count, stepCount, stepped.step(unlimited())], [3, 6, true]);
  const compactedAt = (revision) => {
    applyOne(machine, make.compaction({ revision }));
    return [stepped.isCompacted, overtaken.isCompacted];
  };
  assertEquals([revision, revision + 1].map(compactedAt), [[false, false], [false, true]]);
  // A scan of no keys is cheaper.
  const intervals = [interval, { start: bytes("y"), end: null }];
  assertEquals(intervals.map((it) => store.parts.isHistoryCheaper(revision + 1, it)), [
    true,
    false,
  ]);
});

Deno.test("ReplacedRecords finds what its span has replaced, through the compact revision", () => {
  // Revisions 2 to 6 are replaced by revisions 7 to 11.
  const { log } = pagedWith([..."abcdebcdae"].map((key) => putText(key, "")));
  const replacedBy = (from, through, compactRevision) => {
    const records = new ReplacedRecords(log, from, through, compactRevision);
    assertEquals([records.step(1), records.isComplete], [false, false]);
    assertEquals([records.step(Infinity), records.isComplete], [true, true]);
    return [2, 3, 4, 5, 6].filter((main) =>
      log.find(main, 0) && records.has(log.segment, log.offset)
    );
  };
  assertEquals(replacedBy(8, 10, 6), [2, 4, 5]);
  assertEquals(replacedBy(7, 11, 4), [2, 3, 4]);
});
