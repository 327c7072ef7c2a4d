import type { KvLimits } from "../../api/services/kv_service.ts";
import {
  REQUEST_BYTES_LIMIT,
  REQUEST_BYTES_MAX,
  REQUEST_OVERHEAD_BYTES,
  TIMER_MS_MAX,
  TXN_OPERATIONS_LIMIT,
  TXN_OPERATIONS_MAX,
} from "../../base/limits.ts";
import type { Http2Limits } from "../../net/http2/limits.ts";
import { CommandError } from "../../base/command_error.ts";
import type { FlagValues } from "./flags.ts";
import { ETCD, ETCD_URLS, OWN, type ServeFlag } from "./serve_flag.ts";
import { defaultHost, isWildcard, parseListenUrl, parseUrls } from "./listen_url.ts";
import { LOGIN_FLAGS, type LoginSettings, parseLogins } from "./login_flags.ts";
import { parseTrustedProxies, TRUSTED_PROXIES_FLAG } from "./trusted_proxies_flag.ts";
import type { TrustedProxies } from "../../net/sockets/trusted_proxies.ts";

/** HTTP/2's own limit on streams. */
const STREAMS_MAX = 2 ** 31 - 1;
const DELAYS_HEARTBEATS = "larger requests would delay heartbeats and cause elections";
/** Ref: etcd v3rpc/watch.go. */
const PROGRESS_INTERVAL_MS_MIN = 100;

/** The flags of an HTTP/2 connection. */
export const HTTP2_FLAGS: readonly ServeFlag[] = [
  ETCD.number(
    "max-concurrent-streams",
    "Maximum concurrent streams per HTTP/2 connection; 0 is unlimited.",
    100_000,
    { zero: STREAMS_MAX },
  ),
  ETCD.duration(
    "grpc-keepalive-min-time",
    "Clients that ping more often than this are disconnected; 0 disables the check.",
    "5s",
  ),
  // Ref: grpc-go pings at most once a second, and not at all if the interval or timeout is zero.
  ETCD.duration(
    "grpc-keepalive-interval",
    "Idle time before the server pings a client; 0 disables pings.",
    "2h",
    { least: 1_000, zero: TIMER_MS_MAX },
  ),
  ETCD.duration(
    "grpc-keepalive-timeout",
    "Time to wait for the response to a ping; 0 disables the timeout.",
    "20s",
    { zero: TIMER_MS_MAX },
  ),
];

/** The flag that opens the listeners beyond loopback. */
export const ALLOW_UNAUTHENTICATED_FLAG: ServeFlag = OWN.boolean(
  "allow-unauthenticated",
  "Serve clients on addresses other than loopback while authentication is disabled. Any client " +
    "that reaches them can then read and change every key.",
);

/** The flags of the client ports. */
export const CLIENT_PORT_FLAGS: readonly ServeFlag[] = [
  ETCD_URLS.text(
    "listen-client-urls",
    "Comma-separated URLs to listen on for clients.",
    "http://localhost:2379",
  ),
  ETCD_URLS.text(
    "advertise-client-urls",
    "URLs at which clients reach this member. Default: --listen-client-urls, unless that " +
      "is a wildcard address",
  ),
  ETCD_URLS.text(
    "listen-client-http-urls",
    "Separate URLs to listen on for HTTP and WebSocket clients. If set, " +
      "--listen-client-urls serves only gRPC.",
  ),
  ETCD_URLS.text(
    "listen-metrics-urls",
    "Additional URLs that serve /metrics, /health, /livez, /readyz and /version.",
  ),
  ETCD.number("max-request-bytes", "Maximum size (bytes) of a write request.", REQUEST_BYTES_MAX, {
    least: 1,
    most: REQUEST_BYTES_LIMIT,
    loweredBecause: DELAYS_HEARTBEATS,
  }),
  ETCD.number("max-txn-ops", "Maximum number of operations in a transaction.", TXN_OPERATIONS_MAX, {
    least: 1,
    most: TXN_OPERATIONS_LIMIT,
    loweredBecause: DELAYS_HEARTBEATS,
  }),
  ETCD.duration(
    "watch-progress-notify-interval",
    "Interval between progress notifications to idle watchers. 0 selects the default.",
    "10m",
    { least: PROGRESS_INTERVAL_MS_MIN, zero: 600_000 },
  ),
  ETCD.duration(
    "warning-unary-request-duration",
    "Log requests that take at least this long. 0 selects the default.",
    "300ms",
    { least: 1, zero: 300 },
  ),
  TRUSTED_PROXIES_FLAG,
  ...LOGIN_FLAGS,
  ...HTTP2_FLAGS,
];

/** The parsed flags of the client ports. */
export interface ClientPortSettings {
  readonly listenUrls: readonly string[];
  readonly advertiseUrls: readonly string[];
  /** The URLs that serve only HTTP; empty if the client URLs serve everything. */
  readonly listenHttpUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  readonly allowsUnauthenticated: boolean;
  /** The limits of one HTTP/2 connection. */
  readonly http2: Partial<Http2Limits>;
  readonly trustedProxies: TrustedProxies | null;
  /** The limits of one KV request. */
  readonly kv: KvLimits;
  /** The interval between progress notifications for idle watchers. */
  readonly progressIntervalMs: number;
  /** Requests that take this long are logged. */
  readonly slowRequestMs: number;
  readonly logins: LoginSettings;
}

/**
 * Reads the flags.
 * @throws {CommandError}
 */
export function parseClientPort(flags: FlagValues): ClientPortSettings {
  const urls = (name: string) => flags.get(name) === "" ? [] : parseUrls(name, flags.get(name));
  const listenUrls = parseUrls("listen-client-urls", flags.get("listen-client-urls"));
  return {
    listenUrls,
    advertiseUrls: advertisedUrls(flags, listenUrls),
    listenHttpUrls: urls("listen-client-http-urls"),
    listenMetricsUrls: urls("listen-metrics-urls"),
    allowsUnauthenticated: flags.boolean(ALLOW_UNAUTHENTICATED_FLAG.name),
    http2: {
      ...parseHttp2(flags),
      messageBytesMax: flags.number("max-request-bytes") + REQUEST_OVERHEAD_BYTES,
    },
    trustedProxies: parseTrustedProxies(flags),
    kv: {
      requestBytesMax: flags.number("max-request-bytes"),
      txnOperationsMax: flags.number("max-txn-ops"),
      namesLimits: flags.clamped.some(({ flag }) =>
        flag === "max-request-bytes" || flag === "max-txn-ops"
      ),
    },
    progressIntervalMs: flags.durationMs("watch-progress-notify-interval"),
    slowRequestMs: flags.durationMs("warning-unary-request-duration"),
    logins: parseLogins(flags),
  };
}

/**
 * The client URLs to advertise: those given, or else the listen URLs.
 * @throws {CommandError} if a listen URL would be advertised and is not routable
 */
function advertisedUrls(flags: FlagValues, listenUrls: readonly string[]): readonly string[] {
  const advertised = flags.get("advertise-client-urls");
  if (advertised !== "") return parseUrls("advertise-client-urls", advertised);
  for (const url of listenUrls) {
    const { port, path, isSecure } = parseListenUrl("listen-client-urls", url);
    if (path !== null || port !== 0 && !isWildcard(url)) continue;
    const scheme = isSecure ? "https" : "http";
    const example = `${scheme}://${defaultHost() ?? "HOST"}:${port || "PORT"}`;
    throw new CommandError(
      `--advertise-client-urls is required when --listen-client-urls is ${url}, which is not ` +
        `routable: add --advertise-client-urls ${example}`,
    );
  }
  return listenUrls;
}

/** Reads {@linkcode HTTP2_FLAGS}. */
export function parseHttp2(flags: FlagValues): Partial<Http2Limits> {
  return {
    streamsMax: Math.min(flags.number("max-concurrent-streams"), STREAMS_MAX),
    pingMinTimeMs: flags.durationMs("grpc-keepalive-min-time"),
    pingIntervalMs: flags.durationMs("grpc-keepalive-interval"),
    pingTimeoutMs: flags.durationMs("grpc-keepalive-timeout"),
  };
}
