import { HISTORY_LEVEL } from "../../../base/level.ts";
import type { HashedStore } from "../../../core/mvcc/hashed_store.ts";

/** Every write stays readable for this long. Kubernetes' paginated lists rely on five minutes. */
const FLOOR_MS = 300_000;
/** How often the revision is sampled within that time. */
const SAMPLES_PER_FLOOR = 10;
/** The budget of a small store. */
const BUDGET_BYTES_MIN = 32 * 1_048_576;
/** The budget of a large store, as a share of its size. */
const BUDGET_SHARE = 1 / 4;

/** What the budget reads of a state machine. */
interface BudgetedMachine {
  readonly store: HashedStore;
  readonly level: number;
}

/** The writes since the budget began to apply. */
interface Progress {
  /** The revision through which they are counted. */
  readonly revision: number;
  readonly writtenBytes: number;
  /** The bytes of history, counted from its newest end, that they do not yet allow to discard. */
  readonly protectedBytes: number;
}

/**
 * The default retention: five minutes of writes or a budget of bytes, whichever is more. Every
 * member samples the revision, so that a new leader knows the revision of five minutes ago.
 *
 * Why the budget counts writes and not live keys: after a mistaken delete of every key, a budget
 * that followed them would discard the history that can undo it.
 *
 * Safety: a store may have inherited far more history, from a lower feature level or a backup. That
 * history is discarded only in step with new writes: nothing until one budget has been written,
 * and then at most twice the bytes written.
 */
export class HistoryBudget {
  readonly #machine: BudgetedMachine;
  /** The revision at each recent check, oldest first. */
  readonly #samples: number[] = [];
  #sampledMs = -Infinity;
  #isStarted = false;
  /** Null until the member is ready and has seen `HISTORY_LEVEL`. */
  #progress: Progress | null = null;

  constructor(machine: BudgetedMachine) {
    this.#machine = machine;
  }

  /** Call once the member is ready, so that the entries that it replays count as no new writes. */
  start(): void {
    this.#isStarted = true;
    this.#beginCounting();
  }

  /** Returns the revision to compact to now, or null. Call it on every tick. */
  due(nowMs: number): number | null {
    this.#beginCounting();
    if (nowMs - this.#sampledMs < FLOOR_MS / SAMPLES_PER_FLOOR) return null;
    this.#sampledMs = nowMs;
    const { store } = this.#machine;
    const progress = this.#progress &&= progressAfter(this.#progress, store);
    if (this.#samples.push(store.revision) <= SAMPLES_PER_FLOOR) return null;
    const aged = this.#samples.shift()!;
    if (store.compacting || progress === null) return null;
    const { log } = store.memory;
    const budgetBytes = Math.max(BUDGET_BYTES_MIN, BUDGET_SHARE * store.bytesInUse);
    if (progress.writtenBytes < budgetBytes) return null;
    const keptBytes = Math.max(budgetBytes, progress.protectedBytes);
    const compacted = Math.max(1, store.compactRevision);
    const revision = Math.min(aged, log.revisionKeeping(keptBytes, compacted));
    if (revision <= compacted) return null;
    // A compaction scans the whole store, so a busy one waits until it has written as much again.
    const isIdle = aged === store.revision;
    const olderBytes = log.bytesAfter(compacted) - log.bytesAfter(revision);
    return isIdle || olderBytes >= budgetBytes ? revision : null;
  }

  #beginCounting(): void {
    const { store, level } = this.#machine;
    if (this.#progress !== null || !this.#isStarted || level < HISTORY_LEVEL) return;
    const protectedBytes = store.memory.log.bytesAfter(store.compactRevision);
    this.#progress = { revision: store.revision, writtenBytes: 0, protectedBytes };
  }
}

/** Adds the store's latest writes. */
function progressAfter(before: Progress, store: HashedStore): Progress {
  const { log } = store.memory;
  const addedBytes = log.bytesAfter(before.revision);
  // The history has grown by these bytes and may lose twice as many. A compaction by an operator or
  // for space may have left less.
  const historyBytes = log.bytesAfter(store.compactRevision);
  return {
    revision: store.revision,
    writtenBytes: before.writtenBytes + addedBytes,
    protectedBytes: Math.min(before.protectedBytes - addedBytes, historyBytes),
  };
}
