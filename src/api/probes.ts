/**
 * The health probes, `/version` and `/metrics`. Ref: etcd server/etcdserver/api/etcdhttp/health.go.
 */
import { STATUS_CODE } from "@std/http/status";
import type { Clock } from "../base/clock.ts";
import { NO_MEMBER } from "../base/ids.ts";
import { encodeUtf8 } from "../base/utf8.ts";
import { create } from "../proto/codec.ts";
import { type KV, RangeRequest } from "../proto/kv.ts";
import { INTERNAL_CONTEXT } from "./call_context.ts";
import type { Guarded } from "./contract.ts";
import { rpcError, toRpcError } from "./errors.ts";
import { queryOf } from "./request_url.ts";
import { ETCD_CLUSTER_VERSION, ETCD_SERVER_VERSION } from "./etcd_version.ts";
import { type Backend, NO_LEASES } from "../backend/backend.ts";
import { alarmName, AlarmType } from "../proto/maintenance.ts";
import { type Cell, Counter, gauges, type Labels, type Metrics } from "./metrics/metric.ts";
import { methodNotAllowed } from "./gateway/responses.ts";

/** What the probes check of a backend. */
export interface Health extends Pick<Backend, "isLearner" | "linearize"> {
  readonly hasLeader: boolean;
  /** Why there is no leader, if the backend knows. */
  readonly outage?: string | undefined;
  /** Whether to serve `/proxy/health` and `/proxy/metrics` too, as etcd's gRPC proxy does. */
  readonly isProxy?: boolean;
  hasAlarm(alarm: AlarmType): boolean;
  /** Runs the cheapest local read. */
  read(signal: AbortSignal): Promise<unknown>;
}

/** The health of a member. Its read counts the keys named "health". */
export function memberHealth(backend: Backend, kv: Guarded<typeof KV>): Health {
  const request = { key: encodeUtf8("health"), countOnly: true, serializable: true };
  return {
    get isLearner() {
      return backend.isLearner;
    },
    get hasLeader() {
      return backend.leader !== NO_MEMBER;
    },
    hasAlarm: (alarm) => backend.machine.alarms.has(alarm),
    linearize: (options) => backend.linearize({ ...options, ...NO_LEASES }),
    read: (signal) => kv.range(create(RangeRequest, request), { ...INTERNAL_CONTEXT, signal }),
  };
}

/** The content type of Prometheus's text format. */
const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Serves `/health`, `/livez`, `/readyz`, `/version` and `/metrics`. */
export class Probes {
  readonly #backend: Health;
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  readonly #checks: HealthChecks;
  readonly #successes: Cell;
  readonly #failures: Cell;

  constructor(health: Health, clock: Clock, metrics: Metrics) {
    this.#backend = health;
    this.#clock = clock;
    this.#metrics = metrics;
    this.#checks = new HealthChecks(health, clock, metrics);
    this.#successes = metrics.counter("etcd_server_health_success", "Successful /health checks.")
      .cell();
    this.#failures = metrics.counter("etcd_server_health_failures", "Failed /health checks.")
      .cell();
  }

  /**
   * Serves a request, or returns null if the path is not one of these.
   * @param further Checks that `/readyz` adds for this request's listener.
   */
  respond(
    path: string,
    request: Request,
    further: NamedChecks = {},
  ): Promise<Response> | Response | null {
    const own = this.#backend.isProxy ? path.replace(/^\/proxy(?=\/(health|metrics)$)/, "") : path;
    const handler = this.#handlerOf(own, request, further);
    if (handler === null) return null;
    return request.method === "GET" ? handler() : methodNotAllowed("GET");
  }

  #handlerOf(
    path: string,
    request: Request,
    further: NamedChecks,
  ): (() => Promise<Response> | Response) | null {
    if (path === "/version") return versionResponse;
    if (path === "/health") return () => this.#health(request);
    if (path === "/metrics") return () => this.#metricsResponse();
    return this.#checks.handlerOf(path, request, further);
  }

  async #health(request: Request): Promise<Response> {
    const reason = await unhealthyReason(queryOf(request.url), this.#backend, this.#clock);
    if (reason === "") this.#successes.value++;
    else this.#failures.value++;
    const body = JSON.stringify({ health: String(reason === ""), reason });
    return reason === ""
      ? new Response(body, { headers: TEXT })
      : new Response(`${body}\n`, { status: STATUS_CODE.ServiceUnavailable, headers: TEXT });
  }

  #metricsResponse(): Response {
    return new Response(this.#metrics.text(), { headers: { "content-type": METRICS_TYPE } });
  }
}

/** Serves `GET /version` exactly as etcd does, because some clients reject unknown fields. */
export function versionResponse(): Response {
  return Response.json({ etcdserver: ETCD_SERVER_VERSION, etcdcluster: ETCD_CLUSTER_VERSION });
}

const TEXT = { "content-type": "text/plain; charset=utf-8" };
/** The alarms that make a member unhealthy, in the order of checking. */
const ALARMS = [AlarmType.NOSPACE, AlarmType.CORRUPT] as const;

/** The reason that `/health` fails, or "" if the member is healthy. */
async function unhealthyReason(
  query: URLSearchParams,
  health: Health,
  clock: Clock,
): Promise<string> {
  const excluded = query.getAll("exclude");
  for (const alarm of ALARMS) {
    const name = alarmName(alarm);
    if (!excluded.includes(name) && health.hasAlarm(alarm)) return `ALARM ${name}`;
  }
  const serializable = query.get("serializable") === "true";
  if (!serializable && !health.hasLeader) return health.outage ?? "RAFT NO LEADER";
  const problem = await readCheck(health, clock, serializable);
  return problem === null ? "" : `RANGE ERROR:${problem}`;
}

/** The timeout of a probe's read. */
const PROBE_TIMEOUT_MS = 2_000;

/** Runs the cheapest read, and returns why it failed or null. */
async function readCheck(
  health: Health,
  clock: Clock,
  serializable: boolean,
): Promise<string | null> {
  const timeout = new AbortController();
  const timer = clock.after(PROBE_TIMEOUT_MS, () => timeout.abort(rpcError("deadline exceeded")));
  try {
    // Two steps, because a learner rejects linearizable ranges but is healthy if it can reach the
    // leader.
    if (!serializable) await health.linearize({ signal: timeout.signal });
    await health.read(timeout.signal);
    return null;
  } catch (error) {
    return toRpcError(error).message;
  } finally {
    timer.stop();
  }
}

/** A health check. Returns the problem, or null if there is none. */
type Check = () => string | null | Promise<string | null>;

/** Checks by their names, in the order of reporting. */
export type NamedChecks = Readonly<Record<string, Check>>;

/** The checks of each probe. */
type Checks = Readonly<Record<string, NamedChecks>>;

const CHECKS_TEXT: HeadersInit = { ...TEXT, "x-content-type-options": "nosniff" };

/** Serves `/livez` and `/readyz`, and each of their named checks under its own path. */
class HealthChecks {
  readonly #checks: Checks;
  readonly #results = new Map<string, { labels: Labels; isHealthy: boolean }>();
  readonly #counts = new Counter(
    "etcd_server_healthchecks_total",
    "Health checks run, by name and result.",
  );

  constructor(health: Health, clock: Clock, metrics: Metrics) {
    this.#checks = {
      "/livez": { "serializable_read": () => readCheck(health, clock, true) },
      "/readyz": {
        "data_corruption": () =>
          health.hasAlarm(AlarmType.CORRUPT) ? "alarm activated: CORRUPT" : null,
        "serializable_read": () => readCheck(health, clock, true),
        // Fails at once, where a read would wait for a leader.
        "linearizable_read": () =>
          health.hasLeader
            ? readCheck(health, clock, false)
            : health.outage ?? rpcError("no leader").message,
        "non_learner": () => health.isLearner ? "not supported for learner" : null,
      },
    };
    const latest = () =>
      Array.from(
        this.#results.values(),
        ({ labels, isHealthy }) => [labels, Number(isHealthy)] as const,
      );
    metrics.add(
      this.#counts,
      gauges(
        "etcd_server_healthcheck",
        "The latest result of each /livez and /readyz check: 1 if it passed, otherwise 0.",
        latest,
      ),
    );
  }

  /** The handler of a probe or of one of its checks below it, or null for any other path. */
  handlerOf(
    path: string,
    request: Request,
    further: NamedChecks,
  ): (() => Promise<Response>) | null {
    for (const [probe, own] of Object.entries(this.#checks)) {
      if (!path.startsWith(probe)) continue;
      const checks = probe === "/readyz" ? { ...own, ...further } : own;
      const name = path.slice(probe.length + 1);
      const isOneCheck = path.startsWith(`${probe}/`) && Object.hasOwn(checks, name);
      if (path !== probe && !isOneCheck) continue;
      const query = queryOf(request.url);
      const names = isOneCheck
        ? [name]
        : Object.keys(checks).filter((each) => !query.has("exclude", each));
      return () => this.#run(probe, checks, names, query.has("verbose"));
    }
    return null;
  }

  async #run(
    probe: string,
    checks: NamedChecks,
    names: readonly string[],
    isVerbose: boolean,
  ): Promise<Response> {
    let report = "";
    let isHealthy = true;
    for (const name of names) {
      const problem = await checks[name]();
      report += problem === null ? `[+]${name} ok\n` : `[-]${name} failed: ${problem}\n`;
      if (problem !== null) isHealthy = false;
      this.#record(probe.slice(1), name, problem === null);
    }
    if (!isHealthy) {
      return new Response(`${report}\n`, {
        status: STATUS_CODE.ServiceUnavailable,
        headers: CHECKS_TEXT,
      });
    }
    return new Response(isVerbose ? `${report}ok\n` : "ok\n", { headers: CHECKS_TEXT });
  }

  #record(type: string, name: string, isHealthy: boolean): void {
    this.#results.set(`${type}/${name}`, { labels: { type, name }, isHealthy });
    this.#counts.cell({ type, name, status: isHealthy ? "success" : "error" }).value++;
  }
}
