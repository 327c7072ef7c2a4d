/**
 * Serves outside clients while an object has no store, so that a refused request creates none.
 *
 * A new store has no token and no user but root. It would therefore refuse everything except
 * probes, the dashboard's files, `AuthStatus` and a login with root's password.
 */
import type { Served } from "../../../api/contract.ts";
import { guardOrigins } from "../../../api/cors/origin_guard.ts";
import { rpcError } from "../../../api/errors.ts";
import { BodyIntake } from "../../../api/gateway/body_intake.ts";
import { errorResponse, notFound } from "../../../api/gateway/responses.ts";
import { dataRoutes, probeRoutes } from "../../../api/http_protocols.ts";
import { Metrics } from "../../../api/metrics/metric.ts";
import { routeOf, withBasePath } from "../../../api/base_path.ts";
import type { HttpServiceSet } from "../../../api/served_api.ts";
import { type FetchHandler, ServingStack } from "../../../api/serving_stack.ts";
import type { Clock } from "../../../base/clock.ts";
import type { ClusterId } from "../../../base/ids.ts";
import { setRemote } from "../../../base/remote.ts";
import { SliceScheduler } from "../../../base/slice_scheduler.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { ALL_CALLS } from "../../../proto/all_calls.ts";
import { AUTH } from "../../../proto/auth.ts";
import { Login } from "../../../proto/login.ts";
import { MULTIPLEX_PATH } from "../../../proto/multiplex/numbers.ts";
import { disabledError } from "../../../api/auth/closed_access.ts";
import { storeOptionsOf } from "../options.ts";
import type { ObjectSocket } from "../platform.ts";
import { type Authenticate, firstLogin } from "./first_login.ts";
import { HibernatingClock } from "./hibernating_clock.ts";
import { HibernatingSockets, type SocketChannel } from "./hibernating_sockets.ts";
import { logSettingsOf, objectDatabase } from "./object_database.ts";
import { failureStoreOf } from "./object_passwords.ts";
import { addressOf, SOCKET_LIMITS } from "./object_store.ts";
import { INTAKE_BYTES_MAX, type ObjectContext } from "./store_instance.ts";

/** Takes the place of a store that does not exist. Safety: it authenticates no caller. */
export class StandIn {
  /**
   * The store must be created with this ID, or connected clients would take it for a restored one.
   */
  readonly clusterId: ClusterId;
  readonly #clock = new HibernatingClock(PLATFORM_CLOCK);
  readonly #sockets: HibernatingSockets;
  readonly #serve: FetchHandler;

  /**
   * @param createAndLogIn Serves a login that has root's password. The store closes that login's
   * WebSocket when it opens, and the client logs in again.
   * @throws if the options are invalid, or the store is being restored
   */
  constructor(context: ObjectContext, createAndLogIn: Authenticate) {
    const { state, dashboard } = context;
    const options = storeOptionsOf(context.options, context.env);
    const database = objectDatabase(state.storage, context.options);
    const { prng, onEvent } = logSettingsOf(options, database, this.#clock);
    const onError = (error: unknown) => onEvent({ type: "internalError", error });
    const authenticate = firstLogin(
      options,
      failureStoreOf(state.storage, onError),
      createAndLogIn,
    );
    this.clusterId = prng.id();
    const services = refusingServices(this.clusterId, this.#clock, authenticate, onError);
    const hasAuthentication = options.rootPassword !== undefined || options.tokensOnly === true;
    const files = dashboard((request) => Promise.resolve(notFound(routeOf(request))));
    const stack = new ServingStack(services, [
      () => () => hasAuthentication ? null : errorResponse(disabledError()),
      dataRoutes,
      () => (path, request) =>
        path === MULTIPLEX_PATH ? this.#sockets.accept(request, addressOf(request)) : null,
      probeRoutes,
      () => (_path, request) => files(request),
    ], SOCKET_LIMITS);
    this.#sockets = new HibernatingSockets(state, stack.sockets, "outside");
    this.#serve = withBasePath(options.basePath, guardOrigins(stack.fetch, options.cors ?? []));
  }

  /** Serves an HTTP request. */
  async fetch(request: Request): Promise<Response> {
    this.#clock.runDue();
    setRemote(request, { address: addressOf(request), certificateName: "" });
    return await this.#serve(request);
  }

  /** The channel of a socket that has an event, or undefined if its connection has ended. */
  channelOf(socket: ObjectSocket): SocketChannel | undefined {
    this.#clock.runDue();
    return this.#sockets.channelOf(socket);
  }
}

function refusingServices(
  id: ClusterId,
  clock: Clock,
  authenticate: Authenticate,
  onInternalError: (error: Error) => void,
): HttpServiceSet {
  const refuse = () => {
    throw rpcError("user name empty");
  };
  const header = { clusterId: id, memberId: id, revision: 1, raftTerm: 1, leaderId: id };
  const methods = new Map<object, unknown>([
    [AUTH.Authenticate, authenticate],
    [AUTH.AuthStatus, () => Promise.resolve({ header, enabled: true, authRevision: 1 })],
  ]);
  const slices = new SliceScheduler(clock);
  const succeed = () => Promise.resolve();
  const ready = Promise.resolve(true);
  return {
    host: { clusterId: id, memberId: id, leader: id, clock, slices, isReady: true, ready },
    served: ALL_CALLS.map((rpc) =>
      ({ shape: rpc.shape, rpc, serve: methods.get(rpc) ?? refuse }) as Served
    ),
    logins: {
      isAuthEnabled: true,
      requireAuthenticated: refuse,
      callerOf({ token }) {
        if (token) throw rpcError("invalid auth token");
        return Login.Anonymous;
      },
    },
    health: {
      isLearner: false,
      hasLeader: true,
      hasAlarm: () => false,
      linearize: succeed,
      read: succeed,
    },
    kvConnect: { route: () => Promise.reject(rpcError("invalid auth token")) },
    intake: new BodyIntake(PLATFORM_CLOCK, INTAKE_BYTES_MAX),
    metrics: new Metrics(),
    slices,
    onInternalError,
    close() {},
  };
}
