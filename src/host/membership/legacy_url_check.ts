/** Members of releases up to 0.8.0 cannot check whether a peer is reachable at a new URL. */
import type { MemberError } from "../../backend/errors.ts";

/**
 * Whether a URL may be committed although no voter has confirmed it. Voters of older releases
 * cannot confirm URLs, so waiting would block an upgrade in which every member's address changes.
 * The URL is therefore accepted, unless a newer voter has dialled it without finding the member.
 */
export function acceptsUncheckedUrl(failures: readonly MemberError[]): boolean {
  const reasons = failures.map(({ reason }) => reason);
  return reasons.includes("not capable") && !reasons.includes("member not found");
}
