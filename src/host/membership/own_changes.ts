/** Proposes and reports the membership changes that a member makes without an operator. */
import { MemberError } from "../../backend/errors.ts";
import type { Member } from "../../backend/member/member.ts";
import type { MemberEvent } from "../../backend/status.ts";
import type { MemberRecord } from "../../core/state_machine/member.ts";
import type { MembershipChange } from "../../core/state_machine/membership_change.ts";
import { canonicalUrl } from "./peer_urls.ts";
import type { Report } from "./problem_reports.ts";

/** Members may join at the same time, and a join that was abandoned must not block the next. */
export const LEARNERS_MAX = 8;

/** A running member, and the callbacks that receive its reports. */
export interface ChangeContext {
  readonly member: Member;
  /** Aborts when the member stops. */
  readonly signal: AbortSignal;
  readonly report: Report;
  readonly onEvent: (event: MemberEvent) => void;
}

/**
 * Proposes a change, and emits an event unless the cluster has rejected it.
 *
 * @param name The name of the member that it changes.
 * @returns Why the change is not confirmed, or null.
 */
export function proposeChange(
  context: ChangeContext,
  change: MembershipChange,
  name: string,
): Promise<MemberError | null> {
  return proposeChanges(context, [{ change, name }]);
}

/** The same for several changes, of which the cluster applies all or none. */
export async function proposeChanges(
  { member, onEvent }: ChangeContext,
  changes: readonly { readonly change: MembershipChange; readonly name: string }[],
): Promise<MemberError | null> {
  let failure: MemberError | null = null;
  try {
    await member.changeMembers(changes.map(({ change }) => change));
  } catch (error) {
    if (!(error instanceof MemberError)) throw error;
    if (error.reason !== "timed out" && error.reason !== "stopped") return error;
    failure = error;
  }
  for (const { change, name } of changes) {
    onEvent({
      type: "membershipChanged",
      change: change.kind === "addLearner" ? "add" : change.kind,
      memberId: change.id,
      name,
      peerUrls: "peerUrls" in change ? change.peerUrls : [],
      isConfirmed: failure === null,
    });
  }
  return failure;
}

/**
 * Returns the changes that remove these URLs from their previous owners. The member table allows a
 * URL only once, so two members could not swap addresses without this step.
 *
 * @param urls Canonical URLs at which a member other than `others` was reached.
 */
export function releasesOf(
  urls: readonly string[],
  others: readonly MemberRecord[],
): MembershipChange[] {
  return others.flatMap(({ id, peerUrls }): MembershipChange[] => {
    const kept = peerUrls.filter((url) => !urls.includes(canonicalUrl(url)));
    return kept.length < peerUrls.length ? [{ kind: "update", id, peerUrls: kept }] : [];
  });
}
