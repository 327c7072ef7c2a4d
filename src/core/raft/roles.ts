import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { membersOf } from "./configuration.ts";
import { EntryKind } from "./entry.ts";
import { Inflights } from "./inflights.ts";
import { Progress } from "./progress.ts";
import { appendAsLeader } from "./proposals.ts";
import type { RaftState } from "./state.ts";

/** Becomes a follower in `term`. `leader` is `NO_MEMBER` if unknown. */
export function becomeFollower(state: RaftState, term: number, leader: MemberId): void {
  reset(state, term);
  state.role = "follower";
  state.leader = leader;
}

/** Starts a pre-vote round, which changes neither term nor vote (thesis §9.6). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== "leader", "A leader cannot become a candidate");
  state.votes.clear();
  resetElectionTimer(state);
  state.role = "preCandidate";
  // A pre-candidate that kept its leader would keep rejecting other members' pre-votes.
  state.leader = NO_MEMBER;
}

/** Starts a new term and votes for this member. */
export function becomeCandidate(state: RaftState): void {
  assert(state.role !== "leader", "A leader cannot become a candidate");
  assert(
    !state.log.hasUnappliedConfiguration(),
    "A candidate must have applied every committed configuration",
  );
  reset(state, state.term + 1);
  state.vote = state.id;
  state.role = "candidate";
}

/** Becomes the leader and appends the term's empty first entry (Raft §8). */
export function becomeLeader(state: RaftState): void {
  assert(state.role === "candidate", "Only a candidate can become leader");
  reset(state, state.term);
  state.role = "leader";
  state.leader = state.id;
  const { log } = state;
  for (const id of membersOf(state.configuration)) {
    if (id !== state.id) state.progress.set(id, newProgress(state, log.lastIndex + 1));
  }
  state.uncommittedBytes = log.bytesBetween(log.commit, log.lastIndex);
  appendAsLeader(state, EntryKind.Empty, EMPTY_BYTES);
  // Safety: a new leader must not propose a configuration change while its log may hold an
  // unapplied one, or before it has committed an entry of its own term (Ongaro, raft-dev 2015).
  // Waiting until the empty entry is applied satisfies both rules.
  state.pendingConfigurationIndex = log.lastIndex;
}

/** Creates the replication state for a follower whose log is unknown. */
export function newProgress(state: RaftState, next: number): Progress {
  const { inflightMessagesMax, inflightBytesMax } = state.settings;
  return new Progress(next, state.ticks, new Inflights(inflightMessagesMax, inflightBytesMax));
}

/** Restarts the election timer with a new random timeout. */
export function resetElectionTimer(state: RaftState): void {
  const { electionTicks, prng } = state.settings;
  state.electionElapsed = 0;
  state.electionTimeout = prng.between(electionTicks, 2 * electionTicks);
}

function reset(state: RaftState, term: number): void {
  assert(term >= state.term, `The term must not decrease from ${state.term} to ${term}`);
  if (term !== state.term) {
    state.acknowledged = 0;
    state.term = term;
    state.vote = NO_MEMBER;
    // Safety: acknowledgements from the old term that are still waiting for a write may refer to
    // entries that the new leader replaces. Dropping them is harmless, because Raft tolerates
    // message loss.
    state.messagesAfterAppend = [];
  }
  state.leader = NO_MEMBER;
  resetElectionTimer(state);
  state.heartbeatElapsed = 0;
  state.votes.clear();
  state.progress.clear();
  state.reads.clear();
  state.transferee = NO_MEMBER;
  state.leaseTick = -Infinity;
  state.leaseRevoked = false;
  state.campaignDue = false;
  state.pendingConfigurationIndex = 0;
  state.uncommittedBytes = 0;
  state.sendsDue = false;
}
