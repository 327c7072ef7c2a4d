import { createSha256 } from "../../../platform/hashes.ts";
import { Audit } from "../../../api/audit.ts";
import { BodyIntake } from "../../../api/gateway/body_intake.ts";
import { createGrpcHandlers } from "../../../api/grpc/handlers.ts";
import { withoutAnonymousAccess } from "../../../api/auth/closed_access.ts";
import { Probes } from "../../../api/probes.ts";
import { dataRoutes, socketRoutes, type Upgrade } from "../../../api/http_protocols.ts";
import { CallMeter, type SlowCallLog } from "../../../api/metrics/metered_calls.ts";
import { KvConnectMeter } from "../../../api/metrics/metered_kv_connect.ts";
import { counterOf, type Metrics } from "../../../api/metrics/metric.ts";
import { writeDurations } from "../../../api/metrics/member_metrics.ts";
import type { BytesLookup } from "../../../api/cors/origin_guard.ts";
import type { OriginRules } from "../../../api/cors/origin_policy.ts";
import type { Backend } from "../../../backend/backend.ts";
import { pathOf } from "../../../api/request_url.ts";
import type { HttpServiceSet } from "../../../api/served_api.ts";
import { createServices, type ServiceOptions } from "../../../api/services/services.ts";
import { type FetchHandler, type Route, ServingStack } from "../../../api/serving_stack.ts";
import type { Tokens } from "../../../api/auth/tokens.ts";
import { frameBytesMaxFor } from "../../../api/websocket/limits.ts";
import { ByteBudget } from "../../../base/byte_budget.ts";
import { REQUEST_BYTES_LIMIT, REQUEST_OVERHEAD_BYTES } from "../../../base/limits.ts";
import { UNREAD_BYTES_MAX } from "../../../net/http2/limits.ts";
import { exportToEtcd } from "../../../core/state_machine/etcd_file/export.ts";
import { Member } from "../../../backend/member/member.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
import type { AuditLog } from "../monitoring/audit_log.ts";
import type { Logger } from "../monitoring/log.ts";
import { slowCallLog } from "../monitoring/log_events.ts";
import { DEBUG_VARS_PATH, debugVars } from "../monitoring/metrics.ts";
import { admitInvited } from "../secure/admit_invited.ts";
import { SecureFolder } from "../secure/secure_folder.ts";
import { isWebSocketUpgrade } from "../../../net/websocket/handshake.ts";
import { acceptWebSocket } from "../../../net/websocket/upgrade.ts";
import { memberOrigins } from "../../../api/cors/member_origins.ts";
import { accessChecks, behindGate, type ListenerGate } from "./closed_listeners.ts";
import { withDashboard } from "./dashboard.ts";
import { type AllHandlers, mapHandlers } from "./listener_handlers.ts";
import { respondNotReady } from "./starting.ts";

/** What differs between the servers that use {@linkcode portHandlers}. */
interface PortOptions {
  /** Null if every listener is open. */
  readonly gate: ListenerGate | null;
  readonly slow?: SlowCallLog;
  readonly bytes?: BytesLookup;
  /** Adds the dashboard's files to a handler. */
  readonly dashboard?: (rest: FetchHandler) => FetchHandler;
}

/** Serves a backend over every protocol. Streams end when `signal` aborts. */
export function portHandlers(
  backend: HttpServiceSet,
  pages: OriginRules,
  signal: AbortSignal,
  { gate, slow, bytes = () => null, dashboard = (rest) => rest }: PortOptions,
): AllHandlers {
  const meter = new CallMeter(backend.metrics, backend.host.clock, slow);
  const kvMeter = new KvConnectMeter(meter);
  const traffic = { received: 0, sent: 0 };
  backend.metrics.add(
    ...(["received", "sent"] as const).map((way) =>
      counterOf(
        `etcd_network_client_grpc_${way}_bytes_total`,
        `Bytes ${way} on the client ports, on any protocol.`,
        () => traffic[way],
      )
    ),
  );
  const kvConnect = kvMeter.routes(backend.kvConnect);
  const frameBytesMax = frameBytesMaxFor(backend.intake.messageBytesMax - REQUEST_OVERHEAD_BYTES);
  const upgrade = portUpgrade(frameBytesMax);
  const prober = new Probes(backend.health, backend.host.clock, backend.metrics);
  const handlersOf = (calls: HttpServiceSet, probes: Route) => {
    const stack = new ServingStack({ ...calls, served: meter.counted(calls.served), kvConnect }, [
      dataRoutes,
      socketRoutes(upgrade),
      () => probes,
      () => (path) => path === DEBUG_VARS_PATH ? debugVars() : null,
    ], { frameBytesMax });
    signal.addEventListener("abort", () => stack.leave(), { once: true });
    if (signal.aborted) stack.leave();
    const services = { ...calls, served: meter.timed(calls.served) };
    const grpc = createGrpcHandlers({ ...calls, services });
    const { fetch, sockets } = stack;
    return { grpc, bytes: kvMeter.bytes(bytes), fetch: dashboard(fetch), probes, sockets };
  };
  const open = handlersOf(backend, (path, request) => prober.respond(path, request));
  if (gate === null) return { open, gated: null, sockets: [open.sockets], pages, traffic };
  const checks = accessChecks(gate);
  const exposed = handlersOf(
    withoutAnonymousAccess(gate.status, backend),
    (path, request) => prober.respond(path, request, checks),
  );
  const sockets = [open.sockets, exposed.sockets];
  return { open, gated: behindGate(gate, exposed), sockets, pages, traffic };
}

/** Serves a member. Streams end when `signal` aborts. */
export function clientHandlers(
  backend: Backend,
  options: ServeOptions,
  logger: Logger,
  metrics: Metrics,
  signal: AbortSignal,
  audit: AuditLog | null,
  tokens: Tokens,
  gate: ListenerGate | null,
  health: Partial<Pick<ServiceOptions, "problems" | "backups">> = {},
): AllHandlers {
  const { dashboardDir, clientPort, secure } = options;
  const writeSeconds = writeDurations();
  metrics.add(writeSeconds);
  const messageBytesMax = clientPort.kv.requestBytesMax + REQUEST_OVERHEAD_BYTES;
  const services = createServices(backend, {
    writeSeconds,
    metrics,
    tokens,
    ...health,
    ...clientPort.kv,
    ...audit !== null && { auditor: new Audit(backend, audit.write) },
    learnersMax: options.learnersMax,
    isStrict: options.isStrict,
    progressIntervalMs: clientPort.progressIntervalMs,
    passwordLengthMin: clientPort.logins.passwordLengthMin,
    createSha256,
    exportToEtcd,
    intake: new BodyIntake(backend.clock, undefined, messageBytesMax),
    onInternalError: internalErrorLog(logger),
    onTokenRefused: (problem) =>
      logger.log("warn", "api", "scoped token out of space", { problem }),
  });
  const isOurs = memberOrigins(() => backend.machine.members, clientPort.advertiseUrls);
  // Without a dashboard, the members serve no pages.
  const pages = dashboardDir === null ? options.pages : { ...options.pages, isOurs };
  const handlers = portHandlers(services, pages, signal, {
    gate,
    slow: slowCallLog(logger, clientPort.slowRequestMs),
    bytes: (head) => services.kvConnect.handlerOf(head),
    dashboard: (rest) => dashboardDir === null ? rest : withDashboard(rest, dashboardDir),
  });
  if (secure === null || !(backend instanceof Member)) return handlers;
  const folder = new SecureFolder(secure.dir);
  return mapHandlers(handlers, (listener) => ({
    ...listener,
    fetch: admitInvited(listener.fetch, folder, backend, services),
  }));
}

/** The same handlers, serving only the probes. */
export function withoutCalls(handlers: AllHandlers): AllHandlers {
  return mapHandlers(handlers, ({ probes }) => ({
    grpc: () => null,
    bytes: () => null,
    probes,
    fetch: async (request) =>
      await probes(pathOf(request.url), request) ??
        respondNotReady(request, "there is no leader yet"),
  }));
}

/**
 * Accepts WebSockets on an `HttpPort`. The protocol itself refuses a frame over `frameBytesMax`; a
 * message of more than twice that is not read to its end.
 */
export function portUpgrade(
  frameBytesMax: number = frameBytesMaxFor(REQUEST_BYTES_LIMIT),
): Upgrade {
  const limits = { messageBytesMax: 2 * frameBytesMax, unread: new ByteBudget(UNREAD_BYTES_MAX) };
  return (request) => isWebSocketUpgrade(request) ? acceptWebSocket(request, limits) : null;
}

/** Logs the cause of an internal error, which the client does not see. */
export function internalErrorLog(logger: Logger): HttpServiceSet["onInternalError"] {
  return (error, operation) =>
    logger.log("error", "api", "internal error", {
      operation,
      error: String(error.cause ?? error),
    });
}
