/** Returns interrupted jobs to the queue, where workers claim them like any other. */
import { CompactedError } from "../../../client/errors.ts";
import { compare, op, type Operation } from "../../../client/kv/txn.ts";
import { isTooLarge } from "../../../client/recipes/server_errors.ts";
import { type Session, untilLost } from "../../../client/recipes/sessions/session.ts";
import { nested } from "../../../client/kv/nested_txn.ts";
import { claimedJobsIn, readClaimsOps } from "../layout/states.ts";
import { BATCH_MAX } from "./claims.ts";
import { afterCrash } from "./crashes.ts";
import type { HandlerContext } from "./handler.ts";
import { convertTakenItem } from "./taken_items.ts";
import { outcomeOps, requeueOps } from "./outcomes.ts";

/**
 * Requeues the jobs whose claims have expired, and those that this session has claimed with a
 * request whose response was lost. If several workers do this at once, each job still moves only
 * once.
 *
 * Safety: the session must have no claiming request in flight.
 *
 * @param revision That of the worker's last round, or zero. If another worker has requeued jobs
 * since, they still count as found, because that round has not seen them as ready.
 * @param known The IDs of the jobs that the worker knows it has claimed.
 * @returns whether it has found any
 */
export async function requeueInterrupted(
  session: Session,
  { keys, policy }: HandlerContext,
  revision: number,
  known: ReadonlySet<string>,
): Promise<boolean> {
  const read = (at: number) =>
    session.client.txn().do(...readClaimsOps(keys, at)).commit(untilLost(session));
  const { results } = await read(revision).catch((error) => {
    if (error instanceof CompactedError) return read(0);
    throw error;
  });
  const { held, unheld } = claimedJobsIn(keys, results);
  const moves: Operation<unknown>[] = [];
  for (const { id, record, kv, claimKey } of held) {
    if (claimKey.lease !== session.lease || known.has(id)) continue;
    const revisions = { token: claimKey.createRevision, rewrittenAt: kv.modRevision };
    const claim = { id, record, ...revisions, item: null, hasOnePart: false };
    moves.push(outcomeOps(keys, { type: "released", claim }));
  }
  for (const job of unheld) {
    if (job.place === "item") moves.push(...await convertTakenItem(session, keys, job));
    else {
      // Safety: every claim, cancellation and recovery rewrites or deletes the record.
      const isStillInterrupted = compare.modRevision(job.kv.key, "==", job.kv.modRevision);
      const requeue = requeueOps(keys, job.id, afterCrash(job.record, policy.attempts));
      moves.push(nested([isStillInterrupted], [op.delete(job.kv.key), ...requeue]));
    }
  }
  await commitInBatches(session, moves);
  return moves.length + unheld.length > 0;
}

async function commitInBatches(session: Session, moves: Operation<unknown>[]): Promise<void> {
  for (let start = 0, size = BATCH_MAX; start < moves.length;) {
    try {
      await session.client.txn().do(...moves.slice(start, start + size)).commit(untilLost(session));
      start += size;
    } catch (error) {
      if (!isTooLarge(error) || size === 1) throw error;
      size /= 2;
    }
  }
}
