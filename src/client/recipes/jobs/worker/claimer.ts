/** What a worker needs from a way of claiming jobs. */
import type { KeyValue } from "../../../key_value.ts";
import type { Claim, Outcome } from "./claims.ts";

/** The requests of one worker in one session. Only one is in flight at a time. */
export interface Claimer {
  /** Sends one request, which records outcomes and claims jobs. Returns the claimed jobs. */
  send(round: Round): Promise<Claim[]>;
  /** Does the work that the next round needs, once the claimed jobs have started. */
  prepare(): Promise<void>;
  /** What the last round has shown of the queue. Null if it has shown nothing. */
  outlook(): Outlook | null;
  /** Whether a job that has replaced this one may still be postponed for it. */
  mayHaveSuccessor(id: string): boolean;
  /** Starts to wait for jobs that the outlook does not show. The caller must close the result. */
  watch(outlook: Outlook): IdleWatch;
  /** Notes the size of a job, as a forecast for the next ones. */
  sawItem(item: KeyValue): void;
}

/** What a worker wants from one request. */
export interface Round {
  /** Finished jobs to record. `send` removes each one that it has written. */
  readonly outcomes: Outcome[];
  /** How many jobs to claim. */
  readonly free: number;
  /** Whether the worker has waited since the previous round. */
  readonly hasWaited: boolean;
  /** Whether to search for abandoned jobs. Undefined if the worker has no watch that could tell. */
  readonly mustScan: boolean | undefined;
  /** Whether the worker will call `mayHaveSuccessor` after the round. */
  readonly findsSuccessors: boolean;
  /** Whether it only records outcomes. */
  readonly isEnding: boolean;
}

/** The queue as a worker has last seen it. */
export interface Outlook {
  readonly revision: number;
  /** Whether the round has searched for abandoned jobs. */
  readonly isScanned: boolean;
  /** Whether it has left items or abandoned jobs to claim. */
  readonly hasJobs: boolean;
  /** When the first retry or delayed job is due, by the wall clock. Infinity if there is none. */
  readonly dueMs: number;
  /** Set while the next jobs must wait for a suspect (see `slots.ts`): when to look again. */
  readonly rescanAtMs: number | null;
  /** Consecutive rounds in which every candidate was being copied by another worker. */
  readonly blockedRounds: number;
  /** The end of the backoff after such a round. */
  readonly blockedUntilMs: number;
  /** Whether a new watch would be exclusive. */
  readonly canWait: boolean;
}

/** Tells a worker with a free slot when its queue is worth another request. */
export interface IdleWatch {
  /**
   * Whether each job wakes only one worker, also when it falls due. The worker then needs neither a
   * hold-off nor a timer.
   */
  readonly isExclusive: boolean;
  /** When the oldest reason for a request arose, by the monotonic clock. Infinity if there is none. */
  readonly sinceMs: number;
  /** When the first job that was scheduled since the last read is due. Infinity if there is none. */
  readonly dueMs: number;
  /** Whether a job may have been abandoned, postponed or requeued. */
  readonly mustScan: boolean;
  /** Whether it has ended or lost events. The worker must read the queue and open a new watch. */
  readonly isBroken: boolean;
  /** The error that has ended the watch for good. */
  readonly failure: { readonly error: unknown } | null;
  /** Called when there is a first reason for a request, a sooner due time, a break or a failure. */
  wake: () => void;
  /** Drops the reasons that a read at this revision has covered. */
  read(revision: number, isScanned: boolean): void;
  close(): Promise<void>;
}

/** What a worker without jobs knows: when its next job is due, and the changes since. */
export interface IdleState {
  readonly dueMs: number;
  readonly watch: IdleWatch;
}
