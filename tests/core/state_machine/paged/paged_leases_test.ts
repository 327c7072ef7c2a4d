import { assertEquals } from "@std/assert";
import { LARGE_LEASE_KEYS } from "../../../../src/base/limits.ts";
import { Pager } from "../../../../src/core/mvcc/paged/pager.ts";
import { leaseKey, PagedLeases } from "../../../../src/core/state_machine/paged/paged_leases.ts";
import { MemoryPages } from "../../mvcc/paged/memory_pages.ts";

const MIB = 1_048_576;
const keyOf = (number: number) => Uint8Array.of(number >> 8, number);

/** Leases whose keys each count `keyBytes` against the limits of a revocation. */
function setUp(keyBytes = 1_000) {
  const index = { aliveBytesOf: () => keyBytes - 224 };
  const leases = new PagedLeases(new Pager({ medium: new MemoryPages() }), index);
  const grant = (id: bigint, ttlSeconds: number, keyCount = 0) => {
    leases.grant(id, ttlSeconds);
    for (let number = 0; number < keyCount; number++) leases.attach(id, keyOf(number));
  };
  /** Returns the number of keys that one command deletes. */
  const revoke = (id: bigint) => {
    let count = 0;
    for (const key of leases.revoke(id)) count++, leases.detach(id, key);
    return count;
  };
  return { leases, grant, revoke };
}

Deno.test("PagedLeases revokes 32 MiB at once, and the rest of a lease 1 MiB at a time", () => {
  for (const [keyCount, slices] of [[64, [64]], [65, [64, 1]], [69, [64, 2, 2, 1]]]) {
    const { leases, grant, revoke } = setUp(MIB / 2);
    grant(1n, 60, keyCount);
    assertEquals(leases.revokesAtOnce(1n), slices.length === 1);
    assertEquals(slices.map(() => revoke(1n)), slices);
    assertEquals([leases.size, leases.soonestEndMs()], [0, Infinity]);
    assertEquals(leases.counts, { granted: 1, renewed: 0, revoked: 1, expired: 0 });
  }
});

Deno.test("PagedLeases keeps an ending lease due, unusable and counted once", () => {
  const { leases, grant, revoke } = setUp(MIB);
  grant(1n, 60, 34);
  const seen = [];
  leases.observe({ granted: ({ endsMs }) => seen.push(endsMs), revoked: () => seen.push("gone") });
  leases.advance(60_000);
  const lease = leases.get(1n);
  revoke(1n);
  assertEquals([leases.has(1n), leases.renew(1n), leases.grant(1n, 60)], [false, null, false]);
  assertEquals([leases.due(0, 9), leases.revokesAtOnce(1n), lease.isRemoved], [[1n], false, false]);
  revoke(1n);
  assertEquals(leases.revokesAtOnce(1n), true);
  revoke(1n);
  assertEquals([seen, lease.isRemoved, leases.revoke(1n)], [[0, 0, "gone"], true, null]);
  assertEquals(leases.counts, { granted: 1, renewed: 0, revoked: 1, expired: 1 });
});

Deno.test("PagedLeases calls a lease large from the same size as a table in memory", () => {
  const { leases, grant } = setUp();
  grant(1n, 60, LARGE_LEASE_KEYS - 1);
  assertEquals([leases.isLarge(1n), leases.revokesAtOnce(1n)], [false, true]);
  leases.attach(1n, keyOf(LARGE_LEASE_KEYS));
  assertEquals([leases.isLarge(1n), leases.revokesAtOnce(1n)], [true, false]);
});

Deno.test("PagedLeases.due() lists leases from their deadline on, up to a count", () => {
  const { leases, grant } = setUp();
  for (const [id, ttlSeconds] of [[1n, 3], [2n, 2], [3n, 1]]) grant(id, ttlSeconds, 2);
  assertEquals([leases.due(1_999, 9), leases.due(2_000, 9)], [[3n], [3n, 2n]]);
  assertEquals(leases.due(9_000, 2), [3n, 2n]);
  const expiredAt = (clockMs) => (leases.advance(clockMs), leases.isExpired(3n));
  assertEquals([999, 1_000, 500].map(expiredAt), [false, true, true]);
  assertEquals([leases.renew(3n).endsMs, leases.soonestEndMs()], [2_000, 2_000]);
  assertEquals([leases.isExpired(4n), leases.counts.renewed], [false, 1]);
});

Deno.test("PagedLeases keeps the keys of neighbouring and extreme IDs apart", () => {
  const { leases, grant } = setUp();
  const ids = [1n, 2n, 2n ** 63n - 1n, -(2n ** 63n), -2n, -1n];
  ids.forEach((id, at) => grant(id, 60, at + 1));
  assertEquals(
    Array.from(leases.list(), ({ id, keyCount }) => [id, keyCount, leases.keysOf(id).length]),
    ids.map((id, at) => [id, at + 1, at + 1]),
  );
  assertEquals([1n, 2n].map((id) => leases.firstKeyFrom(id, keyOf(1))), [null, keyOf(1)]);
  assertEquals(leases.load(leaseKey(3n, keyOf(0)), new Uint8Array()), false);
  assertEquals([leases.size, leases.attachedKeyCount, leases.attachedTotal], [6, 21, 21]);
});
