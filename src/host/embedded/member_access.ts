/** Serves a member's clients, and keeps outside ones out while its authentication is disabled. */
import {
  type AuthStatus,
  disabledError,
  requireAuthentication,
  withoutAnonymousAccess,
} from "../../api/auth/closed_access.ts";
import { routeOf } from "../../api/base_path.ts";
import { notFound } from "../../api/gateway/responses.ts";
import { withSite } from "../../api/site/site.ts";
import { dataRoutes, probeRoutes, socketRoutes } from "../../api/http_protocols.ts";
import type { HttpServiceSet } from "../../api/served_api.ts";
import { type FetchHandler, type Route, ServingStack } from "../../api/serving_stack.ts";
import { ChannelServer } from "../../api/websocket/channel_server.ts";
import { MemberError } from "../../backend/errors.ts";
import type { Member } from "../../backend/member/member.ts";
import { NO_MEMBER } from "../../base/ids.ts";
import type { Channel } from "../../net/channel/channel.ts";
import { upgradeToWebSocket } from "../../net/channel/web_socket_upgrade.ts";
import { refuseChannel } from "./waiting.ts";

/** The two ways into a member: from its own program, and over the network. */
export class MemberAccess {
  /** Serves in-process connections and message ports, which only the program can create. */
  readonly inside: ChannelServer;
  /** Serves HTTP, WebSockets and the dashboard. It ignores origins. */
  readonly fetch: FetchHandler;
  readonly #outside: ServingStack<HttpServiceSet>;
  readonly #isExposed: () => boolean;

  /** @param peers Serves the paths of peers, which present a secret instead of a login. */
  constructor(member: Member, services: HttpServiceSet, peers: Route, allowsAnyone: boolean) {
    const status = memberAuthStatus(member);
    const retry: FetchHandler = (request) => this.fetch(request);
    const dashboard = withSite((request) => Promise.resolve(notFound(routeOf(request))));
    this.inside = new ChannelServer(services);
    const served = allowsAnyone ? services : withoutAnonymousAccess(status, services);
    this.#outside = new ServingStack(served, [
      probeRoutes,
      () => peers,
      () => allowsAnyone ? () => null : requireAuthentication(status, retry),
      dataRoutes,
      socketRoutes(upgradeToWebSocket),
      () => (_path, request) => dashboard(request),
    ]);
    this.fetch = this.#outside.fetch;
    this.#isExposed = () => !allowsAnyone && !status.isEnabled;
    // Safety: a connection without a login would gain full access with authentication disabled.
    member.machine.auth.observe(() => {
      if (this.#isExposed()) member.clock.defer(() => this.#outside.sockets.disconnect());
    });
  }

  /** Serves a WebSocket that the program has upgraded, by the rule of `fetch`. */
  accept(socket: Channel): void {
    if (!this.#isExposed()) return void this.#outside.sockets.attach(socket);
    refuseChannel(socket, "authentication is disabled: set rootPassword or allowUnauthenticated");
  }

  /** Closes all connections and ends all streams at once. */
  close(): void {
    this.inside.close();
    this.#outside.close();
  }
}

/** What a member knows of its cluster's authentication. */
export function memberAuthStatus(member: Member): AuthStatus {
  return {
    get isEnabled() {
      return member.machine.auth.isEnabled;
    },
    async refresh() {
      if (!member.isReady || member.leader === NO_MEMBER) return false;
      try {
        await member.linearize();
        return true;
      } catch (error) {
        if (error instanceof MemberError) return false;
        throw error;
      }
    },
    refusal: disabledError,
  };
}
