import type { PeerMessage } from "../../../net/peer/peer_message.ts";

/** A peer's role as this member sees it. */
export type PeerRole =
  /**
   * A voter that can be the leader of the message's term, because no other leader of it is known.
   */
  | "leader"
  /** Any other voter. */
  | "voter"
  | "learner";

const LEADER: readonly PeerRole[] = ["leader"];
const VOTERS: readonly PeerRole[] = ["leader", "voter"];
const ALL: readonly PeerRole[] = ["leader", "voter", "learner"];

/** The roles that may send each message. Any other message is dropped and closes the connection. */
export const SENDERS: Readonly<Record<PeerMessage["type"], readonly PeerRole[]>> = {
  vote: VOTERS,
  voteResponse: VOTERS,
  append: LEADER,
  appendResponse: ALL,
  heartbeat: LEADER,
  heartbeatResponse: ALL,
  snapshot: LEADER,
  readIndex: ALL,
  readIndexResponse: LEADER,
  timeoutNow: LEADER,
  leaseClock: LEADER,
  forward: ALL,
  manifestRequest: ALL,
  manifestAnswer: VOTERS,
  chunkRequest: ALL,
  chunkAnswer: VOTERS,
  call: ALL,
  callAnswer: ALL,
};

/** The reason for rejecting a message that `SENDERS` does not allow. */
export function faultOfRole(role: PeerRole): string {
  return `a ${role} may not send it`;
}

/**
 * The roles that may make each call. An unlisted call gets an "unsupported" response. This is a
 * `Map` because an object would also match inherited names such as "constructor".
 */
export const CALLERS: ReadonlyMap<string, readonly PeerRole[]> = new Map([
  ["members/change", ALL],
  ["members/force", VOTERS],
  ["members/list", ALL],
  ["members/reach", ALL],
  ["hash", ALL],
  ["hash/compaction", ALL],
  ["leader/report", ALL],
  ["leader/leave", VOTERS],
  ["level/automatic", ALL],
  ["level/known", ALL],
  ["level/raise", ALL],
]);
