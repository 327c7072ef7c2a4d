import { compare, op } from "../../../kv/txn.ts";
import { type Session, untilLost, withSessionLease } from "../../sessions/session.ts";
import type { JobKeys } from "../layout/keys.ts";
import { despiteCompaction, findJob } from "../layout/lookup.ts";
import { type Claim, claimOne } from "./claims.ts";
import type { Scope } from "./crashes.ts";

/** A job that must run alone, which a busy worker has returned and now makes room for. */
export interface Drain {
  readonly id: string;
  readonly scope: Scope;
  /** By the monotonic clock. */
  readonly startedMs: number;
  /** The revision of its record at the last step. */
  seenRevision?: number | undefined;
}

/**
 * Takes one step of a drain. Only the worker that holds the queue's drain key continues, so the
 * others stay at work. The job remains in the queue meanwhile, where any idle worker can take it.
 *
 * @param isEmpty Whether the worker could start the job now.
 * @returns "waiting", or else the claims with which the drain has ended
 */
export async function continueDrain(
  session: Session,
  keys: JobKeys,
  drain: Drain,
  isEmpty: boolean,
): Promise<Claim[] | "waiting"> {
  const { client, lease } = session;
  const wait = untilLost(session);
  const job = await despiteCompaction(() => findJob(client, keys, drain, wait));
  // Another busy worker returns the job at once, so only a lasting claim shows that it has started.
  const hasStarted = job?.place === "active"
    ? job.kv.modRevision === drain.seenRevision
    : job?.place !== "retry" || job.record.crashedAttempt !== job.record.attempts;
  drain.seenRevision = job?.kv.modRevision;
  if (hasStarted || isEmpty && job?.place === "retry") {
    await releaseDrain(session, keys);
    if (hasStarted) return [];
    const claim = await claimOne(session, keys, { ...job!, state: "retry", hasValue: false });
    return claim === null ? "waiting" : [claim];
  }
  const holder = await client.get(keys.drain, wait);
  if (holder !== null) return holder.lease === lease ? "waiting" : [];
  const txn = client.txn().when(compare.missing(keys.drain)).do(op.put(keys.drain, "", { lease }));
  return (await withSessionLease(txn.commit(wait))).succeeded ? "waiting" : [];
}

/** Deletes the drain key if this session holds it, so that another worker can drain. */
export async function releaseDrain(session: Session, keys: JobKeys): Promise<void> {
  const isOwn = compare.lease(keys.drain, "==", session.lease);
  await session.client.txn().when(isOwn).do(op.delete(keys.drain)).commit(untilLost(session));
}
