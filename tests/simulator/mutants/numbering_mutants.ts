import type { Mutant } from "./mutant_source.ts";

const FILE = "core/state_machine/numbering.ts";
const TEST = "core/state_machine/numbering_test.ts";

/** Bugs in how the store numbers the jobs of `enqueueOp`. */
export const NUMBERING_MUTANTS: readonly Mutant[] = [
  {
    name: "numbering: a job behind a foreign key overwrites another",
    file: FILE,
    search: 'isAboveDigits ? "9" : "0"',
    replace: '"0"',
    caughtBy: [TEST, "whatever that key's shape"],
  },
  {
    name: "numbering: a token moves its key out of its scope",
    file: "api/auth/access.ts",
    search: "bearer: mayCountingTxn",
    replace: "bearer: mayTxn",
    caughtBy: ["api/auth/jobs_test.ts", "wherever its key may move"],
  },
  {
    name: "numbering: a retry after a raise of the level reports a failure",
    file: "core/state_machine/command_runner.ts",
    search: "!isSameRequestKind(known.kind, kind)",
    replace: "known.kind !== kind",
    caughtBy: [TEST, "the level was raised in between"],
  },
];
