/**
 * For any log, a journal agrees with a model that keeps every past state, on a machine in memory
 * and on a paged one, despite compactions, restarts and evictions.
 */
import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import { JOURNAL_LEVEL } from "../../../src/base/level.ts";
import { changesIn, pastOf } from "../../../src/core/state_machine/journal/queries.ts";
import type { Machine } from "../../../src/core/state_machine/machine.ts";
import { raiseLevelCommand } from "../../../src/core/state_machine/own_commands.ts";
import { PagedMachine } from "../../../src/core/state_machine/paged/paged_machine.ts";
import { ChangeCause } from "../../../src/proto/journal.ts";
import { callerStamp } from "../../../src/proto/stamp.ts";
import { sized } from "../../support/size.ts";
import { MemoryPages } from "../mvcc/paged/memory_pages.ts";
import * as make from "./batches.ts";
import { publish } from "./paged/paged_harness.ts";
import { encoded, storeCommand } from "./random_commands.ts";
import { snapshotOf } from "./round_trip.ts";

const KEYS = ["a", "a/1", "a/2", "b", "c", "d"];
const RANGE = { key: make.bytes("a"), rangeEnd: make.bytes("b") };
const BUDGET_BYTES = 4_096;

const sizedPut = fc.tuple(fc.constantFrom(...KEYS), fc.constantFrom(0, 9, 700, 1_500, 4_200))
  .map(([key, length]) => make.putText(key, "x".repeat(length)));
const deleteThenPut = fc.constantFrom("a", "a/1").map((key) =>
  make.txn({
    success: [
      { requestDeleteRange: { key: make.bytes("a"), rangeEnd: Uint8Array.of(0), prevKv: false } },
      { requestPut: { ...PLAIN_PUT, key: make.bytes(key) } },
    ],
  })
);
const PLAIN_PUT = {
  value: make.bytes("new"),
  lease: 0n,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
};
const step = fc.record({
  command: fc.oneof(
    { weight: 5, arbitrary: storeCommand.map((it) => encoded(it)) },
    { weight: 4, arbitrary: sizedPut },
    deleteThenPut,
  ),
  restart: fc.nat(7),
});

function versionOf(kv) {
  if (kv === undefined || kv === null) return null;
  const { createRevision, modRevision, version, lease } = kv;
  return { value: latin1(kv.value), createRevision, modRevision, version, lease };
}

/** What a journal tracks of a version. */
const effectOf = (it) => it && { value: it.value, isLeased: it.lease !== 0n };

function stateOf({ store }: Machine) {
  const journaled = KEYS.filter((key) => key.startsWith("a"));
  return Object.fromEntries(journaled.map((key) => [key, versionOf(store.get(make.bytes(key)))]));
}

/** Every state of the journaled keys, and the changes between them. */
class Model {
  readonly states = new Map();
  readonly changes = [];

  note(machine: Machine, head): void {
    const { revision } = machine.store;
    if (this.states.has(revision)) return;
    const [earlier, state] = [this.states.get(revision - 1), stateOf(machine)];
    this.states.set(revision, state);
    for (const [key, before] of Object.entries(earlier ?? {})) {
      const after = state[key];
      if (JSON.stringify(effectOf(before)) === JSON.stringify(effectOf(after))) continue;
      const cause = after === null ? head.deletion : ChangeCause.PUT;
      this.changes.push({ revision, key, atMs: head.atMs, by: head.by, cause, before, after });
    }
  }
}

const inOrder = (a, b) => a.revision - b.revision || (a.key < b.key ? -1 : 1);

function assertAgrees(machine: Machine, model: Model, seen: Set<string>): void {
  const { store } = machine;
  const journal = machine.journals.covering(RANGE)!;
  const { since } = journal.reach;
  assert(journal.usedBytes <= BUDGET_BYTES);
  const request = { ...RANGE, revision: 0, limit: 0, serializable: false };
  const { changes } = changesIn(journal, store, request);
  const listed = changes.filter(({ revision }) => revision > since).map((it) => {
    const { revision, atMs, by, cause } = it;
    const versions = { before: versionOf(it.before), after: versionOf(it.after) };
    return { revision, key: latin1(it.key), atMs, by, cause, ...versions };
  });
  const expected = model.changes.filter(({ revision }) => revision > since);
  assertEquals(listed.sort(inOrder), expected.sort(inOrder));
  for (const { cause } of changes) seen.add(`cause ${cause}`);
  if (journal.start.since > 1) seen.add("eviction");
  for (const [revision, state] of model.states) {
    const past = pastOf(journal, store.revision, { ...RANGE, revision, atMs: 0 });
    assertEquals(past.isComplete, revision >= since);
    if (!past.isComplete) continue;
    const rebuilt = stateOf(machine);
    for (const { key, before } of past.changes) rebuilt[latin1(key)] = versionOf(before);
    assertEquals(Object.values(rebuilt).map(effectOf), Object.values(state).map(effectOf));
    if (revision < store.compactRevision) seen.add("a state before the compaction");
  }
}

Deno.test("a journal agrees with the model, in memory and in pages, and both store equal bytes", async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), (steps) => {
      const paging = { medium: new MemoryPages(), pageBytes: 256, cacheBytes: 1 };
      let [memory, paged] = [make.smallMachine(), PagedMachine.create(paging)];
      const keep = (key) => make.keepJournal({ key: make.bytes(key), budgetBytes: BUDGET_BYTES });
      const start = make.batch([raiseLevelCommand(JOURNAL_LEVEL), keep("a"), keep("c")]);
      for (const machine of [memory, paged]) machine.apply(start);
      const model = new Model();
      model.note(memory, null);
      for (const [at, { command, restart }] of steps.entries()) {
        if (restart === 0) memory = make.restarted(memory);
        if (restart === 1) paged = PagedMachine.open(publish(paged), paging);
        const stamp = callerStamp(1_000 + at, `author ${at % 3}`);
        const entry = make.batch([{ ...command, stamp }], { clockMs: at * 20_000 });
        for (const machine of [memory, paged]) machine.apply(entry);
        const isExpiry = command.kind === make.leaseExpire({}).kind;
        const deletion = isExpiry ? ChangeCause.EXPIRY : ChangeCause.DELETE;
        model.note(memory, { atMs: stamp.atMs, by: `/${stamp.subject}`, deletion });
        assertEquals(snapshotOf(paged.journals), snapshotOf(memory.journals));
        if (restart < 2) assertAgrees(restart === 0 ? memory : paged, model, seen);
      }
      assertAgrees(memory, model, seen);
    }),
    { numRuns: sized(30, 200) },
  );
  const { PUT, DELETE, TOO_LARGE } = ChangeCause;
  const causes = [PUT, DELETE, TOO_LARGE].map((cause) => `cause ${cause}`);
  for (const event of [...causes, "eviction", "a state before the compaction"]) {
    assert(seen.has(event), `The runs never had: ${event}`);
  }
});
