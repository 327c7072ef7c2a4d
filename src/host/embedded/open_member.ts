import { Member } from "../../backend/member/member.ts";
import type { InitialMember, MemberIdentity } from "../../backend/member/membership/identity.ts";
import { assert } from "../../base/assert.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../platform/prng.ts";
import { asLogStore } from "../../storage/older_log_store.ts";
import type { PeerSecret } from "../membership/peer_secret.ts";
import { embeddedBootstrap } from "./bootstrap.ts";
import { Joiner } from "./cluster/joiner.ts";
import { Peers } from "./cluster/peers.ts";
import { type EmbeddedOptions, ownPeerUrls } from "./options.ts";

/** A running Raft member and its connections. */
export interface OpenedMember {
  readonly member: Member;
  readonly peers: Peers;
}

/** Opens the storage and starts the member. On empty storage it bootstraps a cluster, or joins one. */
export async function openMember(
  options: EmbeddedOptions,
  secret: PeerSecret | null,
  onError: (error: Error) => void,
): Promise<OpenedMember> {
  const { name = "default", clientUrls = [], peerUrls, join, timing, onEvent } = options;
  const { clock = PLATFORM_CLOCK, prng = PLATFORM_PRNG, maintenance = options.upkeep } = options;
  const listed = options.members === undefined
    ? []
    : (await embeddedBootstrap(options)).initialMembers;
  const joiner = join === undefined
    ? null
    : new Joiner(join, { name, peerUrls: ownPeerUrls(options) ?? [], clock, prng });
  let peers = null as Peers | null;
  const member = await Member.open({
    storage: asLogStore(options.storage),
    clock,
    prng,
    bootstrap: () => joiner === null ? embeddedBootstrap(options) : joiner.add(),
    checkBootstrap: (identity) => rejectLongerList(identity, joiner === null ? listed : []),
    holdStart: (isFirst) => peers?.guard.hold(isFirst) ?? null,
    attributes: { name, clientUrls },
    featureLevel: options.featureLevel,
    startsAtNewestLevel: true,
    connect(identity, roster) {
      const settings = { clock, prng, secret, listed, peerUrls, joiner, onError };
      peers = new Peers(identity, roster, settings);
      return peers.mesh;
    },
    ...(timing === undefined ? {} : { timing }),
    maintenance: { compactsNearQuota: maintenance?.compaction === undefined, ...maintenance },
    ...(onEvent === undefined ? {} : { onEvent }),
  });
  assert(peers !== null, "Member.open() did not create a transport");
  peers.start(member);
  return { member, peers };
}

/** Safety: members that were each restored alone would run as separate clusters. */
function rejectLongerList(
  { initialMembers }: MemberIdentity,
  listed: readonly InitialMember[],
): void {
  if (initialMembers.length !== 1 || listed.length <= 1) return;
  throw new Error(
    `The storage was prepared for a cluster of one member, but the option members lists ${listed.length}. ` +
      "Delete it and pass the same members to restoreMember, or omit members and let the others join",
  );
}
