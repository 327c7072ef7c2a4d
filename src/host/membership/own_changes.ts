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
export async function proposeChange(
  { member, onEvent }: ChangeContext,
  change: MembershipChange,
  name: string,
): Promise<MemberError | null> {
  let failure: MemberError | null = null;
  try {
    await member.changeMembers(change);
  } catch (error) {
    if (!(error instanceof MemberError)) throw error;
    if (error.reason !== "timed out" && error.reason !== "stopped") return error;
    failure = error;
  }
  onEvent({
    type: "membershipChanged",
    change: change.kind === "addLearner" ? "add" : change.kind,
    memberId: change.id,
    name,
    peerUrls: "peerUrls" in change ? change.peerUrls : [],
    isConfirmed: failure === null,
  });
  return failure;
}

/**
 * Returns the change that removes these URLs from their previous owner, or null if they have none.
 * The member table allows a URL only once, so two members could not swap addresses without this
 * step.
 *
 * @param urls Canonical URLs at which a member other than `others` was reached.
 */
export function releaseOf(
  urls: readonly string[],
  others: readonly MemberRecord[],
): MembershipChange | null {
  for (const { id, peerUrls } of others) {
    const kept = peerUrls.filter((url) => !urls.includes(canonicalUrl(url)));
    if (kept.length < peerUrls.length) return { kind: "update", id, peerUrls: kept };
  }
  return null;
}
