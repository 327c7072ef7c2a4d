/** What the client ports of a server serve, on open listeners and behind a gate. */
import type { BytesLookup } from "../../../api/cors/origin_guard.ts";
import type { OriginRules } from "../../../api/cors/origin_policy.ts";
import type { GrpcLookup } from "../../../api/grpc/handlers.ts";
import type { FetchHandler, Route } from "../../../api/serving_stack.ts";
import type { ChannelServer } from "../../../api/websocket/channel_server.ts";
import type { Traffic } from "../../../net/sockets/counted_socket.ts";

/** The handlers behind a listener. */
export interface ListenerHandlers {
  readonly grpc: GrpcLookup;
  /** A faster path than `fetch` for some HTTP/2 requests. */
  readonly bytes: BytesLookup;
  readonly fetch: FetchHandler;
  /** Also served on the metrics port. */
  readonly probes: Route;
}

/** The handlers behind a process's client ports. */
export interface AllHandlers {
  /** Serves clients whether or not authentication is enabled. */
  readonly open: ListenerHandlers;
  /** Replaces `open` on exposed listeners. Null without a gate. */
  readonly gated: ListenerHandlers | null;
  readonly sockets: readonly ChannelServer[];
  /** The allowed origins and hosts. */
  readonly pages: OriginRules;
  /** The client ports add the bytes of all protocols to this. */
  readonly traffic: Traffic;
}

/** Changes the handlers of all listeners in the same way. */
export function mapHandlers(
  handlers: AllHandlers,
  change: (listener: ListenerHandlers) => ListenerHandlers,
): AllHandlers {
  const { open, gated } = handlers;
  return { ...handlers, open: change(open), gated: gated && change(gated) };
}
