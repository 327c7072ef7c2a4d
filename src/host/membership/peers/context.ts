import type { Member } from "../../../backend/member/member.ts";
import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Roster } from "../../../backend/member/membership/roster.ts";
import type { PeerMesh } from "../../../net/peer/peer_mesh.ts";
import type { Contacts } from "./contacts.ts";
import type { Exchange } from "./exchange.ts";
import type { OwnProfile } from "./own_profile.ts";
import type { GroupSettings } from "./settings.ts";

/** The state that the modules of the `peers` protocol share. */
export interface GroupContext extends GroupSettings {
  /** Aborts when the member stops. */
  readonly signal: AbortSignal;
  readonly own: OwnProfile;
  readonly exchange: Exchange;
  readonly contacts: Contacts;
}

/** The shared state of the `peers` protocol, plus the running member. */
export interface RunningContext extends GroupContext {
  readonly member: Member;
  readonly identity: MemberIdentity;
  readonly roster: Roster;
  readonly mesh: PeerMesh;
}
