import { once } from "node:events";
import { Audit } from "../../api/audit.ts";
import { auditedBackend } from "../../api/audited_backend.ts";
import { messageOf } from "../../base/error_message.ts";
import { KvorumError } from "../../client/errors.ts";
import { startEndpointSync } from "../../client/transport/endpoint_sync.ts";
import {
  connectionsMetric,
  readReplicaBackend,
  replicaAuthStatus,
} from "../../host/read_replica/read_replica_server.ts";
import {
  CachedReplicator,
  type ReadReplicaOptions,
} from "../../host/read_replica/cached_replicator.ts";
import { VERSION } from "../../version.ts";
import { RUNTIME_TITLE } from "../runtime/runtime.ts";
import { openStorage } from "./data/data_directory.ts";
import { hostsOf } from "../flags/listen_url.ts";
import { loadHeapWatch } from "./memory_limits.ts";
import { AuditLog } from "./monitoring/audit_log.ts";
import { createLogger, type Logger } from "./monitoring/log.ts";
import { LogOutputs } from "./monitoring/log_outputs.ts";
import { auditFailureLog, loggedConnectionLimit } from "./monitoring/log_events.ts";
import { internalErrorLog, portHandlers } from "./ports/client_handler.ts";
import { ClientPorts } from "./ports/client_ports.ts";
import {
  type ListenerGate,
  listenerGate,
  logRefusals,
  REPLICA_REFUSAL,
} from "./ports/closed_listeners.ts";
import type { Callers } from "../../host/read_replica/callers.ts";
import { parseReadReplicaFlags, type ReadReplicaFlags } from "./read_replica_flags.ts";
import { makeMissingCertificate } from "../../net/tls/certificate.ts";

/** The `caller` field of log lines. */
const SOURCE = "server/replica";

/**
 * Runs a read replica, as `kvorum replica` does, until `signal` aborts. It serves every client
 * protocol.
 *
 * @returns the exit code
 * @throws {CommandError} if a flag or a port is unusable
 * @throws {KvorumError} if the cluster refuses the replica
 */
export async function replica(
  args: readonly string[],
  environment: (name: string) => string | undefined,
  signal: AbortSignal,
): Promise<number> {
  const options = await parseReadReplicaFlags(args, environment);
  await using outputs = new LogOutputs(["stderr"]);
  const logger = createLogger(options.logLevel, outputs.write);
  for (const { msg, ...fields } of options.notes) logger.log("warn", SOURCE, msg, fields);
  logger.log("info", SOURCE, "starting a read replica", {
    version: VERSION,
    runtime: RUNTIME_TITLE,
  });
  await using audit = options.audit && new AuditLog(options.audit, auditFailureLog(logger));
  const { listenUrls, listenMetricsUrls, tls: clientTls } = options;
  await makeMissingCertificate(clientTls, hostsOf(listenUrls));
  const { http2, trustedProxies } = options;
  const clientPort = { listenUrls, listenHttpUrls: [], listenMetricsUrls, http2, trustedProxies };
  const connections = loggedConnectionLimit(logger);
  await using ports = await ClientPorts.bind({ clientPort, clientTls }, logger, connections);
  const onLoading = loadHeapWatch(logger, outputs.startWriting);
  const cached = await openReplicator(options, logger, signal, onLoading);
  if (cached === null) return 0;
  if (options.syncIntervalMs > 0) {
    const onError = (error: unknown) =>
      logger.log("warn", SOURCE, "cannot refresh the endpoints", { error: messageOf(error) });
    const onChange = (urls: readonly string[]) =>
      logger.log("info", SOURCE, "learned the members' URLs", { urls: urls.join() });
    const sync = { intervalMs: options.syncIntervalMs, signal, onError };
    startEndpointSync(cached.cluster, sync, onChange);
  }
  try {
    const { replicator, cluster } = cached;
    const backend = readReplicaBackend(replicator, cluster.transport, internalErrorLog(logger));
    const source = { clock: replicator.clock, machine: { auth: backend.logins } };
    const served = audit ? auditedBackend(backend, new Audit(source, audit.write)) : backend;
    const gate = ports.needsGate(options) ? gateOf(backend.logins) : null;
    const handlers = portHandlers(served, options.pages, signal, { gate });
    backend.metrics.add(connectionsMetric(...handlers.sockets));
    ports.serve(handlers);
    ports.open();
    for (const address of listenUrls) {
      logger.log("info", SOURCE, "serving client traffic", { address });
    }
    if (gate !== null) logRefusals(gate, ports.exposedUrls, logger, backend.logins.isKnown);
    if (!signal.aborted) await once(signal, "abort");
    logger.log("info", SOURCE, "stopping");
  } finally {
    await ports.close();
    await cached.close();
  }
  return 0;
}

function gateOf(callers: Callers): ListenerGate {
  const observe = (listener: () => void) => {
    const { onChange } = callers;
    callers.onChange = () => {
      onChange();
      listener();
    };
  };
  return listenerGate(replicaAuthStatus(callers), observe, REPLICA_REFUSAL);
}

/**
 * Opens the read replica, retrying while the cluster is unreachable. Returns null on the signal.
 */
async function openReplicator(
  { endpoints, select, dataDir, connecting }: ReadReplicaFlags,
  logger: Logger,
  signal: AbortSignal,
  onLoading: (keyCount: number) => void,
): Promise<CachedReplicator | null> {
  const options: ReadReplicaOptions = {
    endpoints,
    select,
    ...connecting,
    signal,
    ...dataDir !== "" && { storage: () => openStorage("file", `${dataDir}/replica`) },
    onLoading,
    onError: ({ message, stack = message }) =>
      logger.log("error", SOURCE, "internal error", { error: stack }),
    onStatus: ({ state, revision, reason, storageProblem }) => {
      const level = state === "live" && storageProblem === "" ? "info" : "warn";
      logger.log(level, SOURCE, state, { revision, reason, "storage-problem": storageProblem });
    },
  };
  while (!signal.aborted) {
    try {
      return await CachedReplicator.open(options);
    } catch (error) {
      if (signal.aborted) break;
      const isUnreachable = error instanceof KvorumError &&
        (error.code === "DEADLINE_EXCEEDED" || error.code === "UNAVAILABLE");
      if (!isUnreachable) throw error;
      logger.log("warn", SOURCE, "no endpoint is reachable; retrying", { error: error.message });
    }
  }
  return null;
}
