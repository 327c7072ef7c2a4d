import {
  type AuthStatus,
  requireAuthentication,
  withoutAnonymousAccess,
} from "../../api/auth/closed_access.ts";
import type { CallContext } from "../../api/call_context.ts";
import type { Served } from "../../api/contract.ts";
import { rpcError } from "../../api/errors.ts";
import { BodyIntake } from "../../api/gateway/body_intake.ts";
import { dataRoutes, probeRoutes, socketRoutes } from "../../api/http_protocols.ts";
import { forwardKvConnect, type Upstream } from "../../api/kv_connect/relay_client.ts";
import { gauge, type Metric, Metrics } from "../../api/metrics/metric.ts";
import { guardOrigins } from "../../api/cors/origin_guard.ts";
import { ExpiringStream } from "../../api/forwarding_stream.ts";
import type { Health } from "../../api/probes.ts";
import type { HttpServiceSet } from "../../api/served_api.ts";
import { type FetchHandler, ServingStack } from "../../api/serving_stack.ts";
import { ChannelServer } from "../../api/websocket/channel_server.ts";
import { msSince } from "../../base/clock_reading.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { ClientTransport } from "../../client/transport/transport.ts";
import { upgradeToWebSocket } from "../../net/channel/web_socket_upgrade.ts";
import { DATABASES } from "../../proto/database.ts";
import { FEED, type FeedRequest } from "../../proto/feed.ts";
import { ALL_CALLS } from "../../proto/all_calls.ts";
import { Callers } from "./callers.ts";
import { RoutedStream } from "./routed_stream.ts";
import type { Replicator } from "./replicator.ts";
import { ReadReplicaApi } from "./read_replica_api.ts";
import { serveTxns } from "./local_txns.ts";
import { hostOf } from "./host.ts";
import { DownstreamFeeds } from "./downstream_feeds.ts";
import { ForwardedStream, forwardServerStream } from "./forwarding.ts";

/** A read replica as the backend of a serving stack. `transport` leads to the cluster. */
export function readReplicaBackend(
  replicator: Replicator,
  transport: ClientTransport,
  onInternalError: HttpServiceSet["onInternalError"],
): HttpServiceSet & { readonly logins: Callers } {
  const { slices, clock } = replicator;
  const callers = new Callers(
    transport,
    clock,
    replicator.copy?.isOpen !== true,
    (error) => replicator.report(error),
  );
  const feeds = new DownstreamFeeds(replicator, callers);
  const api = new ReadReplicaApi(replicator, transport, callers, serveTxns);
  callers.onAuthStatus = (isEnabled) => {
    if (replicator.copy !== null) replicator.copy.isOpen = !isEnabled;
  };
  callers.onChange = () => {
    api.noteRights();
    feeds.noteRights();
  };
  const follow = (context: CallContext) =>
    new RoutedStream((first: FeedRequest) =>
      feeds.follow(first, context) ??
        new ForwardedStream(transport, FEED.Follow, callers.relayed(context))
    );
  const served = ALL_CALLS.map((rpc): Served => {
    const handler = api.serve(rpc);
    if (handler.shape !== "bidiStream") return handler;
    const open = rpc === FEED.Follow ? follow : handler.serve;
    const serve = (context: CallContext) =>
      new ExpiringStream<object, object>(
        open(context),
        () => callers.expiryOf(context.caller),
        clock,
      );
    return { ...handler, serve };
  });
  const metrics = new Metrics();
  metrics.add(...metricsOf(replicator));
  const intake = new BodyIntake(clock);
  const upstream: Upstream = {
    get isReachable() {
      return replicator.state === "live";
    },
    relay: (request, signal) =>
      forwardServerStream(transport, DATABASES.Relay, request, { signal }),
  };
  return {
    kvConnect: { route: (path, request) => forwardKvConnect(upstream, intake, path, request) },
    served,
    slices,
    metrics,
    onInternalError,
    logins: callers,
    intake,
    host: hostOf(replicator, transport),
    health: healthOf(replicator),
    close() {
      feeds.close();
      callers.close();
    },
  };
}

/** Who may use a {@linkcode ReadReplicaServer} over the network. */
export interface ReplicaAccess {
  /** Web origins that may use it, besides its own. */
  readonly origins: readonly string[];
  /** Whether it serves clients while the cluster's authentication is disabled. */
  readonly allowsAnyone: boolean;
}

/** A read replica behind a program's own web server. */
export class ReadReplicaServer {
  /** Serves the connections that only the program can create. */
  readonly inside: ChannelServer;
  readonly fetch: FetchHandler;
  readonly close: () => void;

  constructor(replicator: Replicator, transport: ClientTransport, access: ReplicaAccess) {
    const { origins, allowsAnyone } = access;
    const backend = readReplicaBackend(replicator, transport, (error) => replicator.report(error));
    const callers = backend.logins;
    const status = replicaAuthStatus(callers);
    const retry: FetchHandler = (request) => outside.fetch(request);
    const served = allowsAnyone ? backend : withoutAnonymousAccess(status, backend);
    const outside: ServingStack<HttpServiceSet> = new ServingStack(served, [
      probeRoutes,
      () => allowsAnyone ? () => null : requireAuthentication(status, retry),
      dataRoutes,
      socketRoutes(upgradeToWebSocket),
    ]);
    const noteRights = callers.onChange;
    callers.onChange = () => {
      // Safety: a connection without a login would gain full access with authentication disabled.
      if (!allowsAnyone && !status.isEnabled) outside.sockets.disconnect();
      noteRights();
    };
    this.inside = new ChannelServer(backend);
    backend.metrics.add(connectionsMetric(this.inside, outside.sockets));
    this.fetch = guardOrigins(outside.fetch, origins);
    this.close = () => {
      outside.leave();
      this.inside.leave();
    };
  }
}

/** What a read replica knows of its cluster's authentication. */
export function replicaAuthStatus(callers: Callers): AuthStatus {
  return {
    get isEnabled() {
      return callers.isKnown && callers.isEnabled;
    },
    refresh: () => callers.refresh().then(() => callers.isKnown),
    refusal: () =>
      new RpcError(
        GrpcCode.PERMISSION_DENIED,
        "kvorum: the cluster's authentication is disabled, so this read replica serves no " +
          "requests; enable it, or pass allowUnauthenticated as an option",
      ),
  };
}

function healthOf(replicator: Replicator): Health {
  return {
    isLearner: false,
    isProxy: true,
    get hasLeader() {
      return replicator.isCurrent;
    },
    get outage() {
      return replicator.lag ?? replicator.failure?.message;
    },
    hasAlarm: () => false,
    async linearize() {
      if (!await replicator.confirm()) throw rpcError("no leader");
    },
    // Restarting a replica that has no copy yet would not help, so /livez passes without one.
    read: () => Promise.resolve(),
  };
}

/** Counts the connections to a read replica. */
export function connectionsMetric(...servers: readonly ChannelServer[]): Metric {
  const help = "Clients and read replicas connected over Kvorum's binary protocol.";
  const count = () => servers.reduce((sum, { connectionCount }) => sum + connectionCount, 0);
  return gauge("kvorum_replica_connections", help, count);
}

function metricsOf(replicator: Replicator): Metric[] {
  const { clock } = replicator;
  return [
    gauge(
      "kvorum_replica_live",
      "1 while the read replica is up to date with the cluster, otherwise 0.",
      () => replicator.isCurrent ? 1 : 0,
    ),
    gauge(
      "kvorum_replica_revision",
      "The revision that local reads see.",
      () => replicator.copy?.revision ?? 0,
    ),
    gauge(
      "kvorum_replica_age_seconds",
      "Upper bound on how stale the read replica's data is.",
      () => replicator.copy === null ? Infinity : msSince(replicator.copy.asOf, clock) / 1_000,
    ),
  ];
}
