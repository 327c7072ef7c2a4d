import type { Mutant } from "./mutant_source.ts";

const WINDOW = "backend/serverless/log/conflict_window.ts";
const STATE = "backend/serverless/log/log_state.ts";
const SIMULATION = [
  "backend/serverless/ordered_simulation_test.ts",
  "ordered appends keep every guarantee",
] as const;
const SCENARIOS = "backend/serverless/ordered_append_test.ts";
const ON_POSTGRES = "backend/serverless/postgres_ordered_test.ts";

/**
 * Bugs in the guarantees of ordered appends, in the order of `src/backend/serverless/README.md`.
 */
export const ORDERED_APPEND_MUTANTS: readonly Mutant[] = [
  {
    name: "an ordered entry of another history is applied",
    file: STATE,
    search: "if (entry.previousId !==",
    replace: "if (entry.baseIndex === undefined && entry.previousId !==",
    caughtBy: SIMULATION,
  },
  {
    name: "PostgreSQL takes an ordered append from another history",
    file: "backend/serverless/adapters/postgres/statements.ts",
    search: "tip_id = $3 OR EXISTS (",
    replace: "tip_id = $3 OR true OR EXISTS (",
    caughtBy: [ON_POSTGRES, "writes nothing for an instance of a lost history"],
  },
  {
    name: "an ordered entry proves the entries durable that its writer missed",
    file: "backend/serverless/entry.ts",
    search: "baseIndex === undefined ? index : baseIndex + 1",
    replace: "index",
    caughtBy: SIMULATION,
  },
  {
    name: "an ordered commit proves the entries of another history durable",
    file: "backend/serverless/log/log_writer.ts",
    search: "if (tip.entryId === this.#ownEntryId) ",
    replace: "",
    caughtBy: [SCENARIOS, "acknowledges nothing of a history that its commit has replaced"],
  },
  {
    name: "a snapshot of undone entries, ordered or not, is published",
    file: "backend/serverless/snapshots/snapshots.ts",
    search: "await beforePublish?.();",
    replace: "",
    caughtBy: ["backend/serverless/lost_history_test.ts", "a snapshot of acknowledged entries"],
  },
  {
    name: "a repeated ordered commit is applied twice",
    file: WINDOW,
    search: "this.#isAfter(batch.id, baseIndex) ||",
    replace: "",
    caughtBy: SIMULATION,
  },
  {
    name: "a snapshot lacks the window of ordered entries",
    file: STATE,
    search: "evictedThroughMs, ...recent }",
    replace: "evictedThroughMs }",
    caughtBy: SIMULATION,
  },
  {
    name: "an ordered entry is applied although the window has forgotten what it missed",
    file: WINDOW,
    search: "this.raiseHorizon(oldIndex);",
    replace: "",
    caughtBy: SIMULATION,
  },
  {
    name: "the window forgets a batch while an ordered entry is checked against it",
    file: WINDOW,
    search: "this.#ids.set(id, index);",
    replace: "this.#ids.set(id, index); this.trim();",
    caughtBy: [SCENARIOS, "applies a batch once if its own entry makes the window forget it"],
  },
  {
    name: "an ordered commit that has timed out overwrites later writes",
    file: WINDOW,
    search: "> TRANSIT_MS_MAX",
    replace: "> Infinity",
    caughtBy: [SCENARIOS, "voids a commit that arrives after its write has timed out"],
  },
  {
    name: "an ordered write sees a due lease that its writer missed",
    file: WINDOW,
    search: "this.#seesDueLease(entry) ||",
    replace: "",
    caughtBy: SIMULATION,
  },
  {
    name: "an ordered batch evicts a request and then repeats it",
    file: WINDOW,
    search: "this.#machine.identities.find(identity) !== null ||",
    replace: "",
    caughtBy: SIMULATION,
  },
  {
    name: "an ordered batch repeats a request that missed entries evicted",
    file: WINDOW,
    search: "this.#isAfter(identity.client, baseIndex)",
    replace: "false",
    caughtBy: SIMULATION,
  },
  {
    name: "an ordered entry undoes a correction of the lease clock",
    file: STATE,
    search: "offsetMs !== this.offsetMs",
    replace: "false",
    caughtBy: SIMULATION,
  },
  {
    name: "an ordered append holds its lock while it sends the missed entries",
    file: "backend/serverless/adapters/postgres/driver.ts",
    search: 'this.#send(wire, "BEGIN");\n      this.#send(wire, "COMMIT");',
    replace: "",
    caughtBy: [ON_POSTGRES, "holds no lock while a frozen instance takes no rows"],
  },
];
