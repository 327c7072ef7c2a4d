import { assert, assertEquals } from "@std/assert";
import { MemoryGuard } from "../../../src/backend/member/maintenance/memory_guard.ts";
import { LARGE_LEASE_KEYS } from "../../../src/base/limits.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { LeaseTable } from "../../../src/core/lease/lease_table.ts";
import { memoryBudget, nodeHeapBytes } from "../../../src/server/serve/memory_limits.ts";

const MIB = 1_048_576;

const container = (mib: number) => ({ heapBytes: Infinity, containerBytes: mib * MIB });

Deno.test("memoryBudget() limits the store to what the container holds", () => {
  const storeMib = (mib: number) => memoryBudget(container(mib), 0).storeBytes / MIB;
  assertEquals([192, 600, 3_372, Infinity].map(storeMib), [16, 200, 2_048, Infinity]);
});

Deno.test("memoryBudget() ignores the container if the operator has set a quota", () => {
  for (const quotaBytes of [900 * MIB, -1]) {
    const machine = { bytesTotal: 800 * MIB, store: { keyCount: 3_000_000 } };
    assert(new MemoryGuard(machine, memoryBudget(container(600), quotaBytes)).admits(1));
  }
});

Deno.test("MemoryGuard counts the indexes of small keys against a container's limit", () => {
  const budget = memoryBudget(container(600), 0);
  const admits = (keyCount: number) =>
    new MemoryGuard({ bytesTotal: 100 * MIB, store: { keyCount } }, budget).admits(1);
  assertEquals([admits(1_000_000), admits(3_000_000)], [true, false]);
});

Deno.test("LeaseTable.heapBytes counts the text of keys until they leave, in any lease", () => {
  for (const count of [3, LARGE_LEASE_KEYS + 3]) {
    let observed = 0;
    const leases = new LeaseTable((heapBytes) => observed = heapBytes);
    const key = (i: number) => encodeUtf8(`${i}`.padStart(10));
    leases.grant(1n, 60);
    for (let i = 0; i < count; i++) leases.attach(1n, key(i));
    assertEquals(observed, leases.byteLength + 10 * count);
    leases.detach(1n, key(0));
    assertEquals(leases.heapBytes, leases.byteLength + 10 * (count - 1));
    leases.remove(1n);
    assertEquals(leases.heapBytes, 0);
  }
});

Deno.test("nodeHeapBytes() leaves out the young generation, and little more", () => {
  // What Node.js 26 reports in containers of 256 MiB to 4 GiB, and its old generation there.
  const small = [[262, 256], [268, 256], [281, 257], [324, 300], [536, 512]];
  for (const [reported, old] of [...small, [816, 768], [1_632, 1_536], [2_144, 2_048]]) {
    const estimate = nodeHeapBytes(reported * MIB, "") / MIB;
    assert(estimate <= old && estimate >= 0.9 * old, `${estimate} of ${old} MiB`);
  }
  assertEquals(nodeHeapBytes(256 * MIB, "--max-old-space-size=64"), 64 * MIB);
  assertEquals(nodeHeapBytes(640 * MIB, "--max_semi_space_size=128"), 256 * MIB);
});
