import { pause, retrying } from "../../../platform/wait.ts";
import { LEASE, type LeaseRevokeResponse } from "../../../proto/lease.ts";
import type { KvorumClient } from "../../client.ts";
import { NOT_RESENT, OutcomeUnknownError } from "../../errors.ts";
import { SESSION_RETRY_MS } from "../../limits.ts";

/**
 * Revokes a session's lease. etcd cannot deduplicate a retry, so the client sends none. This
 * function does until the client's deadline, because any attempt that finds the lease proves that
 * it was held.
 */
export async function revokeLease(
  client: KvorumClient,
  id: bigint,
): Promise<LeaseRevokeResponse["entry"]> {
  const { clock, shutdown } = client;
  const endMs = clock.nowMs() + client.deadlineMs;
  const attempt = () =>
    client.call(LEASE.LeaseRevoke, () => ({ id, entry: {} }), ({ entry }) => entry);
  return await retrying(attempt, async (error) => {
    const isLate = clock.nowMs() + SESSION_RETRY_MS >= endMs || shutdown.signal.aborted;
    const wasNotResent = error instanceof OutcomeUnknownError &&
      error.message.endsWith(NOT_RESENT);
    if (isLate || !wasNotResent) throw error;
    await pause(clock, SESSION_RETRY_MS, shutdown.signal);
  });
}
