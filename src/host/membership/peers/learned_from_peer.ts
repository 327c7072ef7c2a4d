/** Decides what a process remembers from a peer's request or response. */
import { type ClusterId, NO_MEMBER } from "../../../base/ids.ts";
import { hasOtherToken } from "./cluster_token.ts";
import { awaitsFounder } from "./founders.ts";
import type { Profile } from "./messages.ts";

/** What a process remembers until it stops. */
export interface LearnedFromPeer {
  /** The URLs of members, to include in later surveys. */
  readonly urls: readonly string[];
  /** The cluster that the process has now seen, or null. */
  readonly seenId: ClusterId | null;
}

/** Decides what a process learns from a peer's description of itself. */
export function learnedFromPeer(own: Profile, peer: Profile): LearnedFromPeer {
  if (peer.state === "empty" || hasOtherToken(own, peer)) return { urls: [], seenId: null };
  // The first founder may lose its disk before the others have started. They must then be able to
  // form the cluster anew.
  const isStillForming = peer.leader === NO_MEMBER && awaitsFounder(peer, own);
  // A process that has a cluster takes the other URLs from its own member table.
  const members = own.state === "empty" ? [peer.self, ...peer.members] : [peer.self];
  return {
    urls: members.flatMap(({ peerUrls }) => peerUrls),
    seenId: isStillForming ? null : peer.clusterId,
  };
}
