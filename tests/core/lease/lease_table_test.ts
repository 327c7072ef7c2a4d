import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { InvariantError } from "../../../src/base/assert.ts";
import { ByteReader, MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { compareBytes } from "../../../src/base/bytes.ts";
import { LeaseTable } from "../../../src/core/lease/lease_table.ts";

const key = (...bytes: number[]): Uint8Array => Uint8Array.from(bytes);

function restored(table: LeaseTable): LeaseTable {
  const writer = new ByteWriter();
  table.snapshot(writer);
  const copy = new LeaseTable();
  copy.restore(new ByteReader(writer.copy()));
  return copy;
}

Deno.test("LeaseTable.grant() rejects an ID in use until it is revoked", () => {
  const table = new LeaseTable();
  assertEquals(table.grant(7n, 60), true);
  assertEquals(table.grant(7n, 10), false);
  assertEquals(table.get(7n)?.ttlSeconds, 60);
  assertEquals(table.revoke(7n), []);
  assertEquals(table.revoke(7n), null);
  assertEquals(table.grant(7n, 10), true);
  assertThrows(() => table.grant(0n, 10), InvariantError);
});

Deno.test("LeaseTable.attach() requires a key to be detached first", () => {
  const table = new LeaseTable();
  table.grant(1n, 60);
  table.grant(2n, 60);
  table.attach(1n, key(9));
  table.attach(1n, key(3));
  assertThrows(() => table.attach(2n, key(9)), InvariantError);
  table.detach(1n, key(9));
  table.attach(2n, key(9));
  assertEquals([table.keysOf(1n), table.keysOf(2n)], [[key(3)], [key(9)]]);
  assertEquals([table.get(1n)?.keyCount, table.get(2n)?.keyCount], [1, 1]);
  table.detach(1n, key(9));
  assertEquals(table.get(2n)?.keyCount, 1, "only its own lease detaches a key");
  table.detach(2n, key(9));
  table.detach(2n, key(9));
  assertEquals(table.revoke(2n), []);
  assertEquals(table.attachedKeyCount, 1);
});

Deno.test("LeaseTable.isAttached() holds only for a key's current attachment", () => {
  const table = new LeaseTable();
  table.grant(1n, 60);
  table.grant(2n, 60);
  table.attach(1n, key(9));
  const found = table.findNewest(1n, 0, () => true)!;
  assertEquals([table.isAttached(found, 1n), table.isAttached(found, 2n)], [true, false]);
  table.detach(1n, key(9));
  assertEquals(table.isAttached(found, 1n), false);
  table.attach(1n, key(9));
  assertEquals(table.isAttached(found, 1n), false, "reattaching creates a new attachment");
});

Deno.test("LeaseTable.revoke() returns the keys in byte order", () => {
  const table = new LeaseTable();
  table.grant(1n, 60);
  for (const bytes of [[255], [1, 0], [128, 7], [1], []]) table.attach(1n, key(...bytes));
  assertEquals(table.revoke(1n), [key(), key(1), key(1, 0), key(128, 7), key(255)]);
  assertEquals([table.keysOf(1n), table.attachedKeyCount], [[], 0]);
});

Deno.test("LeaseTable.attach() accepts a 300 kB key", () => {
  const table = new LeaseTable();
  table.grant(1n, 60);
  const long = new Uint8Array(300_000).map((_, at) => at % 251);
  table.attach(1n, long);
  assertEquals(table.keysOf(1n), [long]);
});

Deno.test("LeaseTable.renew() counts from the lease clock, which never decreases", () => {
  const table = new LeaseTable();
  table.grant(1n, 10);
  table.advance(9_999);
  assertEquals([table.isExpired(1n), table.isExpired(2n)], [false, false]);
  assertEquals(table.renew(1n)?.endsMs, 19_999);
  assertEquals(table.renew(2n), null);
  table.advance(19_999);
  table.advance(3);
  assertEquals([table.clockMs, table.isExpired(1n)], [19_999, true]);
  assertEquals(table.renew(1n)?.endsMs, 29_999);
  assertEquals(table.isExpired(1n), false);
});

Deno.test("LeaseTable.restore() preserves the clock, order, TTLs, deadlines and negative IDs", () => {
  const table = new LeaseTable();
  table.grant(9n, 60);
  table.advance(500);
  table.grant(-3n, 9_000_000_000);
  table.grant(5n, 2);
  const fields = (leases: LeaseTable) =>
    [...leases.list()].map((lease) => [lease.id, lease.ttlSeconds, lease.endsMs]);
  const copy = restored(table);
  assertEquals(copy.clockMs, 500);
  assertEquals(fields(copy), [[9n, 60, 60_000], [-3n, 9e9, 9e12 + 500], [5n, 2, 2_500]]);
});

Deno.test("LeaseTable.restore() rejects a duplicate lease and truncated bytes", () => {
  const writer = new ByteWriter();
  writer.varint(0);
  writer.varint(2);
  for (let i = 0; i < 2; i++) {
    writer.uint64(4n);
    writer.varint(60);
    writer.varint(0);
  }
  const bytes = writer.copy();
  assertThrows(() => new LeaseTable().restore(new ByteReader(bytes)), MalformedBytesError);
  const cut = new ByteReader(bytes.subarray(0, 9));
  assertThrows(() => new LeaseTable().restore(cut), MalformedBytesError);
});

Deno.test("LeaseTable agrees with a map from keys to leases under random operations", async () => {
  const step = fc.record({
    operation: fc.constantFrom("grant", "revoke", "attach", "attach", "attach", "detach"),
    lease: fc.bigInt(1n, 4n),
    key: fc.uint8Array({ maxLength: 2, max: 3 }),
  });
  await fc.assert(fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
    const table = new LeaseTable();
    const leases = new Set<bigint>();
    const attached = new Map<string, { key: Uint8Array; lease: bigint }>();
    const keysOf = (lease: bigint) =>
      [...attached.values()].filter((one) => one.lease === lease).map((one) => one.key)
        .sort(compareBytes);
    for (const { operation, lease, key } of steps) {
      if (operation === "grant") {
        assertEquals(table.grant(lease, 5), !leases.has(lease));
        leases.add(lease);
      } else if (operation === "revoke") {
        assertEquals(table.revoke(lease), leases.has(lease) ? keysOf(lease) : null);
        for (const one of keysOf(lease)) attached.delete(one.join());
        leases.delete(lease);
      } else if (operation === "attach" && leases.has(lease)) {
        table.detach(attached.get(key.join())?.lease ?? lease, key);
        table.attach(lease, key);
        attached.set(key.join(), { key, lease });
      } else if (operation === "detach") {
        table.detach(attached.get(key.join())?.lease ?? lease, key);
        attached.delete(key.join());
      }
      assertEquals(table.attachedKeyCount, attached.size);
      for (const id of leases) {
        assertEquals(table.keysOf(id), keysOf(id));
        assertEquals(table.get(id)?.keyCount, keysOf(id).length);
      }
    }
  }));
});

Deno.test("LeaseTable.counts counts grants, renewals, revocations and expiries", () => {
  const leases = new LeaseTable();
  for (const id of [1n, 2n, 2n]) leases.grant(id, 10);
  leases.renew(1n);
  leases.renew(3n);
  leases.revoke(2n);
  leases.advance(10_000);
  leases.revoke(1n);
  leases.revoke(1n);
  assertEquals(leases.counts, { granted: 2, renewed: 1, revoked: 2, expired: 1 });
});

Deno.test("LeaseTable finds due leases as a scan does, through renewals and restores", async () => {
  const step = fc.tuple(fc.nat(5), fc.bigInt(1n, 12n), fc.integer({ min: 1, max: 6 }));
  await fc.assert(fc.property(fc.array(step, { minLength: 40, maxLength: 200 }), (steps) => {
    const table = new LeaseTable();
    for (const [action, id, seconds] of steps) {
      if (action <= 1) table.grant(id, seconds);
      else if (action === 2) table.renew(id);
      else if (action === 3) table.revoke(id);
      else if (action === 4) table.advance(table.clockMs + 400 * seconds);
      else {
        const writer = new ByteWriter();
        table.snapshot(writer);
        table.restore(new ByteReader(writer.copy()));
      }
      const ends = Array.from(table.list(), ({ endsMs }) => endsMs).sort((a, b) => a - b);
      assertEquals(table.soonestEndMs(), ends[0] ?? Infinity);
      const due = table.due(table.clockMs, seconds);
      const expectedCount = Math.min(seconds, ends.filter((ms) => ms <= table.clockMs).length);
      assertEquals([new Set(due).size, due.length], [expectedCount, expectedCount]);
      assertEquals(due.filter((id) => !table.isExpired(id)), []);
    }
  }));
});

Deno.test("LeaseTable finds due leases without reading the others", () => {
  const table = new LeaseTable();
  let readCount = 0;
  for (let id = 1n; id <= 1_000n; id++) {
    table.grant(id, 1_000);
    Object.defineProperty(table.get(id), "endsMs", { get: () => (readCount++, 1_000_000) });
  }
  table.grant(-1n, 1);
  assertEquals(table.soonestEndMs(), 1_000);
  readCount = 0;
  assertEquals([table.soonestEndMs(), table.due(5_000, 100), readCount], [1_000, [-1n], 0]);
});
