import { type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { votersOf } from "./configuration.ts";
import type { Progress } from "./progress.ts";
import { isActive } from "./replication.ts";
import type { RaftState } from "./state.ts";

/** A write counts as stalled after this many election timeouts. */
const STALLED_WRITE_TIMEOUTS = 5;

/** The result of a leadership transfer request. */
export type TransferResult = "started" | "notLeader" | "alreadyLeader" | "notVoter";

/**
 * Starts transferring leadership to `to` (thesis §3.10). The leader stops accepting proposals, and
 * sends `timeoutNow` once `to` has the whole log. The transfer is abandoned after one election
 * timeout.
 */
export function transferLeadership(state: RaftState, to: MemberId): TransferResult {
  if (state.role !== "leader") return "notLeader";
  if (to === state.id) return "alreadyLeader";
  const progress = state.progress.get(to);
  if (progress === undefined || !votersOf(state.configuration).includes(to)) return "notVoter";
  if (state.transferee !== to) start(state, to, progress);
  return "started";
}

/** Starts a transfer to the active voter with the highest match index, if there is one. */
export function transferToBestVoter(state: RaftState): void {
  let best: Progress | undefined;
  let to = NO_MEMBER;
  for (const id of state.configuration.voters) {
    const progress = state.progress.get(id);
    if (progress === undefined || !isActive(state, id)) continue;
    if (best !== undefined && progress.match <= best.match) continue;
    best = progress;
    to = id;
  }
  if (best !== undefined) start(state, to, best);
}

function start(state: RaftState, to: MemberId, progress: Progress): void {
  state.transferee = to;
  state.transferElapsed = 0;
  state.timeoutNowSent = false;
  if (progress.match < state.log.lastIndex) progress.emptyAppendDue = true;
  state.sendsDue = true;
}

/**
 * Sends `timeoutNow` once the transferee has the whole log. Called last in a turn, so that the
 * transferee first receives the commit index and knows of any committed configuration change.
 */
export function maybeSendTimeoutNow(state: RaftState): void {
  const { transferee: to } = state;
  if (to === NO_MEMBER || state.timeoutNowSent) return;
  if (state.progress.get(to)?.match !== state.log.lastIndex) return;
  state.timeoutNowSent = true;
  state.leaseRevoked = true;
  state.messages.push({ type: "timeoutNow", from: state.id, to, term: state.term });
}

/**
 * Abandons a transfer after an election timeout. A leader that has been removed then starts
 * another.
 */
export function tickTransfer(state: RaftState): void {
  if (state.transferee === NO_MEMBER) return;
  if (++state.transferElapsed < state.settings.electionTicks) return;
  state.transferee = NO_MEMBER;
  if (!state.isVoter) transferToBestVoter(state);
}

/**
 * Transfers leadership when the leader's disk has stalled. The followers still commit its entries,
 * but it applies only what is durable locally, so it could neither expire leases nor serve reads.
 */
export function tickWrite(state: RaftState): void {
  const { settings, writing } = state;
  if (writing === null || ++state.writingTicks < STALLED_WRITE_TIMEOUTS * settings.electionTicks) {
    return;
  }
  transferIfOvertaken(state);
}

/** Transfers leadership if the followers have committed entries that the leader has not stored. */
export function transferIfOvertaken(state: RaftState): void {
  const { log } = state;
  if (state.transferee === NO_MEMBER && log.commit > log.stable) transferToBestVoter(state);
}
