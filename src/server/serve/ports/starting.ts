import { pathOf } from "../../../api/request_url.ts";
import * as ChannelCode from "../../../proto/multiplex/channel_code.ts";
import { MULTIPLEX_PATH } from "../../../proto/multiplex/numbers.ts";
import { isWebSocketUpgrade } from "../../../net/websocket/handshake.ts";
import { acceptWebSocket } from "../../../net/websocket/upgrade.ts";

/**
 * Responds to a client that arrives before the server is ready.
 *
 * A WebSocket is accepted and then closed. A rejected upgrade carries no reason, and over TLS Deno
 * retries it with HTTP/2, which the port holds until it opens. The client would then wait for
 * seconds instead of trying the next endpoint.
 *
 * @param reason The WebSocket's close reason.
 */
export function respondNotReady(request: Request, reason: string): Response {
  if (isClientSocket(request)) return closeSocket(request, ChannelCode.Unavailable, reason);
  const headers = { "content-type": "text/plain; charset=utf-8", "retry-after": "1" };
  return new Response("starting\n", { status: 503, headers });
}

/** Whether a request opens a WebSocket of Kvorum's protocol. */
export function isClientSocket(request: Request): boolean {
  return pathOf(request.url) === MULTIPLEX_PATH && isWebSocketUpgrade(request);
}

/** Accepts a WebSocket and closes it, so that the client learns the reason. */
export function closeSocket(request: Request, code: number, reason: string): Response {
  // A browser fails the connection unless the server selects one of the offered subprotocols.
  const protocol = request.headers.get("sec-websocket-protocol")?.split(",")[0].trim();
  const { channel, response } = acceptWebSocket(request, { protocol });
  channel.start({ onOpen() {}, onMessage() {}, onClose() {} });
  channel.close(code, reason);
  return response;
}
