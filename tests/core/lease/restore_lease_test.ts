import { assertEquals } from "@std/assert";
import { LeaseTable } from "../../../src/core/lease/lease_table.ts";
import { holdOffMs, msSinceRestore, noteRestore } from "../../../src/core/lease/restore_lease.ts";

Deno.test("noteRestore() restarts the wait at a second restore within a day", () => {
  const leases = new LeaseTable();
  const waitMs = () => holdOffMs(60, msSinceRestore(leases)!);
  noteRestore(leases);
  leases.advance(3_600_000);
  assertEquals(waitMs(), 0);

  noteRestore(leases);
  assertEquals(waitMs(), 60_000);
  leases.advance(3_615_000);
  assertEquals(waitMs(), 45_000);
});
