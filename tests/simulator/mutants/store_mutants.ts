import type { Mutant } from "./mutant_source.ts";

const WRITES = "client/stores/writes_test.ts";

/** Bugs in the optimistic writes of the stores for user interfaces. */
export const STORE_MUTANTS: readonly Mutant[] = [
  {
    name: "stores: a pending value gives way at its response",
    file: "client/stores/range_view.ts",
    search: "stored.revision < revision && (hasEvent || stored.keys.has(name))",
    replace: "false",
    caughtBy: [WRITES, "stays until each watch has reported it"],
  },
  {
    name: "stores: a delete that found no key shows the key again",
    file: "client/stores/range_view.ts",
    search: "(hasEvent || stored.keys.has(name))",
    replace: "hasEvent",
    caughtBy: [WRITES, "a delete stays shown"],
  },
  {
    name: "stores: a failed write rolls back the one that replaces it",
    file: "client/stores/pending_writes.ts",
    search: "if (this.latest(name) !== write) return false;",
    replace: "",
    caughtBy: [WRITES, "typed values show in order"],
  },
  {
    name: "stores: a write with a lost lock is unconditional",
    file: "client/stores/pending_writes.ts",
    search: 'if ("lock" in options && !options.lock) throw lockLostError();',
    replace: "",
    caughtBy: [WRITES, "a write under a lock"],
  },
  {
    name: "stores: a waiting write is sent as the next user",
    file: "client/stores/pending_writes.ts",
    search: "this.#user.abort();",
    replace: "",
    caughtBy: [WRITES, "a sign-out discards pending values"],
  },
  {
    name: "stores: a lock is released before its last write",
    file: "client/stores/locked_writes.ts",
    search: "key === lockKey",
    replace: "false",
    caughtBy: [WRITES, "until its last value is stored"],
  },
];
