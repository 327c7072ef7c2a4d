import { assert, assertEquals } from "@std/assert";
import {
  DatabaseUnavailableError,
  StoreDataError,
} from "../../../../src/backend/serverless/errors.ts";
import { LogReader } from "../../../../src/backend/serverless/log/log_reader.ts";
import { track, VirtualTime } from "../../../support/virtual_time.ts";

const OUTAGE = new DatabaseUnavailableError("Test", null);
const tail = (index: number | null, ...entries: number[]) => ({
  tip: index === null ? null : { index },
  entries: entries.map((index) => ({ index })),
});

/** A reader at index 5, whose reads end when the test says so. */
function setUp() {
  const clock = new VirtualTime();
  const reads: PromiseWithResolvers<unknown>[] = [];
  const [tails, failures]: unknown[][] = [[], []];
  const state = {
    index: 5,
    noteTip() {},
    apply: ({ index }) => index === state.index + 1 && state.index++,
  };
  const reader = new LogReader({
    clock,
    state,
    prng: { next: () => 1 },
    database: { read: () => reads[reads.push(Promise.withResolvers()) - 1].promise },
    freshness: { now() {}, confirm() {}, fail() {} },
    onTail: ({ tip }) => tails.push(tip.index),
    fail: (error) => failures.push(error),
  } as never);
  const catchUp = async () => {
    const outcome = track(reader.catchUp());
    await clock.pass(0);
    return outcome;
  };
  return { clock, reads, tails, failures, reader, catchUp };
}

Deno.test("a caller never shares a read that has started, and at most two run", async () => {
  const { clock, reads, tails, catchUp } = setUp();
  const callers = [await catchUp(), await catchUp(), await catchUp(), await catchUp()];
  assertEquals(reads.length, 2);
  reads[1].resolve(tail(6, 6));
  // The older response is no sign of a changed history, and its mail and time are outdated.
  reads[0].resolve(tail(5));
  await clock.pass(0);
  assertEquals(callers.map(({ state }) => state), ["resolved", "resolved", "pending", "pending"]);
  assertEquals([reads.length, tails], [3, [6]]);
});

Deno.test("a read continues to the tip, and a tip that goes back stops the store", async () => {
  const { clock, reads, failures, catchUp } = setUp();
  const caller = await catchUp();
  reads[0].resolve(tail(null, 6, 7));
  await clock.pass(0);
  assertEquals(caller.state, "pending");
  reads[1].resolve(tail(6));
  await clock.pass(0);
  assert(caller.value instanceof StoreDataError);
  assertEquals(failures, [caller.value]);
});

Deno.test("failed reads back off from 20 to 500 ms, until one succeeds or the reader stops", async () => {
  const { clock, reads, failures, reader, catchUp } = setUp();
  await catchUp();
  const expectPause = async (pauseMs) => {
    const { length } = reads;
    reads.at(-1)!.reject(OUTAGE);
    await catchUp();
    await clock.pass(pauseMs - 1);
    assertEquals(reads.length, length);
    await clock.pass(1);
    assertEquals(reads.length, length + 1);
  };
  await clock.pass(0);
  for (const pauseMs of [20, 40, 80, 160, 320, 500]) await expectPause(pauseMs);
  reads.at(-1)!.resolve(tail(5));
  await catchUp();
  await expectPause(20);
  reads.at(-1)!.reject(OUTAGE);
  await catchUp();
  reader.stop();
  assertEquals([reads.length, clock.timers, failures], [10, 0, []]);
});
