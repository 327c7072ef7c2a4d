/** Serves a store to outside clients, and keeps them out while its authentication is disabled. */
import {
  type AuthStatus,
  disabledError,
  requireAuthentication,
  withoutAnonymousAccess,
} from "../../api/auth/closed_access.ts";
import { guardOrigins } from "../../api/cors/origin_guard.ts";
import { notFound } from "../../api/gateway/responses.ts";
import { dataRoutes, probeRoutes } from "../../api/http_protocols.ts";
import { routeOf, withBasePath } from "../../api/base_path.ts";
import type { HttpServiceSet } from "../../api/served_api.ts";
import {
  type FetchHandler,
  type Protocol,
  type Route,
  ServingStack,
} from "../../api/serving_stack.ts";
import type { MultiplexLimits } from "../../api/websocket/limits.ts";
import { FOR_LOGIN } from "../../backend/backend.ts";
import type { StoreOptions } from "../../backend/serverless/options.ts";
import type { SharedLog } from "../../backend/serverless/shared_log.ts";

/** What differs between the hosts of a serverless store. */
export interface OutsideHost {
  /** Accepts WebSockets. */
  readonly sockets: Protocol<HttpServiceSet>;
  readonly socketLimits?: Partial<MultiplexLimits>;
  /** Adds the dashboard's files to a handler. A host without them leaves them out of its bundle. */
  readonly dashboard: (rest: FetchHandler) => FetchHandler;
}

/** The protocols that a store serves to clients outside its process. */
export class OutsideAccess {
  readonly stack: ServingStack<HttpServiceSet>;
  readonly fetch: FetchHandler;
  readonly #isExposed: () => boolean;

  constructor(
    log: SharedLog,
    services: HttpServiceSet,
    { allowUnauthenticated = false, cors = [], basePath }: Pick<
      StoreOptions,
      "allowUnauthenticated" | "cors" | "basePath"
    >,
    host: OutsideHost,
  ) {
    const { clock, machine: { auth } } = log;
    const dashboard = host.dashboard((request) => Promise.resolve(notFound(routeOf(request))));
    const status = storeAuthStatus(log);
    const served = allowUnauthenticated ? services : withoutAnonymousAccess(status, services);
    const retry: FetchHandler = (request) => this.stack.fetch(request);
    this.stack = new ServingStack(served, [
      () => allowUnauthenticated ? () => null : requireAuthentication(status, retry),
      onFirstUse(dataRoutes),
      host.sockets,
      onFirstUse(probeRoutes),
      () => (_path, request) => dashboard(request),
    ], host.socketLimits);
    this.fetch = withBasePath(basePath, guardOrigins(this.stack.fetch, cors));
    this.#isExposed = () => !allowUnauthenticated && !auth.isEnabled;
    auth.observe(() => {
      if (this.#isExposed()) clock.defer(() => this.stack.sockets.disconnect());
    });
  }

  /**
   * Safety: an open connection without a login would gain full access with authentication disabled.
   */
  disconnectIfExposed(): void {
    if (this.#isExposed()) this.stack.sockets.disconnect();
  }
}

/** A store that wakes for its own program's calls may never need its routes. */
function onFirstUse(protocol: Protocol<HttpServiceSet>): Protocol<HttpServiceSet> {
  let route: Route | undefined;
  return (services, sockets) => (path, request) =>
    (route ??= protocol(services, sockets))(path, request);
}

/** What an instance knows of its store's authentication. */
export function storeAuthStatus(log: SharedLog): AuthStatus {
  return {
    get isEnabled() {
      return log.machine.auth.isEnabled;
    },
    refresh: () => log.linearize(FOR_LOGIN).then(() => true),
    refusal: disabledError,
  };
}
