import type { Clock } from "../../../base/clock.ts";
import {
  LIST_TIMEOUT_MS,
  type MemberList,
  MEMBERS_PATH,
  parseMemberList,
  WITHOUT_DATA,
} from "../../membership/member_list.ts";
import { PEER_REFUSAL, type PeerSecret } from "../../membership/peer_secret.ts";
import { httpUrl } from "../../membership/peer_urls.ts";

/** A peer's member list, or the reason why it sent none. */
export type ListResponse =
  | MemberList
  | "no data"
  | "wrong secret"
  | "unreachable"
  /** The peer has no URL or no secret, runs a release before 0.8.0, or does not route the path. */
  | "not served";

/** Requests a peer's member list, at the first of its URLs that responds. It never rejects. */
export async function requestList(
  peerUrls: readonly string[],
  secret: PeerSecret | null,
  clock: Clock,
  stopped: AbortSignal,
): Promise<ListResponse> {
  const headers: Record<string, string> = secret === null
    ? {}
    : { authorization: `Bearer ${secret.credential}` };
  for (const url of peerUrls) {
    const timeout = new AbortController();
    const timer = clock.after(LIST_TIMEOUT_MS, () => timeout.abort());
    const signal = AbortSignal.any([stopped, timeout.signal]);
    try {
      const response = await fetch(httpUrl(url, MEMBERS_PATH), { headers, signal });
      const text = await response.text();
      if (text === WITHOUT_DATA) return "no data";
      if (text === PEER_REFUSAL) return "wrong secret";
      // A proxy responds with 502 or 503 for a member that is down.
      if (response.status < 500) return parseMemberList(JSON.parse(text)) ?? "not served";
    } catch (error) {
      // Any other error means that this URL is unreachable, which the result says.
      if (error instanceof SyntaxError) return "not served";
    } finally {
      timer.stop();
    }
  }
  return peerUrls.length === 0 ? "not served" : "unreachable";
}
