/**
 * The API module: etcd's services (`services/`) behind access control (`auth/`), served over gRPC,
 * JSON, WebSocket and KV Connect. `ServingStack` connects a host's protocols to a set of services,
 * which run on a `Backend`.
 */
import { reported } from "./errors.ts";
import { notFound, TEXT_HEADERS } from "./gateway/not_found.ts";
import { routeOf } from "./base_path.ts";
import type { ServiceSet } from "./served_api.ts";
import { ChannelServer } from "./websocket/channel_server.ts";
import type { MultiplexLimits } from "./websocket/limits.ts";

/** Serves one request. The promise never rejects. */
export type FetchHandler = (request: Request) => Promise<Response>;

/** Serves a request, or returns null if the path belongs to another protocol. A throw is a 500. */
export type Route = (path: string, request: Request) => Response | Promise<Response> | null;

/** An HTTP protocol. Hosts pass in the ones they serve, so bundles leave out the others. */
export type Protocol<B> = (services: B, sockets: ChannelServer) => Route;

/** Serves a set of services over channels, and over the HTTP protocols that its host chooses. */
export class ServingStack<B extends ServiceSet> {
  /** Kvorum's binary protocol, over WebSockets, message ports or memory. */
  readonly sockets: ChannelServer;
  readonly #services: B;
  readonly #routes: readonly Route[];

  constructor(
    services: B,
    protocols: readonly Protocol<B>[] = [],
    limits: Partial<MultiplexLimits> = {},
  ) {
    this.sockets = new ChannelServer(services, limits);
    this.#services = services;
    this.#routes = protocols.map((protocol) => protocol(services, this.sockets));
  }

  /**
   * Safety: ignores origins. Put it behind `cors/origin_guard.ts` wherever browsers can reach it.
   */
  readonly fetch: FetchHandler = async (request) => {
    const path = routeOf(request);
    try {
      for (const route of this.#routes) {
        const response = route(path, request);
        if (response !== null) return await response;
      }
      return notFound(path);
    } catch (thrown) {
      const { message } = reported(thrown, path, this.#services.onInternalError);
      return new Response(`${message}\n`, { status: 500, headers: TEXT_HEADERS });
    }
  };

  /** Ends all streams, and closes each connection once its calls have completed. */
  leave(): void {
    this.#services.close();
    this.sockets.leave();
  }

  /** Closes all connections and ends all streams at once. */
  close(): void {
    this.sockets.close();
    this.#services.close();
  }
}
