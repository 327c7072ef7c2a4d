import { initialMemberRecords } from "../../../backend/member/bootstrap.ts";
import type { Member } from "../../../backend/member/member.ts";
import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Roster } from "../../../backend/member/membership/roster.ts";
import { assert } from "../../../base/assert.ts";
import { NO_MEMBER } from "../../../base/ids.ts";
import { LEVEL } from "../../../base/level.ts";
import type { Identity } from "../../../net/peer/hello.ts";
import { canonicalUrl } from "../peer_urls.ts";
import { canonicalToken } from "./cluster_token.ts";
import type { Profile } from "./messages.ts";
import type { GroupSettings } from "./settings.ts";

/** Describes this process to its peers, once it has read its storage. */
export class OwnProfile {
  readonly #name: string;
  readonly #peerUrls: readonly string[];
  readonly #list: readonly string[];
  readonly #token: string;
  #current: (() => Profile) | null = null;

  constructor({ name, peerUrls, clusterToken }: GroupSettings, list: readonly string[]) {
    this.#name = name;
    this.#peerUrls = peerUrls.map(canonicalUrl).sort();
    this.#list = list;
    this.#token = canonicalToken(clusterToken);
  }

  /** Whether the process has read its storage. */
  get isKnown(): boolean {
    return this.#current !== null;
  }

  /** The profile at this instant. */
  profile(): Profile {
    assert(this.#current !== null, "A member has no profile before it has read its storage");
    return this.#current();
  }

  /** Describes a member that has not started. */
  setWaiting(state: "empty" | "prepared", identity: Identity): void {
    this.#current = () => this.#withoutTable(state, identity, true);
  }

  /** Describes a running member. */
  setRunning(member: Member, identity: MemberIdentity, roster: Roster): void {
    const { members } = member.machine;
    this.#current = () => ({
      ...this.#withoutTable("member", identity, members.get(member.memberId)?.isLearner ?? true),
      leader: member.leader,
      index: member.status().appliedIndex,
      members: members.list(),
      // After a restart, the member table may not yet show which members have started, so their
      // storage IDs come from the roster, which also covers log entries that are not applied yet.
      founders: initialMemberRecords(identity.initialMembers).map((founder) => {
        return { ...founder, instanceId: (roster.get(founder.id) ?? founder).instanceId };
      }),
    });
  }

  #withoutTable(state: Profile["state"], identity: Identity, isLearner: boolean): Profile {
    return {
      state,
      self: {
        id: identity.memberId,
        name: this.#name,
        peerUrls: this.#peerUrls,
        clientUrls: [],
        isLearner,
        instanceId: identity.storageIdentity.id,
      },
      clusterId: identity.clusterId,
      list: this.#list,
      levelMax: LEVEL,
      leader: NO_MEMBER,
      index: 0,
      members: [],
      founders: [],
      token: this.#token,
    };
  }
}
