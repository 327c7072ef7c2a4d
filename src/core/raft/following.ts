/** The follower's side of replication: appends, heartbeats and snapshots from the leader. */
import { assert } from "../../base/assert.ts";
import { isMember } from "./configuration.ts";
import type { AppendMessage, Envelope, HeartbeatMessage, SnapshotMessage } from "./message.ts";
import { becomeFollower } from "./roles.ts";
import type { RaftState } from "./state.ts";

/** Accepts the sender of an append, heartbeat or snapshot as the leader of the current term. */
export function follow(state: RaftState, message: Envelope): void {
  const { from, term } = message;
  const { leader } = state;
  assert(
    state.role !== "leader" && (state.role !== "follower" || leader === 0n || leader === from),
    `Term ${term} has two leaders, ${leader.toString(16)} and ${from.toString(16)}`,
  );
  if (state.role !== "follower") becomeFollower(state, term, from);
  state.leader = from;
  state.hasSeenLeader = true;
  state.electionElapsed = 0;
}

/** Handles an append request (Raft §5.3). */
export function onAppend(state: RaftState, message: AppendMessage): void {
  const { log } = state;
  const { prevIndex, prevTerm, entries } = message;
  if (!isWellFormed(message)) return;
  if (prevIndex < log.commit) {
    // Committed entries always match the leader's. Reporting the commit index also covers a
    // `prevIndex` that has been compacted away here and cannot be checked.
    acknowledge(state, message, log.commit);
    return;
  }
  if (!log.matches(prevIndex, prevTerm)) {
    rejectAppend(state, message, log.lastPossibleMatch(prevIndex, prevTerm));
    return;
  }
  log.merge(entries);
  const matched = prevIndex + entries.length;
  // Safety: entries after `matched` may be left over from an older leader, so the commit index
  // stops at what this message has verified.
  const commit = Math.min(message.commit, matched);
  // A message that only raises the commit index needs no response, because it would repeat the last
  // acknowledgement. If that acknowledgement was lost, the leader keeps probing with empty appends;
  // once the commit index stops rising they are no longer commit notices and are acknowledged.
  const isCommitNotice = entries.length === 0 && commit > log.commit &&
    matched <= state.acknowledged;
  log.commitTo(commit);
  if (!isCommitNotice) acknowledge(state, message, matched);
}

/**
 * Whether indexes are consecutive after `prevIndex`, and terms never decrease or exceed the
 * sender's.
 */
function isWellFormed({ term, prevIndex, prevTerm, entries }: AppendMessage): boolean {
  let lastTerm = prevTerm;
  for (let i = 0; i < entries.length; i++) {
    if (entries[i].index !== prevIndex + 1 + i || entries[i].term < lastTerm) return false;
    lastTerm = entries[i].term;
  }
  return lastTerm <= term;
}

/** Handles a heartbeat: advances the commit index and echoes the read round. */
export function onHeartbeat(state: RaftState, message: HeartbeatMessage): void {
  state.log.commitTo(message.commit);
  state.messages.push({
    type: "heartbeatResponse",
    from: state.id,
    to: message.from,
    term: state.term,
    readContext: message.readContext,
  });
}

/** Handles a snapshot message. The caller has already fetched the snapshot's data. */
export function onSnapshot(state: RaftState, message: SnapshotMessage): void {
  const { log } = state;
  const { snapshot } = message;
  if (snapshot.index > log.commit && isMember(snapshot.configuration, state.id)) {
    if (log.matches(snapshot.index, snapshot.term)) log.commitTo(snapshot.index);
    else {
      log.restore(snapshot);
      state.configuration = snapshot.configuration;
    }
  }
  acknowledge(state, message, log.commit);
}

/**
 * Acknowledges the log through `index`.
 *
 * Safety: the leader counts this toward a quorum, so it is sent only after those entries are
 * durable.
 */
function acknowledge(state: RaftState, message: Envelope, index: number): void {
  assert(index <= state.log.lastIndex, `A follower cannot acknowledge the missing entry ${index}`);
  state.acknowledged = index;
  state.messagesAfterAppend.push({
    type: "appendResponse",
    from: state.id,
    to: message.from,
    term: state.term,
    rejected: false,
    index,
    hintIndex: state.defersCommitNotice ? 1 : 0,
    hintTerm: 0,
  });
}

/** Rejects an append. A rejection depends on no durable state, so it is sent immediately. */
function rejectAppend(
  state: RaftState,
  message: AppendMessage,
  hint: { index: number; term: number },
): void {
  state.messages.push({
    type: "appendResponse",
    from: state.id,
    to: message.from,
    term: state.term,
    rejected: true,
    index: message.prevIndex,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}

/**
 * Sends this member's higher term to a stale leader, which then steps down. Without this, a member
 * whose term ran ahead could never rejoin: it ignores the leader, and leader stickiness makes the
 * others ignore its vote requests.
 */
export function rejectStaleLeader(state: RaftState, message: Envelope): void {
  state.messages.push({
    type: "appendResponse",
    from: state.id,
    to: message.from,
    term: state.term,
    rejected: true,
    index: 0,
    hintIndex: 0,
    hintTerm: 0,
  });
}
