/** `kvorum serve --backend`: one instance of a serverless store behind the usual client ports. */
import type { Stoppable } from "../../base/clock.ts";
import { formatId } from "../../base/ids.ts";
import { effectivePin } from "../../base/level.ts";
import { compactCommand } from "../../core/state_machine/own_commands.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { Login } from "../../proto/login.ts";
import {
  AutoCompaction,
  type CompactionPolicy,
} from "../../backend/member/maintenance/auto_compaction.ts";
import { Quota } from "../../backend/member/maintenance/quota.ts";
import type { StoreEvent } from "../../backend/serverless/events.ts";
import { DEFAULT_SETTINGS } from "../../backend/serverless/options.ts";
import { SharedLog, type SharedLogOptions } from "../../backend/serverless/shared_log.ts";
import { VERSION } from "../../version.ts";
import { serverBackups } from "./backups/server_backups.ts";
import { asCommandError, openBackendDatabase } from "./data/backend_database.ts";
import type { BackendSettings } from "../flags/backend_flags.ts";
import { spoolOf } from "../flags/backend_target.ts";
import { reasonOf } from "../../base/command_error.ts";
import { hostsOf } from "../flags/listen_url.ts";
import type { ServeOptions } from "../flags/serve_flags.ts";
import {
  applyPasswordFlag,
  logNotes,
  notifyServiceManager,
  openWhenReady,
  untilShutdown,
} from "./lifecycle.ts";
import { AuditLog } from "./monitoring/audit_log.ts";
import type { Logger } from "./monitoring/log.ts";
import { auditFailureLog, loggedConnectionLimit } from "./monitoring/log_events.ts";
import { ServerMetrics } from "./monitoring/metrics.ts";
import { clientHandlers } from "./ports/client_handler.ts";
import { ClientPorts } from "./ports/client_ports.ts";
import { listenerGate, logRefusals } from "./ports/closed_listeners.ts";
import { storeAuthStatus } from "../../host/serverless/outside_access.ts";
import { tokenMaker } from "./ports/json_web_tokens.ts";
import { RUNTIME_TITLE } from "../runtime/runtime.ts";
import { SERVER_CLOCK } from "./server_clock.ts";
import { DAY_MS, makeMissingCertificate } from "../../net/tls/certificate.ts";
import { noteTlsFiles } from "../../net/tls/tls_files.ts";

const COMPACTION_CHECK_MS = 100;

const EVENT_LINES: Record<StoreEvent["type"], [level: "info" | "warn" | "error", msg: string]> = {
  databaseUnavailable: ["error", "database is unavailable; retrying"],
  databaseRecovered: ["info", "database is available again"],
  databaseWarning: ["warn", "database needs attention"],
  notificationsLost: ["warn", "change notifications stopped; polling"],
  snapshotSaved: ["info", "saved snapshot"],
  snapshotFailed: ["warn", "snapshot failed; the next one will retry"],
  snapshotLoaded: ["info", "loaded snapshot because the log was trimmed"],
  backupFailed: ["error", "backup failed and will be retried"],
  tokenRefused: ["warn", "scoped token out of space"],
  internalError: ["error", "internal error"],
  failed: ["error", "instance failed"],
};

/** Runs an instance until `signal` aborts or the instance fails. Returns the exit code. */
export async function serveBackend(
  options: ServeOptions,
  backend: BackendSettings,
  logger: Logger,
  signal: AbortSignal,
  notifySocket: string,
  machine: Pick<SharedLogOptions, "onLeaseGrowth">,
): Promise<number> {
  const { clientPort, clientTls, maintenance: { compaction } } = options;
  const noteFiles = () => logNotes(logger, noteTlsFiles([clientTls]));
  logNotes(logger, options.notes);
  noteFiles();
  await using resources = new AsyncDisposableStack();
  const audit = resources.use(
    options.audit && new AuditLog(options.audit, auditFailureLog(logger)),
  );
  const makeTokens = await tokenMaker(clientPort.logins);
  await makeMissingCertificate(clientTls, hostsOf(clientPort.listenUrls));
  const connections = loggedConnectionLimit(logger);
  const clients = resources.use(await ClientPorts.bind(options, logger, connections));
  const log = resources.use(await openLog(options, backend, logger, resources, signal, machine));
  if (log === null) return 0;
  if (!await applyPasswordFlag(log, options, logger, signal)) {
    return await untilShutdown(log, signal) === undefined ? 0 : 1;
  }
  const metrics = new ServerMetrics(connections);
  metrics.follow(log);
  const streams = new AbortController();
  const tokens = makeTokens(log);
  const isLocal = backend.kind === "sqlite" || backend.kind === "file";
  const data = isLocal ? { path: backend.location, spoolPath: spoolOf(backend) } : null;
  await using backups = serverBackups(options.backup, log, data, logger, metrics.metrics);
  const gate = clients.needsGate(clientPort)
    ? listenerGate(storeAuthStatus(log), (listener) => log.machine.auth.observe(listener))
    : null;
  const opened = openWhenReady(clients, log, options, logger, () => {
    clients.serve(
      clientHandlers(log, options, logger, metrics.metrics, streams.signal, audit, tokens, gate, {
        ...backups && { backups: backups.monitor },
      }),
    );
    if (gate !== null) logRefusals(gate, clients.exposedUrls, logger);
  });
  await opened;
  backups?.start(opened);
  if (notifySocket !== "") await notifyServiceManager(notifySocket, logger);
  const timers = [PLATFORM_CLOCK.every(DAY_MS, noteFiles)];
  if (compaction?.mode === "periodic") timers.push(compactPeriodically(log, compaction, logger));
  const failure = await untilShutdown(log, signal);
  for (const timer of timers) timer.stop();
  logger.log("info", "server/serve", "stopping", { "cluster-id": formatId(log.clusterId) });
  streams.abort();
  await clients.close();
  await backups?.finish();
  return failure === undefined ? 0 : 1;
}

/** Returns null if `signal` aborts while the database is unavailable. */
async function openLog(
  { backup, clientPort, maintenance: { compaction, quotaBytes, memory }, keepsAllHistory }:
    ServeOptions,
  backend: BackendSettings,
  logger: Logger,
  resources: AsyncDisposableStack,
  signal: AbortSignal,
  machine: Pick<SharedLogOptions, "onLeaseGrowth">,
): Promise<SharedLog | null> {
  // The URL may hold a password.
  logger.log("info", "server/serve", "starting a serverless Kvorum instance", {
    version: VERSION,
    runtime: RUNTIME_TITLE,
    backend: backend.kind,
    "backend-name": backend.name,
    "listen-client-urls": clientPort.listenUrls,
  });
  const explicit = compaction !== null || keepsAllHistory ? Infinity : undefined;
  try {
    return await SharedLog.open({
      ...DEFAULT_SETTINGS,
      ...machine,
      memory,
      featureLevel: effectivePin(backend.featureLevel),
      lockClockErrorMs: backend.lockClockErrorMs,
      database: await openBackendDatabase(backend, resources),
      objectToNewStore: () => backup?.objectToNewStore(),
      clock: SERVER_CLOCK,
      signal,
      clientUrls: clientPort.advertiseUrls,
      // The services enforce --max-request-bytes with etcd's error.
      requestBytesMax: Infinity,
      quotaBytes: new Quota({ bytesTotal: 0 }, quotaBytes).limitBytes,
      retainedRevisions: compaction?.mode === "revision" ? compaction.retainedRevisions : explicit,
      onEvent: ({ type, ...fields }) => {
        const [level, msg] = EVENT_LINES[type];
        const cause = "error" in fields ? { error: reasonOf(fields.error) } : {};
        logger.log(level, "serverless", msg, { ...fields, ...cause });
      },
    });
  } catch (error) {
    if (signal.aborted && error === signal.reason) return null;
    throw asCommandError("open the store", error);
  }
}

/** Every instance keeps its own schedule. A compaction that another one has passed is refused. */
function compactPeriodically(log: SharedLog, policy: CompactionPolicy, logger: Logger): Stoppable {
  const { clock, machine: { store } } = log;
  const schedule = new AutoCompaction(policy, clock.nowMs(), store.revision);
  return clock.every(COMPACTION_CHECK_MS, () => {
    const revision = schedule.due(clock.nowMs(), true, store);
    if (revision === null) return;
    const { kind, body } = compactCommand(revision);
    log.propose(kind, body, { login: Login.Internal }).catch((error) =>
      logger.log("warn", "serverless", "compaction failed", { error: reasonOf(error) })
    );
  });
}
