/** Chooses how a range finds its keys and its count. Every plan gives the same result. */
import { type RangeRequest, SortOrder, SortTarget } from "../../proto/kv.ts";

/** A range with a larger limit does not prune, because pruning sorts all keys that it holds. */
const PRUNED_LIMIT_MAX = 1_024;

/**
 * How a range finds its keys:
 *
 * - `none`: it returns no keys, and has its count without a scan.
 * - `from start`: it takes the first matches, and one more to determine `more`.
 * - `from end`: it scans parts of the interval, the last one first, until it has as many.
 * - `full`: it visits every key.
 */
export type ScanPlan = "none" | "from start" | "from end" | "full";

/**
 * How a range finds its count:
 *
 * - `known`: the index has it, because the range reads the newest state.
 * - `from history`: `PastCount` derives it from the index and the changes since.
 * - `from scan`: the scan counts, and so continues to the interval's end even if it has its keys.
 */
export type CountPlan = "known" | "from history" | "from scan";

/** How a range is executed. */
export interface RangePlan {
  readonly scan: ScanPlan;
  readonly count: CountPlan;
  /** Whether the range drops keys during the scan, once they cannot be among its results. */
  readonly prunes: boolean;
}

/** What a plan depends on, besides the request. */
export interface RangeFacts {
  /** The range's count if it reads the newest state, which the index describes; otherwise null. */
  readonly knownCount: number | null;
  /** Whether the history since the range's revision is cheaper to read than its interval. */
  readonly isHistoryCheaper: boolean;
  /** Whether a step's budget limits the bytes that it reads, and not only the keys. */
  readonly budgetsBytes: boolean;
}

/** Chooses the plan of a range. */
export function planRange(request: RangeRequest, facts: RangeFacts): RangePlan {
  const { knownCount, isHistoryCheaper, budgetsBytes } = facts;
  // Safety: pruning sorts outside the step's budget, so it may compare values only if a step reads
  // few bytes of them.
  const prunes = request.limit > 0 && request.limit <= PRUNED_LIMIT_MAX &&
    (request.sortTarget !== SortTarget.VALUE || budgetsBytes);
  const scan = shortestScan(request);
  if (knownCount === 0) return { scan: "none", count: "known", prunes };
  if (knownCount !== null) {
    const returnsAll = scan === "from end" && knownCount <= request.limit;
    return { scan: returnsAll ? "full" : scan, count: "known", prunes };
  }
  // Why: at an older revision, a scan from the end can hold more bytes at once than a full scan,
  // and so exceed a paged store's limit.
  const scansAll = scan === "full" || scan === "from end" && budgetsBytes;
  if (!scansAll && isHistoryCheaper) return { scan, count: "from history", prunes };
  return { scan: scan === "from start" ? scan : "full", count: "from scan", prunes };
}

/** The scan that a request needs if its count comes from elsewhere. */
function shortestScan(request: RangeRequest): ScanPlan {
  if (request.countOnly) return "none";
  if (request.limit <= 0) return "full";
  if (isAscendingPage(request) || fetchLimit(request) < Infinity) return "from start";
  return request.sortTarget === SortTarget.KEY && !hasFilter(request) ? "from end" : "full";
}

/** Whether a range has a limit, and returns its keys in ascending order. */
export function isAscendingPage({ limit, sortTarget, sortOrder }: RangeRequest): boolean {
  return limit > 0 && sortTarget === SortTarget.KEY && sortOrder !== SortOrder.DESCEND;
}

/**
 * The number of keys that etcd fetches: the limit plus one, to determine `more`, or all keys if
 * sorting or filtering precedes the limit. A sort target without a sort order sorts only those.
 *
 * Invariant: replicated budgets depend on this number, so it is equal in all releases.
 */
export function fetchLimit(request: RangeRequest): number {
  const sortsFirst = request.sortOrder !== SortOrder.NONE &&
    !(request.sortTarget === SortTarget.KEY && request.sortOrder === SortOrder.ASCEND);
  return request.limit <= 0 || sortsFirst || hasFilter(request) ? Infinity : request.limit + 1;
}

function hasFilter(request: RangeRequest): boolean {
  return request.minModRevision !== 0 || request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 || request.maxCreateRevision !== 0;
}
