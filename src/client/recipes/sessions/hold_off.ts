/**
 * The wait after a restore, or a failover of a store's database. The store then lacks the latest
 * locks and claims, whose holders may run for up to one TTL more. The grant of a session's lease
 * says how much of that time is left. So does the response to a transaction that puts a key on that
 * lease, because a session outlasts a failover.
 *
 * Every recipe waits, unless it says that it excludes no one: `runInSessions` before its function,
 * and `runWhileHeld` and `inQueue` after they have put their entry. A function that claims further
 * keys in its session calls {@linkcode requireMayHold} after each claim.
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
 * Call it once a write has claimed something.
 * @throws {HoldOffError} if a holder that the store has forgotten may still run
 */
export function requireMayHold(session: Session): void {
  if (session.holdOffMs > 0) throw new HoldOffError();
}

/**
 * Waits until no holder that the store has forgotten can still run. A session may have ended.
 * @throws {LockBusyError} if the caller's deadline passes first
 */
export async function untilMayHold(
  holder: Pick<Session, "client" | "holdOffMs">,
  signal: AbortSignal,
): Promise<void> {
  const { client } = holder;
  const { clock, status, shutdown } = client;
  await withSignals([signal, status.ended, shutdown.signal], async (ended) => {
    while (holder.holdOffMs > 0) {
      await pause(clock, Math.ceil(holder.holdOffMs), ended);
      if (!ended.aborted) continue;
      const cause = "the store was just restored or failed over, so an earlier holder may run " +
        `for ${Math.ceil(holder.holdOffMs / 1_000)} s more`;
      throw busyIfTimedOut(client, ended.reason, cause);
    }
  });
}
