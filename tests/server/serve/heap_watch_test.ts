import { assertEquals } from "@std/assert";
import { leaseHeapWatch, loadHeapWatch } from "../../../src/server/serve/memory_limits.ts";

/** Leaves 3,200,000,000 bytes free, of which leases may take half. */
const LIMITS = { heapBytes: 64 * 2 ** 20 + 3.2e9, containerBytes: Infinity };

Deno.test("leaseHeapWatch() warns at 90% of the leases' share and errs at 125%, once each", () => {
  const events: string[] = [];
  const logger = { log: (level) => events.push(level) } as never;
  const watch = leaseHeapWatch(LIMITS, logger, () => events.push("flush"));
  const eventsAt = (bytes) => (watch(bytes), events.splice(0).join(" "));
  assertEquals([1.44e9 - 1, 1.44e9, 2e9 - 1, 2e9, 9e9].map(eventsAt), [
    "",
    "warn flush",
    "",
    "error flush",
    "",
  ]);
});

Deno.test("loadHeapWatch() reports once that the keys of a read replica near the heap limit", () => {
  const events: string[] = [];
  const watch = loadHeapWatch(
    { log: (level) => events.push(level) } as never,
    () => events.push("flush"),
  );
  const eventsAt = (keyCount) => (watch(keyCount), events.splice(0).join(" "));
  // No runtime's heap holds a billion keys.
  assertEquals([1e4, 1e9, 2e9].map(eventsAt), ["", "error flush", ""]);
});
