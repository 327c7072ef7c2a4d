/** Chooses what a worker does next. It only computes; `worker.ts` carries out the steps. */
import type { IdleWatch, QueueStatus } from "./claimer.ts";

/**
 * How long an idle worker leaves a new item to others after it has lost races for earlier ones.
 * Why: otherwise every idle worker would send requests for every item.
 */
export const HOLD_OFF = { minMs: 50, maxMs: 1_000 };
/**
 * A worker that has sent no request for this long ends its session, and so stops renewing a lease.
 */
const IDLE_MS = 2_000;
/**
 * A worker that makes room for a job to run alone checks this often whether the job still waits.
 */
const DRAIN_MS = 1_000;
/**
 * With `untilEmpty`, a worker stops waiting for items that others are copying after so many rounds.
 */
const BLOCKED_ROUNDS_MAX = 4;

/**
 * - `busy`: the queue has jobs for the worker, or it does not know yet.
 * - `idle`: it has a free slot and no job for it, and watches the queue.
 * - `racing`: its watch has shown a job, and it has claimed none since.
 * - `stopping`: it was stopped or has failed, and only records the outcomes of its running jobs.
 */
export type WorkerState = "busy" | "idle" | "racing" | "stopping";

/**
 * An action, and the state in which the worker takes it.
 *
 * - `claim`: send a request that records outcomes and claims jobs.
 * - `sleep`: wait for the delay, a finished job, the watch or a stop.
 * - `watch`: open a watch, unless one is open.
 * - `holdOff`: another worker has won the race, so leave the next jobs to others for longer.
 * - `leave`: end the session.
 */
export type Step =
  | { readonly action: "claim" | "watch" | "holdOff" | "leave"; readonly state: WorkerState }
  | { readonly action: "sleep"; readonly state: WorkerState; readonly delayMs: number };

/** All that the next step depends on. Times are by the monotonic clock, unless stated. */
export interface Situation {
  readonly state: WorkerState;
  readonly nowMs: number;
  /** The wall clock. */
  readonly wallMs: number;
  /** Whether finished jobs are still to be recorded. */
  readonly hasOutcomes: boolean;
  /** Whether this session has jobs that are running or about to. */
  readonly isRunning: boolean;
  readonly hasFreeSlot: boolean;
  readonly isDraining: boolean;
  /** Whether the worker has slept since its last request. */
  readonly hasWaited: boolean;
  readonly lastRoundAtMs: number;
  readonly holdOffMs: number;
  readonly untilEmpty: boolean;
  /** Whether a job that has replaced one of this worker's is still postponed. */
  readonly awaitsSuccessor: boolean;
  /**
   * The wall-clock due time of the last job that the worker put back in the queue. That job must
   * run with no other job beside it (see `crashes.ts`), and the worker was still busy.
   */
  readonly delayedUntilMs: number;
  readonly status: QueueStatus | null;
  readonly watch: Omit<IdleWatch, "failure" | "wake" | "read" | "close"> | null;
}

/** The worker's next step. */
export function nextStep(situation: Situation): Step {
  const { state, nowMs, hasOutcomes, isRunning, hasFreeSlot, status, watch } = situation;
  if (state === "stopping") {
    if (hasOutcomes) return { action: "claim", state };
    return isRunning ? claimAfter(Infinity, state) : { action: "leave", state };
  }
  // A race lasts until the worker claims a job, or has nothing left to try.
  const active = state === "racing" ? "racing" : "busy";
  if (hasOutcomes) return claimAfter(0, active);
  if (situation.isDraining) return claimAfter(situation.lastRoundAtMs + DRAIN_MS - nowMs, active);
  if (!hasFreeSlot) return claimAfter(Infinity, active);
  if (status === null) return claimAfter(0, active);

  const dueInMs = Math.min(status.dueMs, watch?.dueMs ?? Infinity) - situation.wallMs;
  const mayLeave = situation.untilEmpty && !isRunning &&
    situation.wallMs >= situation.delayedUntilMs;
  if (mayLeave && status.blockedRounds >= BLOCKED_ROUNDS_MAX) return { action: "leave", state };
  // A job that became due during a wait is subject to the hold-off.
  const hasDueJob = dueInMs <= 0 && !situation.hasWaited;
  if (status.hasJobs || hasDueJob) return claimAfter(status.blockedUntilMs - nowMs, active);
  if (mayLeave && dueInMs > 0 && !situation.awaitsSuccessor) return { action: "leave", state };

  // Safety: a new watch would miss a claim that has expired since the last scan.
  if (watch === null ? !status.isScanned : watch.hasEnded) return claimAfter(0, active);
  if (state === "racing") return { action: "holdOff", state: "idle" };
  if (state === "busy" || watch === null) return { action: "watch", state: "idle" };
  if (watch.isExclusive) return idleStep(Infinity, situation);
  const delayMs = Math.min(dueInMs, watch.sinceMs - nowMs) + situation.holdOffMs;
  if (delayMs <= 0) return claimAfter(0, watch.mustScan ? "busy" : "racing");
  return idleStep(delayMs, situation);
}

/**
 * Sleeps until the next job, but keeps the session only if that is soon or it has jobs to see to.
 */
function idleStep(delayMs: number, situation: Situation): Step {
  const { nowMs, wallMs, isRunning, lastRoundAtMs, delayedUntilMs } = situation;
  if (delayMs <= HOLD_OFF.maxMs || isRunning) return claimAfter(delayMs, "idle");
  const leaveInMs = Math.max(lastRoundAtMs - nowMs, delayedUntilMs - wallMs) + IDLE_MS;
  if (leaveInMs <= 0) return { action: "leave", state: "idle" };
  return { action: "sleep", state: "idle", delayMs: Math.min(delayMs, leaveInMs) };
}

function claimAfter(delayMs: number, state: WorkerState): Step {
  return delayMs > 0 ? { action: "sleep", state, delayMs } : { action: "claim", state };
}
