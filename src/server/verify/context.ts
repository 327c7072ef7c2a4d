import { type Clock, type KvorumClient, KvorumError, type Prng } from "../../client/mod.ts";
import type { Tally } from "./guarantees.ts";
import type { OperationLog } from "./operations.ts";

/** The kinds of completed work that a verification reports. */
export type Progress =
  | "writes"
  | "reads"
  | "increments"
  | "watched revisions"
  | "locks held"
  | "elections won"
  | "expired keys";

/** One client of a verification. */
export interface Participant {
  /** Its name in counterexamples. */
  readonly name: string;
  readonly client: KvorumClient;
  /** Whether it uses a single endpoint of several, which may be down at the end. */
  readonly isPinned: boolean;
}

/** What the workloads of one verification share. */
export interface Context {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly tally: Tally;
  readonly log: OperationLog;
  /** Called for each completed operation. */
  readonly onProgress: (what: Progress) => void;
  /** Called for each call that failed, as calls do during an outage. */
  readonly onFailure: (error: KvorumError) => void;
}

/**
 * Reports the error of a failed call, so that its workload can continue.
 * @throws any other error, unless it is the reason of `signal`
 */
export function tolerate(context: Context, error: unknown, signal?: AbortSignal): void {
  if (signal?.aborted && error === signal.reason) return;
  if (!(error instanceof KvorumError)) throw error;
  context.onFailure(error);
}
