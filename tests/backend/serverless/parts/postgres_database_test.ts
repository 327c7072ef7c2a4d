/** The adapter's retries, on sequences of responses that a real server gives only by chance. */
import { assertEquals, assertRejects } from "@std/assert";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
} from "../../../../src/backend/serverless/errors.ts";
import { postgresDatabase } from "../../../../src/backend/serverless/adapters/postgres/mod.ts";
import { replaceTimers } from "../../../support/virtual_time.ts";

const serverError = (code) => Object.assign(new Error(code), { severity: "ERROR", code });
const times = (count, response) => Array(count).fill(response);
/** A read of one entry, on a server that started at `restartedMs`. */
const tail = (entryMs: number, restartedMs: number, kind = "tip") => [
  { kind, index: 1, id: "id", time_ms: 9_000, restarted_ms: restartedMs },
  { kind: "entry", index: 1, time_ms: entryMs, bytes: new Uint8Array() },
];

/** An adapter whose statements take their rows or errors from `responses`. */
function setUp(...responses) {
  const client = {
    on() {},
    off() {},
    release() {},
    getTransactionStatus: () => "I",
    query({ callback }) {
      const response = responses.shift() ?? new Error("unexpected statement");
      callback(response instanceof Error ? response : null, { rows: response });
    },
  };
  const database = postgresDatabase({ connect: () => Promise.resolve(client) } as never);
  return { database, responses };
}

Deno.test("entries from before a restart are returned after one commit and a second read", async () => {
  const { database, responses } = setUp(tail(101, 100));
  await database.read(1);
  responses.push(tail(100, 100), [], tail(99, 100), tail(98, 100));
  assertEquals((await database.read(1)).entries[0].timeMs, 99);
  assertEquals((await database.read(1)).entries[0].timeMs, 98);
  responses.push(tail(97, 200), serverError("53100"));
  assertEquals((await database.read(1)).entries[0].timeMs, 97);
  responses.push(tail(96, 200), serverError("55P03"));
  await assertRejects(() => database.read(1), DatabaseUnavailableError, "lock");
  responses.push(...[1, 2, 3, 4, 5].flatMap((restartedMs) => [tail(0, restartedMs), []]));
  await assertRejects(() => database.read(1), DatabaseUnavailableError, "keeps restarting");
  assertEquals(responses, []);
});

Deno.test("a read of a read-only server is repeated on a new connection once a second", async () => {
  using clock = replaceTimers();
  const { database, responses } = setUp();
  const readOnly = tail(1, 0, "read-only tip");
  for (const [ms, isRepeated] of [[0, true], [999, false], [1, true]]) {
    clock.advance(ms);
    responses.push(readOnly, ...isRepeated ? [[{ is_standby: false }], readOnly] : []);
    await database.read(1);
    assertEquals(responses, []);
  }
});

Deno.test("a conflict is retried four times, and a lock timeout only in a transfer", async () => {
  const [conflict, locked] = ["40001", "55P03"].map(serverError);
  const mail = { id: "id", bytes: new Uint8Array() };
  await setUp(...times(4, conflict), []).database.post(mail);
  await assertRejects(() => setUp(...times(5, conflict), []).database.post(mail), Error, "40001");
  await setUp(locked, []).database.trim(1);
  await assertRejects(() => setUp(locked, []).database.post(mail), DatabaseUnavailableError);
});

Deno.test("a read-only error is retried once, and is an outage on a standby", async () => {
  const onPrimary = [serverError("25006"), [{ is_standby: false }]];
  const trim = (...responses) => setUp(...responses).database.trim(1);
  await trim(...onPrimary, []);
  await assertRejects(() => trim(...onPrimary, ...onPrimary, []), DatabaseRejectedError);
  await assertRejects(() => trim(onPrimary[0], [{ is_standby: true }]), DatabaseUnavailableError);
});

Deno.test("tables without row security cause one warning, and the store still opens", async () => {
  for (const isOwner of [false, true]) {
    const rows = [{ generation: "0", may_secure: isOwner }];
    const { database } = setUp(rows, ...isOwner ? [serverError("55P03")] : [], rows);
    const warnings: string[] = [];
    database.onWarning = ({ message }) => void warnings.push(message);
    assertEquals([await database.readSnapshot(), await database.readSnapshot()], [null, null]);
    assertEquals(warnings.map((text) => text.includes("tries again")), [isOwner]);
  }
});

Deno.test("a closed database rejects a call instead of reporting an outage", async () => {
  const { database } = setUp();
  await database.close();
  await assertRejects(() => database.readSnapshot(), DatabaseRejectedError, "was closed");
});
