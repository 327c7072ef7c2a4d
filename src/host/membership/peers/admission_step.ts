/** Decides the next membership change for a member with empty storage that wants to join. */
import { assert } from "../../../base/assert.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { MemberRecord } from "../../../core/state_machine/member.ts";
import type { MembershipChange } from "../../../core/state_machine/membership_change.ts";
import { LEARNERS_MAX, releaseOf } from "../own_changes.ts";
import { canonicalUrl } from "../peer_urls.ts";
import { memberIdFor } from "./ids.ts";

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

/** A change to propose, or the result of the request. */
export type AdmissionStep = MembershipChange | "admitted" | "used" | "name taken" | "short list";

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
  if (predecessors.length > 0) return { kind: "remove", id: predecessors[0].id };
  return releaseOf(peerUrls, members) ??
    { kind: "addLearner", id, peerUrls, instanceId, learnersMax: LEARNERS_MAX };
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
