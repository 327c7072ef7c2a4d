/**
 * Decides how an _empty_ member, whose storage belongs to no cluster, enters a cluster. No timeout
 * applies: if a peer does not respond, the member waits.
 *
 * Forming a cluster takes two _surveys_, or rounds of requests to all peers. If every listed peer
 * has empty storage, the member proposes a cluster ID derived from their storage IDs. It forms the
 * cluster once every listed peer proposes the same ID.
 *
 * Safety: one survey would not do, because its responses are not from one instant. A member could
 * say "empty", then form a cluster and serve, before a delayed request finds that the others have
 * lost their storage. A proposal shows that its member was still empty when all the storage IDs
 * behind the proposed cluster ID existed.
 *
 * Safety: that argument needs each address to lead to one process. While a deployment runs new
 * copies beside the old ones, all addresses may lead to empty copies for a moment. So a process
 * that has seen a cluster never forms another, and a pinned member never forms one at all.
 */
import type { InitialMember } from "../../../backend/member/membership/identity.ts";
import { assert } from "../../../base/assert.ts";
import { type ClusterId, NO_MEMBER } from "../../../base/ids.ts";
import { hasOtherToken } from "./cluster_token.ts";
import type { Survey } from "./contacts.ts";
import { awaitsFounder } from "./founders.ts";
import { clusterIdFor } from "./ids.ts";
import { NO_CLUSTER, type Profile } from "./messages.ts";

/** Why an empty member can neither form nor join a cluster. */
export type Obstacle =
  | "silence"
  | "no leader"
  | "two clusters"
  /** A peer is about to start a restored or created cluster. */
  | "prepared"
  /** `peers` is a function, whose list may be incomplete, so the member must not form a cluster. */
  | "discovery"
  | "not listed"
  | "other list"
  | "same name"
  | "other token"
  /** The process has seen a cluster, which it no longer reaches. */
  | "seen"
  /** The member is pinned, and no peer has a cluster. */
  | "pinned"
  /** The member is pinned, and its peers have another cluster. */
  | "other cluster";

/** What an empty member knows of its cluster, apart from the current survey. */
export interface Allegiance {
  /** The option `clusterId`, which _pins_ the member to that cluster. */
  readonly pinnedId: ClusterId | null;
  /** The last cluster that this process has seen; see `learned_from_peer.ts`. */
  readonly seenId: ClusterId | null;
}

/** What an empty member does next. */
export type EntryStep =
  | {
    readonly kind: "wait";
    readonly obstacle: Obstacle;
    readonly urls: readonly string[];
    /** The cluster that the obstacle concerns, for the report. */
    readonly clusterId: ClusterId;
  }
  | { readonly kind: "propose"; readonly clusterId: ClusterId }
  | {
    readonly kind: "form";
    readonly clusterId: ClusterId;
    readonly founders: readonly InitialMember[];
  }
  | { readonly kind: "join"; readonly clusterId: ClusterId; readonly url: string };

/** A peer's description of itself, and the URL that responded with it. */
type Peer = Profile & { readonly url: string };

/** Decides an empty member's next step from its peers' responses. */
export function entryStep(
  own: Profile,
  { profiles, failures }: Survey,
  { pinnedId, seenId }: Allegiance,
): EntryStep {
  assert(own.state === "empty", "Only an empty member enters a cluster");
  const responders = Array.from(profiles, ([url, profile]): Peer => ({ ...profile, url }))
    .sort((a, b) => a.url < b.url ? -1 : 1);
  const foreign = responders.filter((peer) => hasOtherToken(own, peer));
  const peers = responders.filter((peer) => !foreign.includes(peer));
  const members = peers.filter(({ state }) => state === "member");
  const eligible = members.filter(({ clusterId }) => pinnedId === null || clusterId === pinnedId);
  if (eligible.length > 0) return joinStep(own, eligible, pinnedId ?? seenId);
  if (members.length > 0) return wait("other cluster", [members[0]], members[0].clusterId);
  const prepared = peers.filter(({ state }) => state === "prepared");
  if (prepared.length > 0) {
    const isPinOutdated = pinnedId !== null && prepared.every((it) => it.clusterId !== pinnedId);
    if (isPinOutdated) return wait("other cluster", [prepared[0]], prepared[0].clusterId);
    return wait("prepared", prepared);
  }
  // Safety: a process with another token hides the member that its address stands for.
  if (foreign.length > 0) return wait("other token", foreign);
  if (pinnedId !== null) return wait("pinned", [], pinnedId);
  if (seenId !== null) return wait("seen", [], seenId);
  if (own.list.length === 0) return wait("discovery", []);
  if (failures.length > 0) return wait("silence", []);
  return formStep(own, peers.filter(({ url }) => own.list.includes(url)));
}

/** The cluster ID that a member reports to its peers after this step. */
export function planOf(step: EntryStep): ClusterId {
  return step.kind === "wait" ? NO_CLUSTER : step.clusterId;
}

function formStep(own: Profile, listed: readonly Peer[]): EntryStep {
  const differing = listed.filter(({ list }) => list.join(" ") !== own.list.join(" "));
  if (differing.length > 0) return wait("other list", differing);
  const namesakes = listed.filter((peer) =>
    listed.some((other) => other !== peer && other.self.name === peer.self.name)
  );
  if (namesakes.length > 0) return wait("same name", namesakes);
  if (!listed.some(({ self }) => self.id === own.self.id)) return wait("not listed", []);
  // Safety: if the only listed URL is a load balancer, each member could reach itself there and
  // form its own cluster.
  if (listed.length === 1 && !own.self.peerUrls.includes(listed[0].url)) {
    return wait("not listed", []);
  }
  // A member's configured peer URLs may be wrong, so the cluster stores the listed URL that
  // responded.
  const founders = listed.map(({ url, self: { id, name } }) => {
    return { id, name, peerUrls: [url], isLearner: false };
  });
  const clusterId = clusterIdFor(founders);
  const isAgreed = listed.every((peer) => peer.clusterId === clusterId);
  return isAgreed ? { kind: "form", clusterId, founders } : { kind: "propose", clusterId };
}

function joinStep(own: Profile, members: readonly Peer[], seenId: ClusterId | null): EntryStep {
  // A member that `forceNewCluster` has dropped may still run, but it has no leader.
  const led = members.filter(({ leader }) => leader !== NO_MEMBER);
  const candidates = led.length > 0 ? led : members;
  const { clusterId } = candidates[0];
  if (candidates.some((peer) => peer.clusterId !== clusterId)) {
    return wait("two clusters", candidates);
  }
  if (candidates.every((peer) => awaitsFounder(peer, own))) {
    // Safety: this cluster may need this member's vote to start, beside the one that it has seen.
    const wouldRival = led.length === 0 && seenId !== null && seenId !== clusterId;
    if (wouldRival) return wait("seen", [], seenId);
    const founders = candidates[0].founders.map(({ id, name, peerUrls }) => {
      return { id, name, peerUrls, isLearner: false };
    });
    return { kind: "form", clusterId, founders };
  }
  // A leader that runs without the option `peers` cannot admit members. Any other voter can, and
  // forwards the membership changes to the leader.
  const admitter = led.find(({ self, leader }) => self.id === leader) ??
    led.find(({ self }) => !self.isLearner);
  if (admitter === undefined) return wait("no leader", members, clusterId);
  return { kind: "join", clusterId, url: admitter.url };
}

function wait(obstacle: Obstacle, peers: readonly Peer[], clusterId = NO_CLUSTER): EntryStep {
  return { kind: "wait", obstacle, urls: peers.map(({ url }) => url), clusterId };
}
