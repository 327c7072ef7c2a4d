import { assert } from "../../base/assert.ts";
import { type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { votersOf } from "./configuration.ts";
import type { VoteMessage, VoteResponse } from "./message.ts";
import { voteResult } from "./quorum.ts";
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
  resetElectionTimer,
} from "./roles.ts";
import type { RaftState } from "./state.ts";

/**
 * The kind of campaign: a pre-vote round, a real election, or an election that the leader requested
 * for a leadership transfer.
 */
export type CampaignKind = "preElection" | "election" | "transfer";

/** Starts a campaign, unless this member already leads or is not eligible. */
export function campaign(state: RaftState, kind: CampaignKind): void {
  if (state.role === "leader" || !state.isPromotable) return;
  // Safety: a member must apply all committed configuration changes first. Otherwise it would count
  // votes under an outdated configuration, and two disjoint quorums could each elect a leader in
  // the same term (etcd-io/raft issue 234).
  if (state.log.hasUnappliedConfiguration()) return;
  const preVote = kind === "preElection";
  if (preVote) becomePreCandidate(state);
  else becomeCandidate(state);
  const { log } = state;
  for (const to of votersOf(state.configuration)) {
    if (to === state.id) continue;
    const message: VoteMessage = {
      type: "vote",
      from: state.id,
      to,
      term: preVote ? state.term + 1 : state.term,
      preVote,
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
      transfer: kind === "transfer",
    };
    // Safety: a real vote request is sent only after the candidate's log and vote are durable.
    // Otherwise the candidate could crash, campaign again in the same term with a shorter log, and
    // count delayed votes that were granted to the longer one.
    (preVote ? state.messages : state.messagesAfterAppend).push(message);
  }
  if (preVote) recordVote(state, state.id, true);
}

/**
 * Handles the leader's `timeoutNow`: campaigns as soon as all committed configuration changes are
 * applied.
 */
export function campaignForTransfer(state: RaftState): void {
  if (state.log.hasUnappliedConfiguration()) state.campaignDue = true;
  else campaign(state, "transfer");
}

/**
 * Shortens the election timeout because `leader` is known to have exited or been removed.
 *
 * Voters campaign in ID order, one heartbeat interval apart, to avoid a split vote. The first waits
 * half an interval so that the others can detect the failure too. This requires pre-vote: if the
 * report is wrong, voters that still hear from the leader reject the campaign before any term
 * changes.
 */
export function scheduleFastFailover(state: RaftState, leader: MemberId): void {
  const { preVote, heartbeatTicks } = state.settings;
  if (leader === NO_MEMBER || state.leader !== leader || state.role !== "follower") return;
  if (!preVote) return;
  state.leader = NO_MEMBER;
  const successors = votersOf(state.configuration).filter((id) => id !== leader);
  const turn = successors.sort((a, b) => a < b ? -1 : 1).indexOf(state.id);
  if (turn < 0) return;
  const waitTicks = Math.ceil(heartbeatTicks / 2) + turn * heartbeatTicks;
  // Any further message from the leader resets the timer to the full timeout.
  state.electionElapsed = Math.max(state.electionElapsed, state.electionTimeout - waitTicks);
}

/** Counts the candidate's vote for itself, once that vote is durable. */
export function countOwnVote(state: RaftState): void {
  const { term, vote } = state.durableHardState;
  if (state.role === "candidate" && term === state.term && vote === state.id) {
    recordVote(state, state.id, true);
  }
}

/**
 * Whether this member ignores vote requests because it believes that a leader is alive (leader
 * stickiness, thesis §4.2.3).
 */
export function sticksToLeader(state: RaftState): boolean {
  if (!state.settings.checkQuorum) return false;
  if (state.role === "leader") return true;
  const { electionTicks, readMode } = state.settings;
  // Safety: a restarted member has forgotten any read lease that it granted, so it refuses votes
  // for one election timeout, by which time that lease has expired.
  if (readMode === "lease" && state.ticks < electionTicks && state.term > 0) return true;
  return state.leader !== NO_MEMBER && state.electionElapsed < electionTicks;
}

/** Handles a vote or pre-vote request whose term `step` has already checked. */
export function onVote(state: RaftState, message: VoteMessage): void {
  const { from, preVote } = message;
  if (!mayVoteFor(state, message) || !isUpToDate(state, message)) {
    refuseVote(state, message);
    return;
  }
  // A granted pre-vote echoes the requested term. The candidate would drop a response with this
  // member's lower term as stale.
  const response = voteResponse(state, message, message.term, true);
  if (preVote) {
    state.messages.push(response);
    if (givesWayTo(state, from)) recordVote(state, from, false);
    return;
  }
  assert(
    message.term === state.term && (state.vote === NO_MEMBER || state.vote === from),
    `A member must vote for only one candidate in term ${state.term}`,
  );
  state.vote = from;
  resetElectionTimer(state);
  state.messagesAfterAppend.push(response);
}

/**
 * Whether a pre-candidate must leave out a rival's pre-vote, because that rival will vote for
 * itself. If both counted on each other, they would split the vote and wait for another election
 * timeout. This does not apply to a rival that needs further votes, and so may be unable to win.
 */
function givesWayTo({ id, role, configuration }: RaftState, rival: MemberId): boolean {
  return role === "preCandidate" && rival < id &&
    voteResult(configuration, (voter) => voter === id || voter === rival) === "won";
}

/**
 * Rejects a vote request and reports this member's term. A rejection depends on no durable state,
 * so it is sent immediately.
 */
export function refuseVote(state: RaftState, message: VoteMessage): void {
  state.messages.push(voteResponse(state, message, state.term, false));
}

function voteResponse(
  state: RaftState,
  { from, preVote }: VoteMessage,
  term: number,
  granted: boolean,
): VoteResponse {
  const commit = state.log.settledCommit;
  return {
    type: "voteResponse",
    from: state.id,
    to: from,
    term,
    preVote,
    granted,
    commit,
    commitTerm: state.log.termAt(commit)!,
  };
}

/**
 * Adopts the commit index in a vote response, if this log contains that entry. The response's term
 * and verdict do not matter, because a committed entry stays committed.
 *
 * Why: a candidate that missed the commit of a removal would otherwise keep waiting for the removed
 * member's vote, and the cluster could stay without a leader.
 */
export function learnCommit(state: RaftState, { commit, commitTerm }: VoteResponse): void {
  const { log } = state;
  if (commit <= log.commit || !log.matches(commit, commitTerm)) return;
  // The response may arrive after this member has won.
  if (state.role === "leader") state.uncommittedBytes -= log.bytesBetween(log.commit, commit);
  log.commitTo(commit);
}

function mayVoteFor(state: RaftState, message: VoteMessage): boolean {
  if (state.vote === message.from) return true;
  if (state.vote === NO_MEMBER && state.leader === NO_MEMBER) return true;
  // Only a pre-vote can be for a future term: a real request has already raised this member's term.
  return message.term > state.term;
}

/**
 * Whether the candidate's log is at least as up to date as this one: compares the terms of the last
 * entries, then their indexes (Raft §5.4.1).
 */
function isUpToDate(state: RaftState, message: VoteMessage): boolean {
  const { lastIndex, lastTerm } = state.log;
  if (message.lastTerm !== lastTerm) return message.lastTerm > lastTerm;
  return message.lastIndex >= lastIndex;
}

/** Counts a vote response if it belongs to the current campaign. */
export function onVoteResponse(state: RaftState, message: VoteResponse): void {
  if (message.preVote) {
    if (state.role !== "preCandidate") return;
    if (message.granted && message.term !== state.term + 1) return;
  } else if (state.role !== "candidate") return;
  recordVote(state, message.from, message.granted);
}

function recordVote(state: RaftState, from: MemberId, granted: boolean): void {
  // Only a voter's first response in a campaign counts.
  if (!state.votes.has(from)) state.votes.set(from, granted);
  const result = voteResult(state.configuration, (id) => state.votes.get(id));
  if (result === "lost") becomeFollower(state, state.term, NO_MEMBER);
  else if (result === "won") {
    if (state.role === "preCandidate") campaign(state, "election");
    else becomeLeader(state);
  }
}
