import { assert, assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
  RequestRejectedError,
  StoreDataError,
} from "../../../../src/backend/serverless/errors.ts";
import { GuardedDatabase } from "../../../../src/backend/serverless/log/guarded_database.ts";
import { track, VirtualTime } from "../../../support/virtual_time.ts";

function setUp() {
  const clock = new VirtualTime();
  const events: string[] = [];
  const inner = {
    kind: "Test",
    read: (): Promise<unknown> => new Promise(() => {}),
    trim: () => inner.read(),
  };
  const database = new GuardedDatabase(inner as never, clock, ({ type }) => void events.push(type));
  const fail = (error: Error) => {
    inner.read = () => Promise.reject(error);
    return assertRejects(() => database.read(0));
  };
  return { clock, events, inner, database, fail };
}

Deno.test("a database call times out after 4 s, and a transfer after 30 s", async () => {
  const { clock, database } = setUp();
  const calls = [track(database.read(0)), track(database.trim(0))];
  for (const [ms, failedCount] of [[3_999, 0], [1, 1], [25_999, 1], [1, 2]]) {
    await clock.pass(ms);
    assertEquals(calls.filter(({ state }) => state === "rejected").length, failedCount);
  }
});

Deno.test("an outage fails requests after 1 s, and an idle instance forgets it after 2 s", async () => {
  const { clock, database, inner, events, fail } = setUp();
  const isFailingAfter = (ms) => (clock.advance(ms), database.outageError !== null);
  await fail(new Error("down"));
  assertEquals([999, 1, 999, 1].map(isFailingAfter), [false, true, true, false]);
  await fail(new Error("down"));
  assertEquals([999, 1].map(isFailingAfter), [false, true]);
  inner.read = () => Promise.resolve();
  await database.read(0);
  assertEquals([database.isFailing, events], [false, ["databaseUnavailable", "databaseRecovered"]]);
});

Deno.test("a rejection ends an outage, and is reported once a minute", async () => {
  const { clock, database, events, fail } = setUp();
  const corruption = new StoreDataError("corrupt");
  assertStrictEquals(await fail(corruption), corruption);
  const outage = new DatabaseUnavailableError("Test", null, "a standby");
  assertStrictEquals(await fail(outage), outage);
  for (const [ms, eventCount] of [[0, 2], [59_999, 2], [1, 3]]) {
    clock.advance(ms);
    assert(await fail(new DatabaseRejectedError("read-only")) instanceof RequestRejectedError);
    assertEquals([database.isFailing, events.length], [false, eventCount]);
  }
});

Deno.test("with 16 calls that never end, the database gets one call in 30 s", async () => {
  const { clock, database, inner } = setUp();
  const calls: PromiseWithResolvers<void>[] = [];
  inner.read = () => calls[calls.push(Promise.withResolvers()) - 1].promise;
  const callsAfter = async (ms) => {
    await clock.pass(ms);
    track(database.read(0));
    return calls.length;
  };
  for (let count = 1; count <= 16; count++) assertEquals(await callsAfter(4_000), count);
  assertEquals(
    [await callsAfter(29_999), await callsAfter(1), await callsAfter(4_000)],
    [16, 17, 17],
  );
  calls[0].resolve();
  calls[1].reject(new Error("late"));
  assertEquals(await callsAfter(0), 18);
});
