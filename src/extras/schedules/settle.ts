import type { WaitOptions } from "../../client/client.ts";
import { KvorumError } from "../../client/errors.ts";
import type { Operation, Txn } from "../../client/kv/txn.ts";
import { type Session, SessionLostError } from "../../client/recipes/sessions/session.ts";

/**
 * Records a holder's completed work. It retries for as long as the session lasts instead of using
 * the client's deadline, because unrecorded work is repeated.
 *
 * @param txn Has the condition that the session is still the holder.
 * @throws {SessionLostError} if it is not
 */
export async function settle(
  session: Session,
  txn: Txn<WaitOptions, readonly Operation<unknown>[]>,
): Promise<void> {
  const { succeeded } = await txn.commit({ signal: session.lost, deadlineMs: Infinity })
    .catch((error) => {
      if (error instanceof KvorumError && session.lost.aborted) throw session.lost.reason;
      throw error;
    });
  if (!succeeded) throw new SessionLostError("another process has taken over");
}
