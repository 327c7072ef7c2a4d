import { assert, assertEquals } from "@std/assert";
import { ByteReader } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { LEVEL } from "../../../src/base/level.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { IdentityTable } from "../../../src/core/state_machine/identity_table.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import {
  canWithhold,
  CommandKind,
  encodeBatch,
  encodeNumberBody,
  stampBatch,
  WITHHELD_BODY,
} from "../../../src/proto/command.ts";

const BOUNDS = { clients: 2, results: 4_096, responseBytes: 100_000 };

function resultOf(revision: number, responseBytes = 0) {
  const response = new Uint8Array(responseBytes);
  return { kind: CommandKind.Put, reason: null, revision, response, login: 0 };
}

Deno.test("IdentityTable.recall() finds every result of clients that are evicted repeatedly", () => {
  const table = new IdentityTable(BOUNDS);
  // Each client's requests arrive in descending pairs: 2, 1, 4, 3 and so on.
  const requests = Array.from({ length: 6_000 }, (_, at) => {
    const round = Math.floor(at / 10);
    return { client: BigInt(1 + at % 10), sequence: (round ^ 1) + 1 };
  });
  requests.forEach((request, at) => {
    assertEquals(table.recall(request), null);
    table.record(request, resultOf(at));
  });
  for (let at = 0; at < requests.length; at += 37) {
    assertEquals(table.recall(requests[at]), resultOf(at));
  }
  assertEquals(table.forgottenThroughMs, -Infinity);
});

Deno.test("IdentityTable.recall() marks a large evicted response and a late request", () => {
  const table = new IdentityTable(BOUNDS);
  table.record({ client: 1n, sequence: 2_000 }, resultOf(1, 512));
  table.record({ client: 1n, sequence: 2_001 }, resultOf(2, 513));
  for (const client of [2n, 3n]) table.record({ client, sequence: 1 }, resultOf(3));
  assertEquals(
    [2_000, 2_001, 977, 978].map((sequence) => table.recall({ client: 1n, sequence })),
    [resultOf(1, 512), { ...resultOf(2), response: null }, "expired", null],
  );
});

Deno.test("IdentityTable forgets only requests up to forgottenThroughMs", () => {
  let clockMs = 0;
  const table = new IdentityTable(BOUNDS, () => clockMs);
  const requestAt = (ms: number) => ({ client: BigInt(ms), sequence: 1 });
  while (clockMs < 20_000) table.record(requestAt(++clockMs), resultOf(1, 500));
  const { forgottenThroughMs, evictedThroughMs } = table;
  assert(forgottenThroughMs > 0 && forgottenThroughMs < 5_000, String(forgottenThroughMs));
  assertEquals(table.recall(requestAt(forgottenThroughMs)), null);
  assertEquals(table.recall(requestAt(forgottenThroughMs + 1)), resultOf(1, 500));
  assertEquals(evictedThroughMs, 19_998);
});

Deno.test("IdentityTable.restore() assumes evictions only if the table may have been full", () => {
  const cases = [[4_095, 1, -Infinity], [4_096, 1, 9], [63, 5_000, -Infinity], [64, 5_000, 9]];
  for (const [clients, sequence, forgottenThroughMs] of cases) {
    const table = new IdentityTable(undefined, () => 9);
    for (let id = 1; id <= clients; id++) {
      table.record({ client: BigInt(id), sequence }, resultOf(id));
    }
    const writer = new ByteWriter();
    table.snapshot(writer, LEVEL);
    table.restore(new ByteReader(writer.view()), LEVEL);
    assertEquals(table.forgottenThroughMs, forgottenThroughMs);
  }
});

Deno.test("IdentityTable.restore() does not count the numbers that a client has just skipped", () => {
  const table = new IdentityTable(undefined, () => 9);
  for (let client = 1n; client <= 700n; client++) {
    for (const sequence of [1, 1_025]) table.record({ client, sequence }, resultOf(1));
  }
  const writer = new ByteWriter();
  table.snapshot(writer, LEVEL);
  table.restore(new ByteReader(writer.view()), LEVEL);
  assertEquals(table.forgottenThroughMs, -Infinity);
});

Deno.test("IdentityTable.restore() notices an eviction after which every client has skipped", () => {
  const table = new IdentityTable({ ...BOUNDS, clients: 12 }, () => 9);
  for (let client = 1n; client <= 5n; client++) {
    for (let sequence = 1; sequence <= 900; sequence++) {
      table.record({ client, sequence }, resultOf(1));
    }
  }
  for (let client = 2n; client <= 5n; client++) {
    table.record({ client, sequence: 1_924 }, resultOf(1));
  }
  const writer = new ByteWriter();
  table.snapshot(writer, LEVEL);
  table.restore(new ByteReader(writer.view()), LEVEL);
  assertEquals([table.resultCount, table.forgottenThroughMs], [4, 9]);
});

Deno.test("IdentityTable.restore() never overlooks an eviction", () => {
  const bounds = { clients: 12, results: 3_000, responseBytes: 100_000 };
  const prng = new SeededPrng(1);
  let evictions = 0;
  for (let run = 0; run < 40; run++) {
    const table = new IdentityTable(bounds, () => 9);
    const sequences = new Array(prng.between(1, 15)).fill(0);
    // Long runs fill the table with results, and gaps empty a client's window again.
    for (let burst = 0; burst < 12; burst++) {
      const at = prng.between(0, sequences.length);
      if (prng.chance(0.3)) sequences[at] += 5_000;
      for (let left = prng.chance(0.5) ? 1 : 900; left > 0; left--) {
        table.record({ client: BigInt(at + 1), sequence: ++sequences[at] }, resultOf(1));
      }
    }
    if (table.evictedThroughMs === -Infinity) continue;
    evictions++;
    const writer = new ByteWriter();
    table.snapshot(writer, LEVEL);
    table.restore(new ByteReader(writer.view()), LEVEL);
    assertEquals(table.forgottenThroughMs, 9);
  }
  assert(evictions > 10, `${evictions}`);
});

Deno.test("IdentityTable dates the eviction of a restored client no earlier than its request", () => {
  let clockMs = 5_000;
  const original = new IdentityTable(BOUNDS, () => clockMs);
  original.record({ client: 1n, sequence: 1 }, resultOf(1));
  const writer = new ByteWriter();
  original.snapshot(writer, LEVEL);
  const table = new IdentityTable(BOUNDS, () => clockMs);
  table.restore(new ByteReader(writer.view()), LEVEL);
  assertEquals(table.evictedThroughMs, -Infinity);
  clockMs = 9_000;
  for (const client of [2n, 3n]) table.record({ client, sequence: 1 }, resultOf(2));
  assertEquals([table.find({ client: 1n, sequence: 1 }), table.evictedThroughMs], [null, 5_000]);
});

Deno.test("Machine.apply() gives a withheld command of any kind no effect", () => {
  const machine = new Machine();
  const apply = (kind: CommandKind, body: Uint8Array) => {
    const writer = new ByteWriter();
    const commands = [{ kind, body, identity: null }];
    encodeBatch({ origin: 0n, incarnation: 0, number: 0, commands }, writer);
    return machine.apply(stampBatch(writer.view(), 0)).results[0].reason;
  };
  apply(CommandKind.Level, encodeNumberBody(LEVEL));
  const before = machine.hash();
  for (const kind of Object.values(CommandKind).filter(canWithhold)) {
    assertEquals(apply(kind, WITHHELD_BODY), "malformed command", String(kind));
  }
  assertEquals(machine.hash(), before);
});

Deno.test("IdentityTable.recall() prefers the first result of a request that was applied again", () => {
  const table = new IdentityTable(BOUNDS);
  const request = { client: 1n, sequence: 1 };
  for (const revision of [1, 2]) {
    table.record(request, resultOf(revision));
    assertEquals(table.recall(request), resultOf(1));
    for (const client of [2n, 3n]) table.record({ client, sequence: revision }, resultOf(9));
    assertEquals([table.find(request), table.recall(request)], [null, resultOf(1)]);
  }
});

Deno.test("IdentityTable remembers 32,768 evicted clients, and a client's later eviction", () => {
  let clockMs = 0;
  const table = new IdentityTable(BOUNDS, () => clockMs);
  const record = (id, sequence = 1) => table.record({ client: BigInt(id), sequence }, resultOf(id));
  while (clockMs < 32_770) {
    record(++clockMs);
    if (clockMs === 20_000) record(1, 2);
  }
  assertEquals(table.forgottenThroughMs, -Infinity);
  record(++clockMs);
  assert(table.forgottenThroughMs > 0 && table.forgottenThroughMs < 5_000);
  assertEquals([1, 2].map((sequence) => table.recall({ client: 1n, sequence })), [
    null,
    resultOf(1),
  ]);
});

Deno.test("IdentityTable.setEvictedThrough() is not undone by evictions of older clients", () => {
  const table = new IdentityTable(BOUNDS, () => 5);
  table.setEvictedThrough(9);
  for (let id = 1n; id <= 17_000n; id++) {
    table.record({ client: id, sequence: 1 }, resultOf(1, 512));
  }
  assertEquals(table.recall({ client: 1n, sequence: 1 }), null);
  assertEquals([table.evictedThroughMs, table.forgottenThroughMs], [9, 9]);
});

Deno.test("IdentityTable.recall() keeps a quiet client's responses however much another writes", () => {
  const table = new IdentityTable();
  const quiet = { client: 1n, sequence: 1 };
  table.record(quiet, resultOf(1, 20_000));
  for (let sequence = 1; sequence <= 3_000; sequence++) {
    table.record({ client: 2n, sequence }, resultOf(1 + sequence, 20_000));
  }
  assertEquals(table.recall(quiet), resultOf(1, 20_000));
  // The replicated part is as in earlier releases, and the busy client's share is bounded.
  assertEquals(table.find(quiet), { ...resultOf(1), response: null });
  assertEquals(table.recall({ client: 2n, sequence: 2_500 }), {
    ...resultOf(2_501),
    response: null,
  });
});

Deno.test("IdentityTable.recall() gives up the responses of idle clients first", () => {
  let clockMs = 0;
  const table = new IdentityTable(undefined, () => clockMs);
  const record = (id, bytes) =>
    table.record({ client: BigInt(id), sequence: 1 }, resultOf(id, bytes));
  for (let id = 1; id <= 1_000; id++) record(id, 8_000);
  clockMs = 120_000;
  record(2_000, 100_000);
  for (let id = 3_000; id < 3_600; id++) record(id, 8_000);
  assertEquals(table.find({ client: 2_000n, sequence: 1 }), { ...resultOf(2_000), response: null });
  assertEquals(table.recall({ client: 2_000n, sequence: 1 }), resultOf(2_000, 100_000));
});
