/** Decides the next membership change for a member with empty storage that wants to join. */
import { assert } from "../../../base/assert.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { MemberRecord } from "../../../core/state_machine/member.ts";
import type { MembershipChange } from "../../../core/state_machine/membership_change.ts";
import { LEARNERS_MAX, releasesOf } from "../own_changes.ts";
import { canonicalUrl, sameUrls } from "../peer_urls.ts";
import { hasOtherToken } from "./cluster_token.ts";
import { memberIdFor } from "./ids.ts";
import type { Profile } from "./messages.ts";

/** The facts from which a voter decides whether to admit a new member. */
export interface AdmissionFacts {
  /** The joining member. It has been verified to respond at each of its peer URLs. */
  readonly newcomer: MemberRecord;
  readonly wasRemoved: boolean;
  readonly members: readonly MemberRecord[];
  /** The members that were disconnected and unresponsive before the newcomer was verified. */
  readonly absentIds: readonly MemberId[];
  /** The length of the admitting member's `peers` list, or 0 if `peers` is a function. */
  readonly listLength: number;
}

/** Why a voter does not admit a newcomer. */
export type Refusal = "other token" | "other process" | "not joining" | "name taken" | "short list";

/** The changes to propose as one log entry, or the result of the request. */
export type AdmissionStep = readonly MembershipChange[] | "admitted" | "used" | Refusal;

/**
 * Checks the response to a voter's challenge, which must show that the newcomer runs at its URL
 * now, and wants to join the voter's cluster. Returns null if it does.
 */
export function challengeStep(
  own: Profile,
  { id, name, peerUrls }: MemberRecord,
  response: Profile,
): Refusal | null {
  const { state, clusterId, self } = response;
  if (self.id !== id || !sameUrls(self.peerUrls, peerUrls)) {
    // While a deployment runs two copies of a member, their one URL may lead to either.
    const isNamesake = self.name === name && !hasOtherToken(own, response);
    return isNamesake ? "name taken" : "other process";
  }
  if (hasOtherToken(own, response)) return "other token";
  return state === "empty" && clusterId === own.clusterId ? null : "not joining";
}

/**
 * Decides the next step of an admission. No state is kept outside the member table, so any voter
 * can continue the admission.
 */
export function admissionStep(facts: AdmissionFacts): AdmissionStep {
  const { newcomer, members, listLength } = facts;
  const { id, name, peerUrls, instanceId } = newcomer;
  assert(id === memberIdFor(name, instanceId), "A newcomer's ID must follow from its storage");
  if (facts.wasRemoved) return "used";
  const known = members.find((member) => member.id === id);
  // Safety: a member that has started may have voted. The newcomer's empty storage has no record of
  // those votes, so it must not reuse the ID.
  if (known !== undefined) return hasStarted(known) ? "used" : "admitted";

  const predecessors = predecessorsOf(newcomer, members);
  if (predecessors.some(({ id }) => !facts.absentIds.includes(id))) return "name taken";
  // Safety: the members listed in `peers` form a new cluster if all lose their disks. They must be
  // a majority, or the old cluster would keep serving beside it.
  const size = members.length - predecessors.length + 1;
  if (listLength > 0 && size >= 2 * listLength) return "short list";
  if (predecessors.length > 0) return [{ kind: "remove", id: predecessors[0].id }];
  // The leader may refuse the learner. The previous owner of its URL must then keep that URL.
  return [
    ...releasesOf(peerUrls, members),
    { kind: "addLearner", id, peerUrls, instanceId, learnersMax: LEARNERS_MAX },
  ];
}

/** The members that a newcomer replaces: those with its name, or added in advance for its URL. */
export function predecessorsOf(
  { name, peerUrls }: MemberRecord,
  members: readonly MemberRecord[],
): MemberRecord[] {
  return members.filter((member) => {
    if (member.name !== "") return member.name === name;
    if (member.instanceId.length > 0) return member.id === memberIdFor(name, member.instanceId);
    return member.peerUrls.some((url) => peerUrls.includes(canonicalUrl(url)));
  });
}

/**
 * An initial member is added with only its name, and a learner with only its storage ID. Each
 * publishes the other field when it starts, so a record with both shows that the member has run.
 */
function hasStarted({ name, instanceId }: MemberRecord): boolean {
  return name !== "" && instanceId.length > 0;
}
