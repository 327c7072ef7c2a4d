import { assertEquals } from "@std/assert";
import { ConnectionPool } from "../../../../src/backend/serverless/adapters/postgres/connection_pool.ts";
import { replaceTimers, settle, track } from "../../../support/virtual_time.ts";

const serverError = (code) => Object.assign(new Error(code), { severity: "ERROR", code });

/** A pool whose dials and statements end when the test says so. */
function setUp({ size = 2, idleTimeoutMs = 1_000, shouldReconnect = false } = {}) {
  const events: string[] = [];
  const dials = [];
  const statements = [];
  const pool = new ConnectionPool({
    size,
    onReset: () => void events.push("reset"),
    shouldReconnect: () => shouldReconnect,
    dial: (signal, onError) =>
      new Promise((resolve, reject) => {
        const id = dials.length;
        const query = ({ callback, pipeline: { setup } }) =>
          statements.push({ id, setup, callback });
        const close = (isBroken) =>
          Promise.resolve(void events.push(`${isBroken ? "drop" : "close"} ${id}`));
        const accept = () =>
          resolve({ client: { query }, setup: "SETUP", idleTimeoutMs, close } as never);
        signal.addEventListener("abort", () => reject(signal.reason));
        dials.push({ signal, onError, reject, accept });
      }),
  });
  const query = (options = {}) =>
    track(pool.query("SELECT", [], { timeoutMs: 60_000, ...options }));
  const accept = async () => {
    for (const dial of dials) dial.accept();
    await settle();
  };
  const finish = async (at: number, error: Error | null = null) => {
    statements[at].callback(error, { rows: [] });
    await settle();
  };
  return { pool, events, dials, statements, query, accept, finish };
}

Deno.test("the pool keeps to its size, sets up once, and reuses the latest connection", async () => {
  using clock = replaceTimers();
  const { events, dials, statements, query, accept, finish } = setUp();
  for (let count = 0; count < 3; count++) query();
  await accept();
  for (const at of [0, 2, 1]) await finish(at);
  await clock.pass(999);
  query();
  await clock.pass(1);
  assertEquals(statements.map(({ id, setup }) => [id, setup]), [
    [0, "SETUP"],
    [1, "SETUP"],
    [0, undefined],
    [1, undefined],
  ]);
  assertEquals([dials.length, events], [2, ["close 0"]]);
});

Deno.test("the pool replaces all connections after a fatal error, and none after another", async () => {
  using _clock = replaceTimers();
  const eventsAfter = async (error, options = {}, queryOptions = {}) => {
    const { events, query, accept, finish } = setUp({ size: 3, ...options });
    for (const each of [{}, queryOptions, {}]) query(each);
    await accept();
    await finish(0);
    await finish(1, error);
    await finish(2, error);
    return events;
  };
  const replaced = ["close 0", "reset", "drop 1", "drop 2"];
  for (const code of ["08006", "25P02", "57P01", "58030", "XX000"]) {
    assertEquals(await eventsAfter(serverError(code)), replaced, code);
  }
  for (const code of ["25006", "40001", "55P03", "57014"]) {
    assertEquals(await eventsAfter(serverError(code)), [], code);
  }
  assertEquals(await eventsAfter(new Error("socket closed")), replaced);
  assertEquals(await eventsAfter(serverError("25006"), { shouldReconnect: true }), replaced);
  assertEquals(await eventsAfter(null, {}, { isDemoted: () => true }), [
    "close 0",
    "reset",
    "drop 1",
    "close 2",
  ]);
});

Deno.test("the pool drops a connection that is silent, or breaks while idle", async () => {
  using clock = replaceTimers();
  const { events, dials, query, accept, finish } = setUp();
  query();
  await accept();
  await finish(0);
  dials[0].onError();
  const silent = query({ timeoutMs: 50 });
  await accept();
  await clock.pass(50);
  assertEquals([silent.state, events], ["rejected", ["drop 0", "reset", "drop 1"]]);
});

Deno.test("a refused dial fails the waiters, unless they can share a connection", async () => {
  using _clock = replaceTimers();
  const { dials, statements, query, accept, finish } = setUp();
  const refused = [query(), query(), query()];
  dials[0].reject("refused");
  await settle();
  assertEquals(refused.map(({ value }) => value), ["refused", "refused", "refused"]);
  query();
  await accept();
  const waiting = query();
  dials[2].reject("too many clients");
  await settle();
  await finish(0);
  await finish(1);
  assertEquals([waiting.state, statements[1].id], ["resolved", 1]);
});

Deno.test("of several slow dials, the oldest goes on and the newest makes way", async () => {
  using clock = replaceTimers();
  const { dials, query } = setUp();
  const first = query();
  await clock.pass(3_999);
  assertEquals(first.state, "pending");
  await clock.pass(1);
  assertEquals(first.state, "rejected");
  query();
  await clock.pass(4_000);
  query();
  await settle();
  assertEquals(dials.map(({ signal }) => signal.aborted), [false, true, false]);
});

Deno.test("a closed pool rejects all statements, and leaves no connection or timer", async () => {
  using clock = replaceTimers();
  const { pool, events, dials, query, accept } = setUp({ size: 3 });
  const running = query();
  await accept();
  const queries = [running, query(), query()];
  dials[1].accept();
  await pool.close();
  queries.push(query());
  await settle();
  assertEquals(
    queries.map(({ value }) => `${value}`),
    Array(4).fill("Error: the database is closed"),
  );
  assertEquals(
    [events.toSorted(), dials[2].signal.aborted, clock.timers],
    [["close 1", "drop 0"], true, 0],
  );
});
