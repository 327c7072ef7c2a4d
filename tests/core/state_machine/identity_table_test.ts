import { assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { IdentityTable } from "../../../src/core/state_machine/identity_table.ts";
import type { StoredResult } from "../../../src/core/state_machine/stored_result.ts";
import { IDENTITY_WINDOW } from "../../../src/core/state_machine/client_results.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { restoredFrom, snapshotOf } from "./round_trip.ts";

function result(revision: number, byteLength = 0): StoredResult {
  return {
    login: revision % 3,
    kind: CommandKind.Put,
    reason: revision % 2 === 0 ? null : "lease not found",
    revision,
    response: revision % 3 === 0 ? null : new Uint8Array(byteLength).fill(revision),
  };
}

Deno.test("IdentityTable.find() returns stored responses and rejections", () => {
  const table = new IdentityTable();
  for (let sequence = 1; sequence <= 6; sequence++) {
    table.record({ client: 5n, sequence }, result(sequence, 3));
  }
  const copy = restoredFrom(table, new IdentityTable());
  for (let sequence = 1; sequence <= 6; sequence++) {
    assertEquals(table.find({ client: 5n, sequence }), result(sequence, 3));
    assertEquals(copy.find({ client: 5n, sequence }), result(sequence, 3));
  }
  assertEquals(table.find({ client: 5n, sequence: 7 }), null);
  assertEquals(table.find({ client: 6n, sequence: 1 }), null);
});

Deno.test("IdentityTable.restore() reads the last reason in the stored list", () => {
  const table = new IdentityTable();
  const refused = { ...result(2), reason: "permission denied" } as const;
  table.record({ client: 5n, sequence: 1 }, refused);
  const copy = restoredFrom(table, new IdentityTable());
  assertEquals(copy.find({ client: 5n, sequence: 1 }), refused);
});

Deno.test("IdentityTable.find() reports a sequence below the client's window as expired", () => {
  const table = new IdentityTable();
  table.record({ client: 5n, sequence: 10 }, result(2));
  assertEquals(table.find({ client: 5n, sequence: 9 }), null);
  table.record({ client: 5n, sequence: 9 + IDENTITY_WINDOW }, result(3));
  assertEquals(
    table.find({ client: 5n, sequence: 10 }),
    result(2),
    "otherwise a retry would be applied again",
  );
  table.record({ client: 5n, sequence: 10 + IDENTITY_WINDOW }, result(4));
  assertEquals(table.find({ client: 5n, sequence: 10 }), "expired");
  assertEquals(table.find({ client: 5n, sequence: 11 }), null);
  assertEquals(table.resultCount, 2);
});

Deno.test("IdentityTable.record() evicts the least recent client when full", () => {
  const table = new IdentityTable({ clients: 2, results: 100, responseBytes: 100 });
  table.record({ client: 1n, sequence: 1 }, result(2));
  table.record({ client: 2n, sequence: 1 }, result(4));
  table.record({ client: 1n, sequence: 2 }, result(6));
  table.record({ client: 3n, sequence: 1 }, result(8));
  assertEquals(table.find({ client: 2n, sequence: 1 }), null);
  assertEquals(table.find({ client: 1n, sequence: 1 }), result(2));
  assertEquals(table.clientCount, 2);
});

Deno.test("IdentityTable does not subtract an evicted response's size twice", () => {
  const table = new IdentityTable({ clients: 2, results: 100, responseBytes: 100 });
  const record = (client: bigint, sequence: number, byteLength: number) =>
    table.record({ client, sequence }, { ...result(2, byteLength), reason: null });
  const isKept = (client: bigint) => {
    const found = table.find({ client, sequence: 1 });
    return found !== null && found !== "expired" && found.response !== null;
  };
  record(1n, 1, 60);
  record(2n, 1, 60);
  assertEquals([isKept(1n), isKept(2n)], [false, true]);
  // Client 3 evicts client 1, whose response was already dropped.
  record(3n, 1, 10);
  record(3n, 2, 40);
  assertEquals([isKept(2n), isKept(3n)], [false, true]);
  // A response that left the window must not be subtracted again when its client is evicted.
  record(3n, 2 + IDENTITY_WINDOW, 0);
  record(4n, 1, 60);
  record(5n, 1, 1);
  record(5n, 2, 60);
  assertEquals([isKept(4n), isKept(5n)], [false, true]);
});

Deno.test("IdentityTable.restore() resets the most recent client, so that members evict identically", () => {
  const bounds = { clients: 2, results: 100, responseBytes: 100 };
  const [leader, behind] = [new IdentityTable(bounds), new IdentityTable(bounds)];
  behind.record({ client: 1n, sequence: 1 }, result(2));
  for (const client of [1n, 2n]) leader.record({ client, sequence: 1 }, result(2));
  restoredFrom(leader, behind);
  for (const table of [leader, behind]) {
    for (const client of [1n, 3n]) table.record({ client, sequence: 2 }, result(4));
  }
  assertEquals(snapshotOf(behind), snapshotOf(leader));
});

Deno.test("IdentityTable.record() drops the oldest responses at the byte limit but keeps their requests", () => {
  const table = new IdentityTable({ clients: 9, results: 100, responseBytes: 100 });
  const withResponse = (revision: number) => ({ ...result(revision, 30), reason: null });
  // An empty response has no size, so it is never dropped.
  const empty = { ...result(2, 0), reason: null };
  table.record({ client: 1n, sequence: 3 }, empty);
  for (let client = 1n; client <= 4n; client++) {
    table.record({ client, sequence: 1 }, withResponse(2));
  }
  table.record({ client: 1n, sequence: 2 }, withResponse(4));
  for (const client of [1n, 2n]) {
    assertEquals(table.find({ client, sequence: 1 }), { ...withResponse(2), response: null });
  }
  for (const client of [3n, 4n]) assertEquals(table.find({ client, sequence: 1 }), withResponse(2));
  assertEquals(table.find({ client: 1n, sequence: 2 }), withResponse(4));
  assertEquals([table.clientCount, table.resultCount], [4, 6]);
  assertEquals(table.find({ client: 1n, sequence: 3 }), empty);
});

Deno.test("IdentityTable stays within its bounds and restores identically under random operations", async () => {
  const bounds = { clients: 4, results: 12, responseBytes: 40 };
  const step = fc.record({
    client: fc.bigInt(0n, 5n),
    sequence: fc.oneof(fc.integer({ min: 1, max: 8 }), fc.integer({ min: 1, max: 3_000 })),
    byteLength: fc.nat(12),
    restart: fc.boolean(),
  });
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const whole = new IdentityTable(bounds);
    const pieces = new IdentityTable(bounds);
    let revision = 1;
    for (const { client, sequence, byteLength, restart } of steps) {
      // Restore into a used table, as installing a snapshot does.
      if (restart) restoredFrom(pieces, pieces);
      const found = whole.find({ client, sequence });
      assertEquals(pieces.find({ client, sequence }), found);
      if (found !== null) continue;
      revision++;
      for (const table of [whole, pieces]) {
        table.record({ client, sequence }, result(revision, byteLength));
        assertEquals(table.find({ client, sequence }), result(revision, byteLength));
      }
      assertEquals(whole.clientCount <= 4, true);
      // A single remaining client may exceed the result limit.
      assertEquals(whole.resultCount <= 12 || whole.clientCount === 1, true);
    }
    assertEquals(snapshotOf(pieces), snapshotOf(whole));
    const counted = restoredFrom(whole, new IdentityTable(bounds));
    assertEquals(counted.resultCount, whole.resultCount);
  }));
});

Deno.test("IdentityTable.record() handles a huge jump in sequence numbers quickly", () => {
  const table = new IdentityTable();
  for (let sequence = 1; sequence <= 3; sequence++) {
    table.record({ client: 5n, sequence }, result(sequence));
  }
  const sequence = Number.MAX_SAFE_INTEGER;
  table.record({ client: 5n, sequence }, result(4));
  assertEquals(table.resultCount, 1);
  assertEquals(table.find({ client: 5n, sequence: 3 }), "expired");
  assertEquals(table.find({ client: 5n, sequence }), result(4));
});
