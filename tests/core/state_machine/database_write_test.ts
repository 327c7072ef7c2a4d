import { assert, assertEquals, assertMatch } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { concatBytes, EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { DATABASES_LEVEL } from "../../../src/base/level.ts";
import {
  decodeStored,
  entriesPrefix,
  recordKey,
} from "../../../src/core/state_machine/databases/layout.ts";
import { toVersionstamp } from "../../../src/core/state_machine/databases/versionstamp.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import {
  DatabaseRecord,
  DatabaseWriteRequest,
  type DatabaseWriteResponse,
} from "../../../src/proto/database.ts";
import {
  AtomicWrite,
  Mutation,
  MutationType,
  ValueEncoding,
} from "../../../src/proto/kv_connect.ts";
import { AlarmAction, AlarmType } from "../../../src/proto/maintenance.ts";
import * as make from "./batches.ts";
import { plainResult } from "./plain_result.ts";
import { databaseCommand } from "./random_commands.ts";
import { sized } from "../../support/size.ts";

const { applyAll, applyOne, batch, bytes, restarted, smallMachine } = make;

const LEVEL = { kind: CommandKind.Level, body: encodeNumberBody(DATABASES_LEVEL), identity: null };

Deno.test("Machine.apply() applies database writes identically after restarts, even over malformed keys", async () => {
  const step = fc.record({
    commands: fc.array(databaseCommand, { maxLength: 4 }),
    restart: fc.boolean(),
    afterMs: fc.constantFrom(0, 1, 30_000),
  });
  let done = 0;
  const property = fc.property(fc.array(step, { minLength: 5, maxLength: 30 }), (steps) => {
    const whole = smallMachine();
    let pieces = smallMachine();
    for (const machine of [whole, pieces]) {
      machine.apply(batch([LEVEL], { origin: 1n, number: 1 }));
    }
    let nowMs = 0;
    steps.forEach(({ commands, restart, afterMs }, at) => {
      if (restart) pieces = restarted(pieces);
      nowMs += afterMs;
      const data = batch(commands, { origin: 1n, number: at + 2, clockMs: nowMs });
      const { results } = whole.apply(data);
      assertEquals(plainResult(pieces.apply(data)).results, plainResult({ results }).results);
      const writes = results.filter((_, i) => commands[i].kind === CommandKind.DatabaseWrite);
      done +=
        writes.filter(({ response }) =>
          response !== null && (response as { refusal: string }).refusal === ""
        ).length;
    });
    assertEquals(pieces.hash(), whole.hash());
  });
  await fc.assert(property, { numRuns: sized(30, 300) });
  assert(done > sized(50, 500), `${done} writes`);
});

const DATABASE_ID = new Uint8Array(16).fill(7);

/**
 * The command that creates the database or replaces its tokens. `tokens` maps IDs to `readOnly`.
 */
function databaseWith(tokens: Readonly<Record<string, boolean>>) {
  const value = encodeToBytes(DatabaseRecord, {
    id: DATABASE_ID,
    quotaBytes: 0,
    tokens: Object.entries(tokens).map(([id, readOnly]) => {
      return { id, readOnly, secretHash: EMPTY_BYTES, expiresAtMs: 0 };
    }),
  });
  return make.put({ key: recordKey("db"), value });
}

function databaseWrite(...mutations: Partial<Mutation>[]) {
  const write = create(AtomicWrite, { mutations: mutations.map((each) => create(Mutation, each)) });
  const body = encodeToBytes(DatabaseWriteRequest, { database: "db", tokenId: "t", write });
  return { kind: CommandKind.DatabaseWrite, body, identity: null };
}

const SET = {
  key: bytes("k"),
  value: { encoding: ValueEncoding.BYTES, data: bytes("v") },
  mutationType: MutationType.SET,
};
const DELETE = { key: bytes("k"), mutationType: MutationType.DELETE };

Deno.test("Machine.apply() rejects a database write whose token was revoked after it was proposed", () => {
  const machine = smallMachine();
  applyAll(machine, LEVEL, databaseWith({ t: false }));
  const refusal = () =>
    (applyOne(machine, databaseWrite(SET)).response as DatabaseWriteResponse).refusal;
  assertEquals(refusal(), "");
  const meanwhile = [
    databaseWith({ other: false }),
    databaseWith({ t: true }),
    make.deleteRange({ key: recordKey("db") }),
  ];
  for (const change of meanwhile) {
    const { revision } = applyOne(machine, change);
    assertMatch(refusal(), /no longer exists/);
    assertEquals(machine.store.revision, revision);
  }
});

Deno.test("Machine.apply() allows only database deletes under NOSPACE, and no writes under CORRUPT", () => {
  const writes = [databaseWrite(SET), databaseWrite(DELETE, SET), databaseWrite(DELETE)];
  const reasons = (alarm: AlarmType) => {
    const machine = smallMachine();
    applyAll(machine, LEVEL, databaseWith({ t: false }), databaseWrite(SET));
    applyOne(machine, make.alarm({ action: AlarmAction.ACTIVATE, memberId: 1n, alarm }));
    return writes.map((write) => applyOne(machine, write).reason);
  };
  assertEquals(reasons(AlarmType.NOSPACE), ["no space", "no space", null]);
  assertEquals(reasons(AlarmType.CORRUPT), ["corrupt", "corrupt", "corrupt"]);
});

Deno.test("Machine.apply() attaches expiring entries to leases of 1,000 keys that never end early", () => {
  const machine = smallMachine();
  applyAll(machine, LEVEL, databaseWith({ t: false }));
  const sets = Array.from({ length: 2_500 }, (_, i) => {
    return { ...SET, key: bytes(String(i).padStart(5, "0")), expireAtMs: 7_500 };
  });
  machine.apply(batch([databaseWrite(...sets)], { clockMs: 1_000 }));
  const leases = [...machine.leases.list()];
  assertEquals(leases.map(({ keyCount }) => keyCount), [1_000, 1_000, 500]);
  for (const { endsMs } of leases) assert(endsMs >= 8_500 && endsMs < 10_500, `${endsMs}`);
});

Deno.test("Machine.apply() treats an expired entry as missing in a sum, whose result never expires", () => {
  const machine = smallMachine();
  applyAll(machine, LEVEL, databaseWith({ t: false }));
  const [data, more] = [5, 1].map((n) => Uint8Array.of(n, 0, 0, 0, 0, 0, 0, 0));
  const five = { ...SET, value: { encoding: ValueEncoding.LE64, data }, expireAtMs: 1_000 };
  const one = { encoding: ValueEncoding.LE64, data: more };
  const addOne = { key: SET.key, value: one, mutationType: MutationType.SUM };
  const sumAfter = (waitMs: number) => {
    const clockMs = machine.leases.clockMs;
    machine.apply(batch([databaseWrite(five)], { clockMs }));
    machine.apply(batch([databaseWrite(addOne)], { clockMs: clockMs + waitMs }));
    const kv = machine.store.get(concatBytes([entriesPrefix(DATABASE_ID), SET.key]));
    const stored = decodeStored(kv?.value ?? EMPTY_BYTES);
    return [stored.data[0], stored.endsMs];
  };
  assertEquals(sumAfter(999), [6, Infinity]);
  assertEquals(sumAfter(1_000), [1, Infinity]);
});

Deno.test("Machine.apply() appends the write's versionstamp to a versionstamped key", () => {
  const machine = smallMachine();
  applyAll(machine, LEVEL, databaseWith({ t: false }));
  const stamped = { ...SET, mutationType: MutationType.SET_SUFFIX_VERSIONSTAMPED_KEY };
  const { revision } = applyOne(machine, databaseWrite(stamped));
  const stamp = toVersionstamp(revision).toHex();
  const key = concatBytes([entriesPrefix(DATABASE_ID), SET.key, bytes(`\x02${stamp}\0`)]);
  assertEquals(machine.store.get(key)?.modRevision, revision);
});
