import type { Mutant } from "./mutant_source.ts";

const TEST = "core/mvcc/range_plan_test.ts";
const MODEL = [TEST, "result with every plan"] as const;
const PLAN = "core/mvcc/range_plan.ts";
const PASS = "core/mvcc/range_pass.ts";

/** Bugs in the plans of a range, which change its result or its cost. */
export const RANGE_MUTANTS: readonly Mutant[] = [
  {
    name: "ranges: a scan from the end keeps large keys beside an earlier part",
    file: PLAN,
    search: ' || scan === "from end" && budgetsBytes',
    replace: "",
    caughtBy: [TEST, "holds no more for a descending page"],
  },
  {
    name: "ranges: the keys of completed parts do not count",
    file: "core/mvcc/range_pass.ts",
    search: "this.#kvs.length + this.#laterKvs.length",
    replace: "this.#kvs.length",
    caughtBy: [TEST, "the keys of every part"],
  },
  {
    name: "ranges: a count by a scan does not scan",
    file: PLAN,
    search: 'scan === "from start" ? scan : "full"',
    replace: 'scan === "from end" ? "full" : scan',
    caughtBy: MODEL,
  },
  {
    name: "ranges: a scan from the start cannot tell that there are more keys",
    file: PASS,
    search: '"from start" ? limit + 1',
    replace: '"from start" ? limit',
    caughtBy: MODEL,
  },
  {
    name: "ranges: a scan from the end stops after its first part",
    file: PASS,
    search: "kvs.length > this.#request.limit ? null",
    replace: "true ? null",
    caughtBy: [TEST, "if the last keys are newer than its revision"],
  },
  {
    name: "ranges: a scan from the end repeats its later parts",
    file: PASS,
    search: "end = partStart;",
    replace: "",
    caughtBy: [TEST, "visits no key twice"],
  },
  {
    name: "ranges: a full scan prunes the keys that it should keep",
    file: PASS,
    search: "keepsLast ? 0 : -surplus",
    replace: "0",
    caughtBy: MODEL,
  },
  {
    name: "ranges: a known count is taken for an older revision",
    file: PASS,
    search: "const isNewest = revision === store.visibleRevision;",
    replace: "const isNewest = revision >= store.visibleRevision - 1;",
    caughtBy: MODEL,
  },
  {
    name: "ranges: a count from history undoes a transaction's later writes",
    file: "core/mvcc/past_count.ts",
    search: " || (main === revision && segment.sub(offset) >= subBefore)",
    replace: "",
    caughtBy: MODEL,
  },
  {
    name: "ranges: a count by a scan stops at the limit",
    file: PASS,
    search: "return counts || this.#kvs.length",
    replace: "return this.#kvs.length",
    caughtBy: MODEL,
  },
  {
    name: "ranges: every page of a listing counts by a scan",
    file: "core/mvcc/memory_containers.ts",
    search: "if (!this.tree.isOrdered) return false;",
    replace: "return false;",
    caughtBy: [TEST, "in proportion to a listing's keys"],
  },
  {
    name: "ranges: choosing a plan sorts a restored store at once",
    file: "core/mvcc/memory_containers.ts",
    search: "if (!this.tree.isOrdered) return false;",
    replace: "",
    caughtBy: [TEST, "a restored store's keys"],
  },
  {
    name: "ranges: a filtered page scans the rest of its interval",
    file: PLAN,
    search: "isAscendingPage(request) || ",
    replace: "",
    caughtBy: [TEST, "in proportion to a listing's keys"],
  },
  {
    name: "ranges: pruning compares values without a budget",
    file: PLAN,
    search: "SortTarget.VALUE || budgetsBytes",
    replace: "SortTarget.VALUE || true",
    caughtBy: [TEST, "prunes a sort by value"],
  },
  {
    name: "ranges: a count from history uses up the budget of the scan",
    file: "api/services/long_reads.ts",
    search: "unitsLeft + historyUnits < 0",
    replace: "unitsLeft < 0",
    caughtBy: ["api/services/long_reads_test.ts", "whose scan alone fits"],
  },
];
