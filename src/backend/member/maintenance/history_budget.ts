import type { HashedStore } from "../../../core/mvcc/hashed_store.ts";

/** Every write stays readable for this long. Kubernetes' paginated lists rely on five minutes. */
const FLOOR_MS = 300_000;
/** How often the revision is sampled within that time. */
const SAMPLES_PER_FLOOR = 10;
/** The budget of a small store. */
const BUDGET_BYTES_MIN = 32 * 1_048_576;
/** The budget of a large store, as a share of its size. */
const BUDGET_SHARE = 1 / 4;

/**
 * The default retention: five minutes of writes or a budget of bytes, whichever is more. Every
 * member samples the revision, so that a new leader knows the revision of five minutes ago.
 *
 * Why the budget counts writes and not live keys: after a mistaken delete of every key, a budget
 * that followed them would discard the history that can undo it.
 */
export class HistoryBudget {
  readonly #store: HashedStore;
  /** The revision at each recent check, oldest first. */
  readonly #samples: number[] = [];
  #sampledMs = -Infinity;

  constructor(store: HashedStore) {
    this.#store = store;
  }

  /** Returns the revision to compact to now, or null. Call it on every tick. */
  due(nowMs: number): number | null {
    if (nowMs - this.#sampledMs < FLOOR_MS / SAMPLES_PER_FLOOR) return null;
    this.#sampledMs = nowMs;
    const store = this.#store;
    if (this.#samples.push(store.revision) <= SAMPLES_PER_FLOOR) return null;
    const aged = this.#samples.shift()!;
    if (store.compacting) return null;
    const { log } = store.memory;
    const budgetBytes = Math.max(BUDGET_BYTES_MIN, BUDGET_SHARE * store.bytesInUse);
    const compacted = Math.max(1, store.compactRevision);
    // The state before the oldest write stays readable, even if that write exceeds the budget.
    const revision = Math.min(aged, log.revisionWithin(budgetBytes, compacted) - 1);
    if (revision <= compacted) return null;
    // A compaction scans the whole store, so a busy one waits until it has written as much again.
    const isIdle = aged === store.revision;
    const olderBytes = log.bytesAfter(compacted) - log.bytesAfter(revision);
    return isIdle || olderBytes >= budgetBytes ? revision : null;
  }
}
