import type { Mutant } from "./mutant_source.ts";

/** Bugs in how a restored store starts. */
export const RESTORE_MUTANTS: readonly Mutant[] = [
  {
    name: "a second restore within a day does not restart the wait for old holders",
    file: "core/lease/restore_lease.ts",
    search: "leases.renew(RESTORE_LEASE) === null",
    replace: "!leases.has(RESTORE_LEASE)",
    caughtBy: ["core/lease/restore_lease_test.ts", "restarts the wait at a second restore"],
  },
  {
    name: "every member's Resume skips revisions",
    file: "core/state_machine/resumption.ts",
    search: "this.isPending && count > 0",
    replace: "count > 0",
    caughtBy: ["core/state_machine/resumption_test.ts", "and to no later one"],
  },
];
