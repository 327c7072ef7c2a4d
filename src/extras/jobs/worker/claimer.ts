/** The types that a worker shares with its claimer, which sends the requests that claim jobs. */
import type { StoredJob } from "../layout/keys.ts";
import type { Outcome } from "./outcomes.ts";

/** What a worker wants from one request. */
export interface Round {
  /** Finished jobs to record. `send` removes each one that it has written. */
  readonly outcomes: Outcome[];
  /** How many jobs to claim. */
  readonly free: number;
  /** Whether the worker has waited since the previous round. */
  readonly hasWaited: boolean;
  /**
   * Whether to search for interrupted jobs. Undefined if the worker has no watch that could tell.
   */
  readonly mustScan: boolean | undefined;
  /** Whether the worker needs `QueueStatus.retries`, which adds a read to a `Next` request. */
  readonly findsSuccessors: boolean;
  /** Whether it only records outcomes. */
  readonly isEnding: boolean;
}

/** The queue as a worker has last seen it. */
export interface QueueStatus {
  readonly revision: number;
  /** Whether the round has searched for interrupted jobs. */
  readonly isScanned: boolean;
  /** Whether that search suggests that there are some. */
  readonly needsRecovery: boolean;
  /** Whether it has left jobs to claim. */
  readonly hasJobs: boolean;
  /** The first delayed jobs and pending retries, if the last request has read them. */
  readonly retries: readonly StoredJob[];
  /** When the first retry or delayed job is due, by the wall clock. Infinity if there is none. */
  readonly dueMs: number;
  /** Consecutive rounds in which no job could start, because the first items were being copied. */
  readonly blockedRounds: number;
  /** The end of the backoff after such a round. */
  readonly blockedUntilMs: number;
  /**
   * Whether the worker can call `Wait`, which wakes one worker per job. Otherwise each job wakes
   * every idle worker.
   */
  readonly canWait: boolean;
}

/** Tells a worker with a free slot when its queue is worth another request. */
export interface IdleWatch {
  /**
   * Whether each job wakes only one worker, also when it falls due. The worker then needs neither a
   * hold-off nor a timer.
   */
  readonly isExclusive: boolean;
  /**
   * When the oldest reason for a request arose, by the monotonic clock. Infinity if there is none.
   */
  readonly sinceMs: number;
  /**
   * When the first job that was scheduled since the last read is due. Infinity if there is none.
   */
  readonly dueMs: number;
  /** Whether a job may have been interrupted, postponed or requeued. */
  readonly mustScan: boolean;
  /**
   * Whether it has delivered its one wake-up, or lost events. The worker then needs a new watch.
   */
  readonly hasEnded: boolean;
  /** The error that has ended the watch for good. */
  readonly failure: { readonly error: unknown } | null;
  /** Called when there is a first reason for a request, a sooner due time, its end or a failure. */
  wake: () => void;
  /** Drops the reasons that a read at this revision has covered. */
  read(revision: number, isScanned: boolean): void;
  close(): Promise<void>;
}

/** What a worker without jobs knows: when its next job is due, and the changes since. */
export interface IdleState {
  readonly dueMs: number;
  readonly watch: IdleWatch;
  /** Whether the session that has just ended claimed any job. */
  readonly hasClaimed?: boolean;
}
