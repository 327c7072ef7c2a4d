import { compare, op } from "../../../client/kv/txn.ts";
import {
  type Session,
  untilLost,
  withSessionLease,
} from "../../../client/recipes/sessions/session.ts";
import type { JobKeys } from "../layout/keys.ts";
import { despiteCompaction, findJob } from "../layout/lookup.ts";
import { type Claim, claimOne } from "./claims.ts";
import type { Scope } from "./crashes.ts";

/**
 * A busy worker that claims a job that must run alone puts it back in the queue. It then _drains_:
 * it starts no further job, and lets its running jobs finish, to make room for that one.
 */
export interface Drain {
  readonly id: string;
  readonly scope: Scope;
  /** When the drain started, by the monotonic clock. */
  readonly startedMs: number;
  hasKey?: boolean;
  /** The revision of the job's record at the last step. */
  seenRevision?: number | undefined;
}

/**
 * Takes one step of a drain. Only the worker that holds the queue's drain key (`.drain`) continues
 * to drain, so the others keep running jobs. The job remains in the queue meanwhile, where any idle
 * worker can take it.
 *
 * @param isEmpty Whether the worker could start the job now.
 * @returns "waiting" until the drain ends. Then the job's claim, or none if this worker did not get
 * the job.
 */
export async function continueDrain(
  session: Session,
  keys: JobKeys,
  drain: Drain,
  isEmpty: boolean,
): Promise<Claim[] | "waiting"> {
  drain.hasKey ||= await acquireDrain(session, keys);
  if (!drain.hasKey) return [];
  const job = await despiteCompaction(() =>
    findJob(session.client, keys, drain, untilLost(session))
  );
  // A busy worker may claim the job and return it at once. The job therefore counts as started only
  // if two consecutive checks see the same claim.
  const hasStarted = job?.place === "active"
    ? job.kv.modRevision === drain.seenRevision
    : job?.place !== "retry" || job.record.crashedAttempt !== job.record.attempts;
  drain.seenRevision = job?.kv.modRevision;
  const isRescheduled = job?.place === "retry" && job.state === "delayed" &&
    keys.dueMsOf(job.kv) !== job.record.returnedUntilMs;
  const isOver = hasStarted || isRescheduled;
  if (!isOver && !(isEmpty && job?.place === "retry")) return "waiting";
  drain.hasKey = false;
  await releaseDrain(session, keys);
  if (isOver) return [];
  const claim = await claimOne(session, keys, { ...job!, state: "retry", hasValue: false });
  return claim === null ? "waiting" : [claim];
}

/** Creates the drain key unless it exists. Returns whether this session holds it. */
async function acquireDrain(session: Session, keys: JobKeys): Promise<boolean> {
  const { client, lease } = session;
  const holder = await client.get(keys.drain, untilLost(session));
  if (holder !== null) return holder.lease === lease;
  const txn = client.txn().when(compare.missing(keys.drain)).do(op.put(keys.drain, "", { lease }));
  return (await withSessionLease(txn.commit(untilLost(session)))).succeeded;
}

/** Deletes the drain key if this session holds it, so that another worker can drain. */
export async function releaseDrain(session: Session, keys: JobKeys): Promise<void> {
  const isOwn = compare.lease(keys.drain, "==", session.lease);
  await session.client.txn().when(isOwn).do(op.delete(keys.drain)).commit(untilLost(session));
}
