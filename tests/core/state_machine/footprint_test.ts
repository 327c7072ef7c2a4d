import { assertEquals } from "@std/assert";
import { footprintOfCommands } from "../../../src/core/state_machine/footprint.ts";
import { CommandKind, WITHHELD_BODY } from "../../../src/proto/command.ts";
import * as make from "./batches.ts";

Deno.test("footprintOfCommands() names each lease, and gives up on a command it cannot read", () => {
  const known = [
    make.leaseGrant({ id: 1n, ttl: 5 }),
    make.leaseRenew({ id: 2n }),
    make.leaseRevoke({ id: 3n }),
    make.compaction({ revision: 1 }),
    { kind: CommandKind.Put, body: WITHHELD_BODY, identity: null },
  ];
  assertEquals(footprintOfCommands(known), { ranges: [], leases: [1n, 2n, 3n] });
  for (const kind of [CommandKind.LeaseExpire, CommandKind.Put]) {
    const unknown = { kind, body: Uint8Array.of(0x0a, 0x7f), identity: null };
    assertEquals(footprintOfCommands([...known, unknown]), null);
  }
});
