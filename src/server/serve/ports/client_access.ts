/** Access rules of the client ports, based on a request's origin and its `Host` header. */

import { STATUS_CODE } from "@std/http/status";
import { type BytesLookup, ORIGIN_DENIED, rejectOrigin } from "../../../api/cors/origin_guard.ts";
import type { PortHandler } from "../../../net/http1/port_handler.ts";
import type { OriginCheck } from "../../../api/cors/origin_policy.ts";
import type { MembersTable } from "../../../core/state_machine/members.ts";
import * as ChannelCode from "../../../proto/multiplex/channel_code.ts";
import { isWebSocketUpgrade } from "../../../net/websocket/handshake.ts";
import { acceptWebSocket } from "../../../net/websocket/upgrade.ts";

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
export function memberOrigins(members: () => MembersTable, own: readonly string[]): OriginCheck {
  return (origin, requestUrl) => {
    const page = siteOf(origin);
    if (page === null || (page.isLocal && siteOf(requestUrl)?.isLocal !== true)) return false;
    const isPage = (url: string) => siteOf(url)?.name === page.name;
    return own.some(isPage) ||
      members().list().some(({ isLearner, clientUrls }) => !isLearner && clientUrls.some(isPage));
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

/**
 * Restricts the fast path to requests without an origin, on a port without a host allow list. All
 * others go to the `fetch` handler, which checks both.
 */
export function withoutOrigin(hosts: readonly string[], bytes: BytesLookup): BytesLookup {
  return (head) => head.origin === "" && isForAnyHost(hosts) ? bytes(head) : null;
}

function isForAnyHost(hosts: readonly string[]): boolean {
  return hosts.length === 0 || hosts.includes("*");
}

/**
 * Rejects a plain HTTP request whose `Host` is not in `hosts`. Loopback names must be listed too.
 * Ref: etcd's `--host-whitelist`.
 *
 * @param hosts Host names as in a URL, without a port. An empty list or `*` allows all.
 */
export function forHosts(hosts: readonly string[], handler: PortHandler): PortHandler {
  if (isForAnyHost(hosts)) return handler;
  return async (request, isSecure) => {
    const host = URL.parse(request.url)?.hostname ?? "";
    if (isSecure || hosts.includes(host)) return await handler(request, isSecure);
    await request.body?.cancel();
    return new Response(`kvorum: host ${host} is not in --host-whitelist\n`, {
      status: STATUS_CODE.MisdirectedRequest,
    });
  };
}

/**
 * Rejects a request from a disallowed origin. A WebSocket is accepted and then closed with the
 * reason, because a browser reports a failed upgrade only as code 1006.
 */
export function rejectPage(request: Request): Response {
  if (!isWebSocketUpgrade(request)) return rejectOrigin(request);
  // A browser fails the connection unless the server selects one of the offered subprotocols.
  const protocol = request.headers.get("sec-websocket-protocol")?.split(",")[0].trim();
  const { channel, response } = acceptWebSocket(request, { protocol });
  channel.start({ onOpen: () => {}, onMessage: () => {}, onClose: () => {} });
  channel.close(ChannelCode.Forbidden, ORIGIN_DENIED);
  return response;
}
