import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { decodeEntry } from "../../../../src/backend/serverless/entry.ts";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
  RequestRejectedError,
} from "../../../../src/backend/serverless/errors.ts";
import { LogWriter } from "../../../../src/backend/serverless/log/log_writer.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { CommandKind } from "../../../../src/proto/command.ts";
import { track, VirtualTime } from "../../../support/virtual_time.ts";

const OUTAGE = new DatabaseUnavailableError("Test", null);
const REJECTION = new RequestRejectedError(new DatabaseRejectedError("read-only"));

/**
 * A writer whose appends take their outcomes from `outcomes`, and then succeed. Null is a conflict.
 */
function setUp(...outcomes: (Error | null)[]) {
  const clock = new VirtualTime();
  const calls: string[] = [];
  let lastId = 0n;
  const state = {
    machine: new Machine(),
    index: 0,
    entryId: "",
    tip: { index: 0 } as unknown,
    noteTip: (tip) => state.tip = tip,
    forgetTip: () => state.tip = null,
    hasApplied: () => true,
    contains: () => false,
    apply: ({ bytes }) => apply(decodeEntry(bytes)),
  };
  const apply = (entry) => {
    state.index++;
    writer.onApplied({ entry, results: entry.batches.map(() => ["done"]) } as never);
    state.noteTip({ index: state.index });
  };
  const database = {
    kind: "Test",
    entryBytesMax: 100_000,
    post: () => Promise.resolve(),
    append({ after, entryId }) {
      calls.push("append");
      const outcome = outcomes.length > 0
        ? outcomes.shift()
        : { tip: { index: after.index + 1, entryId } };
      return outcome instanceof Error ? Promise.reject(outcome) : Promise.resolve(outcome);
    },
  };
  const reader = {
    isReading: false,
    startedMs: 0,
    mail: [],
    refresh() {},
    async catchUp() {
      await null;
      state.noteTip({ index: state.index });
    },
  };
  const leases = {
    needsCalibration: false,
    isDue: () => false,
    nowMs: () => 0,
    stamp: () => ({ timeMs: 0, offsetMs: 0 }),
    expiries: () => ({ commands: [], mayWrite: true }),
  };
  const freshness = { ageMs: 0, now() {}, confirm() {} };
  const writer = new LogWriter({
    snapshots: { freeSpace() {} },
    ...{ clock, state, database, reader, leases, leaseClock: leases, freshness },
    prng: { id: () => ++lastId, next: () => 1 },
    stateTimeline: { beforeEntries() {} },
    space: { compaction: () => [] },
    wait: (ms) => new Promise<void>((resolve) => clock.after(ms, resolve)),
    onAttempted() {},
    fail: (error) => calls.push(`fail: ${error}`),
  } as never);
  const run = async (ms = 0) => {
    await clock.pass(ms);
    for (let turn = 0; turn < 4; turn++) await clock.pass(0);
  };
  const write = async () => {
    const outcome = track(
      writer.queue.add({ kind: CommandKind.Put, body: Uint8Array.of(1), identity: null }, Infinity),
    );
    writer.wake();
    await run();
    return outcome;
  };
  return { calls, writer, run, write };
}

Deno.test("a writer backs off in an outage, and is stuck after three retries", async () => {
  const { calls, writer, run, write } = setUp(OUTAGE, OUTAGE, OUTAGE);
  const outcome = await write();
  for (const [pauseMs, isStuck] of [[20, false], [40, false], [80, true]] as const) {
    calls.length = 0;
    await run(pauseMs - 1);
    assertEquals([calls, writer.isStuck], [[], isStuck]);
    await run(1);
    assertEquals(calls, ["append"]);
  }
  assertEquals([outcome.value, writer.isStuck], ["done", false]);
});

Deno.test("a rejected write is reported as unknown if an earlier attempt may have committed", async () => {
  assertStrictEquals((await setUp(REJECTION).write()).value, REJECTION);
  for (const first of [OUTAGE, null]) {
    const { run, write } = setUp(first, REJECTION);
    const outcome = await write();
    await run(20);
    assert(outcome.value instanceof DatabaseUnavailableError);
  }
});
