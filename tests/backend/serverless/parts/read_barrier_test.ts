import { assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
  RequestRejectedError,
} from "../../../../src/backend/serverless/errors.ts";
import { ReadBarrier } from "../../../../src/backend/serverless/log/read_barrier.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const OUTAGE = new DatabaseUnavailableError("Test", null);
const REJECTION = new RequestRejectedError(new DatabaseRejectedError("read-only"));

/** A barrier whose copy may be 1,000 ms old. A read or an append takes one second. */
function setUp(
  { ageMs = 0, dueAtMs = Infinity, isExclusive = false, isFailing = false, isBestEffort = false } =
    {},
) {
  const clock = new ManualClock();
  const calls: string[] = [];
  const take = (call: string, error: Error | null = null) => {
    calls.push(call);
    clock.advance(1_000);
    return error === null ? Promise.resolve() : Promise.reject(error);
  };
  const context = {
    clock,
    database: { isExclusive, isFailing, stopped: null, outageError: null as Error | null },
    freshness: { ageMs, ageMsMax: 1_000, isBestEffort },
    reader: {
      isReading: false,
      isFailing: true,
      error: null as Error | null,
      refresh: () => calls.push("prefetch"),
      catchUp: () => take("read", context.reader.error).then(() => ({ entries: [] })),
    },
    writer: {
      isRejected: false,
      failure: null as Error | null,
      nextAttempt: () => take("append"),
      wake: () => calls.push("wake"),
    },
    leaseClock: { nowMs: () => clock.nowMs(), endMs: () => 77 },
    leases: {
      isBacklogged: false,
      locks: new Set(),
      isDue: (nowMs = clock.nowMs()) => nowMs >= dueAtMs,
      holdsUp: (_footprint, nowMs) => nowMs >= dueAtMs && calls.length < 20,
    },
  };
  return { ...context, context, calls, barrier: new ReadBarrier(context as never) };
}

Deno.test("a failed refresh is ignored only for a database failure of a best-effort copy", async () => {
  const outcomeOf = (isBestEffort, error) => {
    const { barrier, reader } = setUp({ ageMs: 1_000, isBestEffort });
    reader.error = error;
    return barrier.refresh(false)!.then(() => "served", () => "failed");
  };
  assertEquals(await outcomeOf(true, OUTAGE), "served");
  assertEquals(await outcomeOf(true, REJECTION), "served");
  assertEquals(await outcomeOf(true, new Error("corrupt")), "failed");
  assertEquals(await outcomeOf(false, OUTAGE), "failed");
});

Deno.test("a linearizable read retries an outage for 5 s, and no other failure", async () => {
  for (const [error, readCount] of [[OUTAGE, 5], [REJECTION, 1]] as const) {
    const { barrier, reader, calls } = setUp();
    reader.error = error;
    assertStrictEquals(await assertRejects(() => barrier.linearize()), error);
    assertEquals([calls.length, barrier.failedCount], [readCount, 1]);
  }
});

Deno.test("a read fails at once in a long outage, and probes unless the store has stopped", async () => {
  const { barrier, database, reader, context, calls } = setUp();
  database.outageError = OUTAGE;
  assertStrictEquals(await assertRejects(() => barrier.linearize()), OUTAGE);
  reader.isReading = true;
  barrier.failFast();
  reader.isReading = false;
  context.database.stopped = REJECTION;
  assertStrictEquals(barrier.failFast(), REJECTION);
  assertEquals(calls, ["prefetch"]);
});

Deno.test("a failed expiry fails the read, but a read-only database serves it", async () => {
  const { barrier, writer } = setUp({ dueAtMs: 0 });
  writer.failure = new Error("append failed");
  await assertRejects(() => barrier.linearize(), Error, "append failed");
  assertEquals(barrier.blockedExpiry(), null);
  writer.nextAttempt = () => {
    Object.assign(writer, { isRejected: true, failure: REJECTION });
    return Promise.resolve();
  };
  await barrier.linearize();
  assertEquals(barrier.blockedExpiry(), { endMs: 77, spared: new Set(), error: REJECTION });
});

Deno.test("a read waits for a backlog only if its leases are overdue", async () => {
  const waits = async (options, isBacklogged = true) => {
    const { barrier, leases } = setUp(options);
    Object.assign(leases, { isBacklogged, holdsUp: () => false });
    return await barrier.expireBacklog() !== null;
  };
  assertEquals([await waits({ dueAtMs: -100 }), await waits({ dueAtMs: -99 })], [true, false]);
  assertEquals(await waits({ dueAtMs: -100 }, false), false);
  assertEquals(await waits({ dueAtMs: -100, isFailing: true }), true);
  assertEquals(await waits({ dueAtMs: -100, isFailing: true, isBestEffort: true }), false);
});
