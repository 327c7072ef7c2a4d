import { socketRoutes } from "../../../../src/api/http_protocols.ts";
import { pathOf } from "../../../../src/api/request_url.ts";
import type { FetchHandler } from "../../../../src/api/serving_stack.ts";
import type { ChannelServer } from "../../../../src/api/websocket/channel_server.ts";
import { portUpgrade } from "../../../../src/server/serve/ports/client_handler.ts";

/**
 * Routes WebSockets at `/kvorum/v1` to `server`, as a client port does, and other requests to
 * `rest`.
 */
export function withClientSockets(rest: FetchHandler, server: ChannelServer): FetchHandler {
  const route = socketRoutes(portUpgrade())(null, server);
  return async (request) => await (route(pathOf(request.url), request) ?? rest(request));
}
