/** Access rules of the client ports, based on a request's origin and its `Host` header. */

import { STATUS_CODE } from "@std/http/status";
import { type BytesLookup, ORIGIN_DENIED, rejectOrigin } from "../../../api/cors/origin_guard.ts";
import type { PortHandler } from "../../../net/http1/port_handler.ts";
import * as ChannelCode from "../../../proto/multiplex/channel_code.ts";
import { isWebSocketUpgrade } from "../../../net/websocket/handshake.ts";
import { closeSocket } from "./starting.ts";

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
  return closeSocket(request, ChannelCode.Forbidden, ORIGIN_DENIED);
}
