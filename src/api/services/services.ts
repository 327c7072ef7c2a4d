/**
 * etcd's services and Kvorum's additions, one class per service, independent of any protocol.
 * `createServices` builds them on a `Backend` and wraps each in its access rules.
 */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { AUTH } from "../../proto/auth.ts";
import { CLOCK } from "../../proto/clock.ts";
import { CLUSTER } from "../../proto/cluster.ts";
import { DATABASES } from "../../proto/database.ts";
import { ELECTION } from "../../proto/election.ts";
import { FEED } from "../../proto/feed.ts";
import { JOBS } from "../../proto/jobs.ts";
import { JOURNAL } from "../../proto/journal.ts";
import { KEYS } from "../../proto/keys.ts";
import { KV } from "../../proto/kv.ts";
import { LEASE } from "../../proto/lease.ts";
import { LOCK } from "../../proto/lock.ts";
import { type HealthProblem, MAINTENANCE } from "../../proto/maintenance.ts";
import { TOKENS } from "../../proto/tokens.ts";
import { WATCH } from "../../proto/watch.ts";
import {
  AUTH_ACCESS,
  CLOCK_ACCESS,
  CLUSTER_ACCESS,
  DATABASES_ACCESS,
  ELECTION_ACCESS,
  FEED_ACCESS,
  JOBS_ACCESS,
  JOURNAL_ACCESS,
  KEYS_ACCESS,
  KV_ACCESS,
  LEASE_ACCESS,
  LOCK_ACCESS,
  MAINTENANCE_ACCESS,
  TOKENS_ACCESS,
  WATCH_ACCESS,
} from "../auth/access.ts";
import type { Auditor } from "../audit.ts";
import { type Guarded, serve, type Served } from "../contract.ts";
import { Guard } from "../auth/guard.ts";
import { Logins } from "../auth/logins.ts";
import type { Tokens } from "../auth/tokens.ts";
import { BodyIntake } from "../gateway/body_intake.ts";
import { DatabaseWrites } from "../kv_connect/database_writes.ts";
import { KvConnect } from "../kv_connect/kv_connect.ts";
import { type Relay, serveRelayed } from "../kv_connect/relay.ts";
import { type Histogram, Metrics } from "../metrics/metric.ts";
import { memberMetrics } from "../metrics/member_metrics.ts";
import { memberHealth } from "../probes.ts";
import type { Backend } from "../../backend/backend.ts";
import type { HttpServiceSet, ServiceSet } from "../served_api.ts";
import { AuthService, type PasswordOptions } from "./auth_service.ts";
import { ClockService } from "./clock_service.ts";
import { type ClusterOptions, ClusterService } from "./cluster_service.ts";
import { DatabaseService } from "./database_service.ts";
import { ElectionService } from "./election_service.ts";
import { RefusalReports } from "../quota/refusal_reports.ts";
import { ScopedSpace } from "../quota/scoped_space.ts";
import { FeedService } from "./feed_service.ts";
import { JobsService } from "./jobs_service.ts";
import { JournalService } from "./journal_service.ts";
import { KeyQueue } from "./key_queue.ts";
import { KeysService } from "./keys_service.ts";
import { type KvLimits, KvService } from "./kv_service.ts";
import { LeaseService } from "./lease_service.ts";
import { LockService } from "./lock_service.ts";
import { type BackupReporter, MaintenanceService } from "./maintenance_service.ts";
import type { SnapshotOptions } from "./snapshot_messages.ts";
import { TokenService } from "./token_service.ts";
import { withWakeUp } from "./wake_up.ts";
import { WatchService } from "./watch_service.ts";

/** The services that clients call over channels, such as WebSockets and message ports. */
export interface CallServices extends ServiceSet {
  readonly kv: Guarded<typeof KV>;
  readonly keys: Guarded<typeof KEYS>;
  readonly jobs: Guarded<typeof JOBS>;
  readonly watch: WatchService;
  readonly watchCalls: Guarded<typeof WATCH>;
  readonly feed: Guarded<typeof FEED>;
  readonly lease: Guarded<typeof LEASE>;
  readonly cluster: Guarded<typeof CLUSTER>;
  readonly maintenance: Guarded<typeof MAINTENANCE>;
  readonly auth: Guarded<typeof AUTH>;
  readonly lock: Guarded<typeof LOCK>;
  readonly election: Guarded<typeof ELECTION>;
  readonly databases: Guarded<typeof DATABASES>;
  readonly clock: Guarded<typeof CLOCK>;
  readonly tokens: Guarded<typeof TOKENS>;
  readonly journal: Guarded<typeof JOURNAL>;
  readonly logins: Logins;
  readonly databaseWrites: DatabaseWrites;
  /** Aborts when the services are closed. */
  readonly closed: AbortSignal;
}

/** {@linkcode CallServices}, plus the parts that only the HTTP protocols need. */
export interface Services extends CallServices, HttpServiceSet {
  readonly logins: Logins;
  readonly kvConnect: KvConnect;
}

/** Options of {@linkcode createServices}. */
export interface ServiceOptions
  extends
    ClusterOptions,
    KvLimits,
    PasswordOptions,
    SnapshotOptions,
    Pick<HttpServiceSet, "intake" | "metrics" | "onInternalError"> {
  /** The interval between progress notifications for idle watchers that request them. */
  readonly progressIntervalMs: number;
  /** The token format. */
  readonly tokens: Tokens;
  /** Receives every call. */
  readonly auditor: Auditor;
  /** Records each write's latency until it was applied. */
  readonly writeSeconds: Histogram;
  /** Logs that a scoped token's write found no space. It is called at a bounded rate. */
  readonly onTokenRefused: (problem: string) => void;
  /** The member's current diagnosis, for its status. */
  readonly problems: () => HealthProblem[];
  /** The server's own backups, for its status. */
  readonly backups: BackupReporter;
}

/** Creates the services of a backend. */
export function createServices(
  backend: Backend,
  options: Partial<ServiceOptions> = {},
): Services {
  const relay: Relay = (request, context) => serveRelayed(kvConnect, request, context);
  const calls = createCallServices(backend, options, relay);
  const { kv, onInternalError, databaseWrites: writes, closed: signal } = calls;
  const { intake = new BodyIntake(backend.clock), auditor } = options;
  const { metrics = new Metrics(() => memberMetrics(backend)) } = options;
  const kvConnect = new KvConnect({ backend, intake, writes, signal, auditor, onInternalError });
  return { ...calls, health: memberHealth(backend, kv), intake, metrics, kvConnect };
}

function refuseRelay(): never {
  throw new RpcError(GrpcCode.UNIMPLEMENTED, "kvorum: this store does not serve KV Connect");
}

/**
 * Creates the services for a host that serves no HTTP, so that its bundle omits the HTTP protocols.
 */
export function createCallServices(
  backend: Backend,
  options: Partial<ServiceOptions>,
  relay: Relay = refuseRelay,
): CallServices {
  const space = new ScopedSpace(backend, new RefusalReports(backend, options.onTokenRefused));
  const guard = new Guard(backend, space, options.auditor);
  const logins = new Logins(backend, options.tokens, options.auditor);
  const unguardedKv = new KvService(backend, options, options.writeSeconds);
  const kv = guard.protect(KV, KV_ACCESS, unguardedKv);
  const watch = new WatchService(backend, options.progressIntervalMs, options.auditor);
  const feed = new FeedService(backend, options.auditor);
  const lease = guard.protect(LEASE, LEASE_ACCESS, new LeaseService(backend));
  const queue = new KeyQueue(kv, watch, lease);
  const { onInternalError = () => {} } = options;
  const stop = new AbortController();
  const databaseWrites = new DatabaseWrites(backend, stop.signal, onInternalError);
  const databases = new DatabaseService(backend, kv, databaseWrites, relay);
  const services = {
    host: backend,
    onInternalError,
    databaseWrites,
    closed: stop.signal,
    slices: backend.slices,
    kv,
    keys: guard.protect(KEYS, KEYS_ACCESS, new KeysService(backend, unguardedKv)),
    jobs: guard.protect(JOBS, JOBS_ACCESS, new JobsService(backend, unguardedKv, watch)),
    watch,
    watchCalls: guard.protect(WATCH, WATCH_ACCESS, watch),
    feed: guard.protect(FEED, FEED_ACCESS, feed),
    lease,
    cluster: guard.protect(CLUSTER, CLUSTER_ACCESS, new ClusterService(backend, options)),
    maintenance: guard.protect(
      MAINTENANCE,
      MAINTENANCE_ACCESS,
      new MaintenanceService(backend, options),
    ),
    auth: guard.protect(AUTH, AUTH_ACCESS, new AuthService(backend, logins, options)),
    lock: guard.protect(LOCK, LOCK_ACCESS, new LockService(backend, kv, queue)),
    election: guard.protect(ELECTION, ELECTION_ACCESS, new ElectionService(backend, watch, queue)),
    databases: guard.protect(DATABASES, DATABASES_ACCESS, databases),
    clock: guard.protect(CLOCK, CLOCK_ACCESS, new ClockService(backend)),
    tokens: guard.protect(TOKENS, TOKENS_ACCESS, new TokenService(backend, logins)),
    journal: guard.protect(
      JOURNAL,
      JOURNAL_ACCESS,
      new JournalService(backend, options.requestBytesMax),
    ),
    logins,
    close() {
      stop.abort();
      watch.close();
      feed.close();
    },
  };
  return { ...services, served: withWakeUp(backend, servedBy(services)) };
}

/** Pairs every call with its method. */
function servedBy(services: Omit<CallServices, "served">): readonly Served[] {
  return [
    ...serve(KV, services.kv),
    ...serve(KEYS, services.keys),
    ...serve(JOBS, services.jobs),
    ...serve(WATCH, services.watchCalls),
    ...serve(FEED, services.feed),
    ...serve(LEASE, services.lease),
    ...serve(CLUSTER, services.cluster),
    ...serve(MAINTENANCE, services.maintenance),
    ...serve(AUTH, services.auth),
    ...serve(LOCK, services.lock),
    ...serve(ELECTION, services.election),
    ...serve(DATABASES, services.databases),
    ...serve(CLOCK, services.clock),
    ...serve(TOKENS, services.tokens),
    ...serve(JOURNAL, services.journal),
  ];
}
