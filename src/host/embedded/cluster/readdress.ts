import { MemberError } from "../../../backend/errors.ts";
import type { Member } from "../../../backend/member/member.ts";
import { pause } from "../../../client/calls/pause.ts";
import { sameUrls } from "../../membership/first_start.ts";
import { canonicalUrl } from "./peer_urls.ts";

const RETRY_MS = 1_000;

/**
 * Tells the cluster the member's peer URLs, if they have changed. A member that has moved still reaches
 * its peers, over the connections that it dials.
 */
export async function readdress(
  member: Member,
  given: readonly string[],
  signal: AbortSignal,
  report: (problem: string) => void,
): Promise<void> {
  const { memberId: id, machine, clock } = member;
  const peerUrls = given.map(canonicalUrl).sort();
  if (!await member.ready) return;
  for (; !signal.aborted; await pause(clock, RETRY_MS, signal)) {
    const own = machine.members.get(id);
    if (own === undefined || sameUrls(own.peerUrls.map(canonicalUrl), peerUrls)) return;
    // Peers accept a membership change only from a voter.
    if (own.isLearner) continue;
    try {
      await member.changeMembers({ kind: "update", id, peerUrls });
    } catch (error) {
      if (!(error instanceof MemberError)) throw error;
      // Every other reason passes with an election or with the change in progress.
      if (error.reason === "peer url exists") {
        report("Cannot apply the option peerUrls: another member has one of these URLs");
      }
    }
  }
}
