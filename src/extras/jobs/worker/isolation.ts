/**
 * The attempt of a job that must run alone. A crash after its recorded start can make a dead
 * letter.
 */
import { waitAtMost } from "../../../platform/wait.ts";
import { OutcomeUnknownError } from "../../../client/errors.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { op } from "../../../client/kv/txn.ts";
import {
  type Session,
  SessionLostError,
  untilLost,
} from "../../../client/recipes/sessions/session.ts";
import { isLastAttempt, type JobKeys, type JobRecord } from "../layout/keys.ts";
import { nested } from "../../../client/kv/nested_txn.ts";
import { type Claim, isHeld, isRecordUnchanged } from "./claims.ts";
import type { Scope } from "./crashes.ts";
import type { Outcome } from "./outcomes.ts";
import type { JobSlots } from "./slots.ts";

/** How often a worker sends the start of an isolated attempt while the outcome stays unknown. */
const START_REQUESTS_MAX = 3;

/**
 * Records the start of an attempt, and runs it. It waits for the response first, so that a handler
 * cannot kill the process before the request has left.
 *
 * Safety: the store may have recorded the start although no response arrives. The handler then runs
 * anyway, while the claim is still valid. Otherwise an outage would make a dead letter of a job
 * that no handler saw.
 */
export async function attemptInIsolation(
  session: Session,
  { keys, slots }: { readonly keys: JobKeys; readonly slots: JobSlots },
  claim: Claim,
  scope: Scope,
  runHandler: () => Promise<Outcome>,
): Promise<Outcome> {
  let recording = recordStart(session, keys, claim, scope === "client" || !slots.sharesClient);
  // The handler may await a worker that starts later, so that worker is not paused. Its jobs may
  // then cause a crash, so the record must stop saying that this job runs alone.
  slots.onShared = scope === "client" || slots.sharesClient ? null : () => {
    slots.onShared = null;
    recording = recording.then((started) => recordStart(session, keys, started, false));
    // deno-lint-ignore kvorum/no-silent-catch -- it is awaited below, unless the job is done
    recording.catch(() => {});
  };
  try {
    await waitAtMost(session.client.clock, session.remainingMs / 2, recording);
  } catch (error) {
    if (!(error instanceof OutcomeUnknownError)) throw error;
  }
  const outcome = await runHandler().finally(() => slots.onShared = null);
  // A success deletes the record, so it does not matter whether the start was recorded.
  if (outcome.type === "done") return outcome;
  const started = await recording;
  // A cancellation may have arrived between the claim and the start.
  const { record } = isLastAttempt(started.record) ? started : outcome.claim;
  return { ...outcome, claim: { ...started, record } };
}

/**
 * Records that a job starts alone. A later crash is then blamed on this job, unless a job of
 * another queue may have caused it.
 */
async function recordStart(
  session: Session,
  keys: JobKeys,
  claim: Claim,
  isAloneInClient: boolean,
): Promise<Claim> {
  const key = keys.active + claim.id;
  const { attempts } = claim.record;
  const record: JobRecord = {
    ...claim.record,
    isolatedAttempt: isAloneInClient ? attempts : undefined,
    startedAttempt: attempts,
  };
  const txn = session.client.txn().when(isHeld(keys, claim)).do(
    nested([isRecordUnchanged(keys, claim)], [op.put(key, JSON.stringify(record))]),
    op.get(key),
  );
  for (let requests = 1;; requests++) {
    try {
      const { succeeded, results } = await txn.commit(untilLost(session));
      if (!succeeded) throw new SessionLostError();
      const stored = results[1] as KeyValue;
      return { ...claim, record: stored.json<JobRecord>(), rewrittenAt: stored.modRevision };
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError) || requests === START_REQUESTS_MAX) throw error;
    }
  }
}
