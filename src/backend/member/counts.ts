import type { Loop } from "./loop.ts";
import type { OpenedParts } from "./open.ts";
import type { MemberCounts } from "../status.ts";

/** Collects the counters of pending and failed requests from a member's components. */
export function countsOf(
  { proposals, barriers, raft }: OpenedParts,
  { calls, stalls, forwarding }: Loop,
): MemberCounts {
  const { uncommittedBytes, progress } = raft.status();
  const unacknowledged = progress.reduce((sum, { inflightMessages }) => sum + inflightMessages, 0);
  return {
    proposalsPending: proposals.pendingCount,
    proposalsFailed: proposals.failedCount,
    readIndexesSlow: barriers.slowCount,
    readIndexesFailed: barriers.failedCount,
    heartbeatsLate: stalls.lateHeartbeats,
    appliesSlow: stalls.slowApplies,
    forwardsResent: forwarding.resendCount,
    requestsHeld: proposals.pendingCount + barriers.waitingCount + calls.waitingCount +
      unacknowledged,
    bytesHeld: proposals.byteLength + uncommittedBytes,
  };
}
