import type { MembersTable } from "../../core/state_machine/members.ts";
import type { OriginCheck } from "./origin_policy.ts";

/** The host names by which a browser reaches its own machine. */
const LOOPBACK: readonly string[] = ["localhost", "127.0.0.1", "[::1]"];

/**
 * Allows the origins that this member and the cluster's voters advertise for clients. The dashboard
 * is loaded from one member and calls the others directly.
 *
 * Safety: such a page gains no rights. A script in a voter's origin can already call that voter,
 * which serves the whole cluster. A member never serves user data as a page or a script: keys and
 * values travel as JSON. A proxy that hosts other sites at the same origin has already given them
 * the cluster.
 *
 * - A learner's origin is allowed only by that learner: it may be a browser, or be run by a party
 *   that is trusted with the data but not with the cluster.
 * - A removed member's origin is rejected at once, because the table is read on each request.
 * - A name that an attacker points at a member (DNS rebinding) is not in the table. An attacker who
 *   can forge the names in the table can already impersonate the members.
 * - `localhost` is a different machine for each browser. Such a page is allowed only if the request
 *   also went to a loopback name, as in a local cluster. Browsers resolve these names without DNS.
 *
 * @param own This member's advertised URLs, which are not in the table before it has a leader.
 */
export function memberOrigins(
  members: () => MembersTable | undefined,
  own: readonly string[],
): OriginCheck {
  return (origin, requestUrl) => {
    const page = siteOf(origin);
    if (page === null || (page.isLocal && siteOf(requestUrl)?.isLocal !== true)) return false;
    const isPage = (url: string) => siteOf(url)?.name === page.name;
    const voters = members()?.list().filter(({ isLearner }) => !isLearner) ?? [];
    return own.some(isPage) ||
      voters.some(({ clientUrls }) => clientUrls.some(isPage));
  };
}

/** An origin, with all loopback names treated as one. */
interface Site {
  readonly name: string;
  readonly isLocal: boolean;
}

function siteOf(url: string): Site | null {
  const { protocol = "", hostname = "", host, port } = URL.parse(url) ?? {};
  if (protocol !== "http:" && protocol !== "https:") return null;
  const isLocal = LOOPBACK.includes(hostname);
  return { name: `${protocol}//${isLocal ? `localhost:${port}` : host}`, isLocal };
}
