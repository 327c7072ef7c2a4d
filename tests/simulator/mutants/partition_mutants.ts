import type { Mutant } from "./mutant_source.ts";

const WORKER = "client/recipes/partitions/worker.ts";
const ENTRIES = "client/recipes/partitions/entries.ts";
const ROSTER = "client/recipes/partitions/roster.ts";
const ROSTER_TESTS = "client/recipes/partitions/roster_test.ts";
const DELAY_TESTS = "client/recipes/partitions/delays_test.ts";
const TESTS = "client/recipes/partitions/own_partitions_test.ts";

/** Bugs of partitions, fences and the checks of held entries. */
export const PARTITION_MUTANTS: readonly Mutant[] = [
  {
    name: "partitions: a worker claims one that is taken",
    file: ENTRIES,
    search: "nested([isFree], [put])",
    replace: "nested([], [put])",
    caughtBy: [TESTS, "cannot claim a partition that is taken"],
  },
  {
    name: "partitions: a late release deletes a later claim",
    file: ENTRIES,
    search: "nested([fenceOf(entry)], [op.delete",
    replace: "nested([], [op.delete",
    caughtBy: [DELAY_TESTS, "a late release keeps the entry of a later claim"],
  },
  {
    name: "partitions: a late view takes a claim for lost",
    file: WORKER,
    search: "token !== null && roster.revision >= token",
    replace: "token !== null",
    caughtBy: [DELAY_TESTS, "keeps running while the watch has yet to show its claim"],
  },
  {
    name: "partitions: a reload keeps dead owners",
    file: ROSTER,
    search: "map.clear();",
    replace: "{}",
    caughtBy: [ROSTER_TESTS, "a snapshot replaces all earlier owners and workers"],
  },
  {
    name: "partitions: a reload ranks workers by key",
    file: ROSTER,
    search: "kvs.toSorted((a, b) => a.createRevision - b.createRevision)",
    replace: "kvs",
    caughtBy: [ROSTER_TESTS, "a snapshot ranks workers by age"],
  },
  {
    name: "partitions: a claim ignores another count",
    file: ENTRIES,
    search: '"claim", this.#isOnlyCount,',
    replace: '"claim", [],',
    caughtBy: [TESTS, "claims nothing once another count"],
  },
  {
    name: "partitions: a worker joins beside another count",
    file: ENTRIES,
    search: ".when(...this.#isOnlyCount)",
    replace: "",
    caughtBy: [TESTS, "another count is refused"],
  },
  {
    name: "partitions: a drain ends the session before the functions",
    file: WORKER,
    search: "await Promise.race([Promise.all(term.runs), aborted(over.signal)]);",
    replace: "",
    caughtBy: [TESTS, "the next owner starts after the last checkpoint"],
  },
  {
    name: "partitions: a paused worker starts on an expired lease",
    file: WORKER,
    search: "session.isLive && ",
    replace: "",
    caughtBy: [TESTS, "does not start on an expired lease"],
  },
  {
    name: "partitions: a claim that reports a failover starts at once",
    file: WORKER,
    search: " && session.holdOffMs === 0",
    replace: "",
    caughtBy: ["backend/serverless/failover_wait_test.ts", "a worker waits for its next partition"],
  },
  {
    name: "partitions: one runs twice in a worker",
    file: WORKER,
    search: "toClaim.filter((partition) => !this.#tasks.has(partition))",
    replace: "toClaim",
    caughtBy: [TESTS, "never runs twice at once"],
  },
  {
    name: "partitions: a stalled watch hides a deleted entry",
    file: WORKER,
    search: "task.stop.abort(check.lost.reason)",
    replace: "{}",
    caughtBy: [TESTS, "whose watch has stalled"],
  },
  {
    name: "partitions: a deleted entry stops the whole worker",
    file: WORKER,
    search: "{ interrupts: false }",
    replace: "{}",
    caughtBy: [TESTS, "whose watch has stalled"],
  },
  {
    name: "partitions: a claim of unknown outcome keeps its entry",
    file: WORKER,
    search: "if (this.#tasks.has(partition)) continue;",
    replace: "continue;",
    caughtBy: [TESTS, "of unknown outcome"],
  },
  {
    name: "fences: transact commits without its conditions",
    file: "client/recipes/stm/stm.ts",
    search: ".when(...when, ",
    replace: ".when(",
    caughtBy: ["client/recipes/locks/fence_test.ts", "but not a failed condition"],
  },
  {
    name: "fences: a batch that is too large hides deleted entries",
    file: "client/recipes/locks/entry_check.ts",
    search: "batch.length === 1 || !mayBlameOnePart(error)",
    replace: "true",
    caughtBy: ["client/recipes/locks/entry_check_test.ts", "under a low limit"],
  },
];
