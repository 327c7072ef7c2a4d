/** The life of one call of `work`: a session while there are jobs, and only watches in between. */
import { backoffMs } from "../../../base/backoff.ts";
import { warnOnce } from "../../../platform/warnings.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { OutcomeUnknownError } from "../../../client/errors.ts";
import { SESSION_RETRY_MS } from "../../../client/limits.ts";
import { pause } from "../../../platform/wait.ts";
import { linkSignals } from "../../../client/calls/signals.ts";
import {
  type HoldOptions,
  isTransient,
  runInSessions,
} from "../../../client/recipes/sessions/hold.ts";
import { isRejectedAsFull } from "../../../client/recipes/server_errors.ts";
import { readNextDue, untilDue } from "./due.ts";
import { reportOverdueClaims } from "./overdue_claims.ts";
import type { IdleState } from "./claimer.ts";
import { HOLD_OFF } from "./steps.ts";
import { JobWorker, type WorkerContext } from "./worker.ts";
import { workerClient } from "./worker_client.ts";

/** A worker retries this often while the store rejects its claims as full. */
const FULL_RETRY_MS = 2_000;
/** How often a worker with `untilEmpty` checks whether an overdue claim has ended. */
const OVERDUE_POLL_MS = 500;

/**
 * Runs jobs until the signal aborts or, with `untilEmpty`, until none is due.
 * @param onResponse Called whenever a worker with `untilEmpty` has read whether one is.
 */
export async function runJobs(
  client: KvorumClient,
  context: WorkerContext,
  options: HoldOptions,
  signal: AbortSignal,
  onResponse: () => void,
): Promise<void> {
  const { clock, prng } = client;
  const { keys, untilEmpty } = context;
  /** Consecutive sessions in which other workers got every job. */
  let lostRaces = 0;
  const holdOffMs = () => lostRaces === 0 ? 0 : backoffMs(HOLD_OFF, 2 * (lostRaces - 1), prng);
  let hasFailed = false;
  let wasOverdue = false;
  // The first session starts at once, so that a worker that may not open one fails at its start.
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    try {
      if (untilEmpty || isFirst) {
        const wait = { signal, deadlineMs: Infinity };
        const { dueMs, claims } = await readNextDue(client, keys, wait);
        onResponse();
        const isOverdue = await reportOverdueClaims(client, keys.name, claims, wait);
        // An overdue claim may have ended between the two reads.
        const isDone = claims.length === 0 || !isOverdue && !wasOverdue;
        wasOverdue = isOverdue;
        if (untilEmpty && dueMs > clock.wallMs()) {
          if (isDone) return;
          if (isOverdue) await pause(clock, OVERDUE_POLL_MS, signal);
          continue;
        }
      } else if (hasFailed) await untilDue(client, keys, null, holdOffMs(), signal);
      hasFailed = false;
      const idle = await runUntilIdle(client, context, options, signal);
      lostRaces = idle?.hasClaimed || isFirst ? 0 : lostRaces + 1;
      if (!untilEmpty) await untilDue(client, keys, idle, holdOffMs(), signal);
    } catch (error) {
      hasFailed = true;
      if (isRejectedAsFull(error)) {
        warnOnce("the store is full and has no headroom for claims; job workers wait for space");
        await pause(clock, FULL_RETRY_MS, signal);
      } else if (error instanceof OutcomeUnknownError || isTransient(error, signal)) {
        await pause(clock, SESSION_RETRY_MS, signal);
      } else throw error;
    }
  }
}

/** Runs jobs, in a new session after each that is lost. */
async function runUntilIdle(
  client: KvorumClient,
  context: WorkerContext,
  options: HoldOptions,
  signal: AbortSignal,
): Promise<IdleState | null> {
  const over = linkSignals(signal);
  let idle = null as IdleState | null;
  try {
    await runInSessions(
      workerClient(client, context.keys),
      { ...options, signal: over.signal },
      async (session, ended) => {
        idle = await new JobWorker(session, ended, context).run();
        over.abort();
      },
    );
    return idle;
  } catch (error) {
    await idle?.watch.close();
    throw error;
  } finally {
    over.release();
  }
}
