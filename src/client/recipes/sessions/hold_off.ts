/**
 * The wait after a restore. The restored store lacks the locks and claims that were taken after its
 * backup, and their holders may run for up to one TTL more. The grant of a session's lease says how
 * much of that time is left.
 *
 * Why outside the queue: a caller whose platform ends it sooner would leave an entry behind.
 */
import { pause } from "../../../platform/wait.ts";
import { withSignals } from "../../calls/signals.ts";
import { busyIfTimedOut } from "../wait.ts";
import type { Session } from "./session.ts";

/** Tells the code that created an entry to delete it, and to call {@linkcode untilMayHold}. */
export class HoldOffError extends Error {}

/**
 * Waits until no holder from before a restore can still run. The session may have ended.
 * @throws {LockBusyError} if the caller's deadline passes first
 */
export async function untilMayHold(session: Session, signal: AbortSignal): Promise<void> {
  const { client } = session;
  const { clock, status, shutdown } = client;
  await withSignals([signal, status.ended, shutdown.signal], async (ended) => {
    while (session.holdOffMs > 0) {
      await pause(clock, Math.ceil(session.holdOffMs), ended);
      if (!ended.aborted) continue;
      const cause = "the store was just restored, so the lock may have a holder for " +
        `${Math.ceil(session.holdOffMs / 1_000)} s more`;
      throw busyIfTimedOut(client, ended.reason, cause);
    }
  });
}
