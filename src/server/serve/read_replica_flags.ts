import type { KeyRange } from "../../client/kv/key_range.ts";
import type { ConnectOptions } from "../../client/transport/open_transport.ts";
import { parseUserPassword } from "../cli/connection/credentials.ts";
import { endpointOf, tlsOf, webSocketsOf } from "../cli/connection/endpoint.ts";
import { AUDIT_FLAGS, type AuditSettings, parseAudit } from "../flags/audit_flags.ts";
import { BROWSER_FLAGS, type PageSettings, parsePages } from "../flags/browser_flags.ts";
import { parseTrustedProxies, TRUSTED_PROXIES_FLAG } from "../flags/trusted_proxies_flag.ts";
import { ALLOW_UNAUTHENTICATED_FLAG, HTTP2_FLAGS, parseHttp2 } from "../flags/client_port_flags.ts";
import { CommandError } from "../../base/command_error.ts";
import {
  booleanFlag,
  durationFlag,
  environmentName,
  type FlagSpec,
  type FlagValues,
  parseFlags,
  partsOf,
  refuseEmptyFlags,
  textFlag,
} from "../flags/flags.ts";
import type { FlagNote } from "../../net/tls/settings.ts";
import { parseUrls } from "../flags/listen_url.ts";
import { LOG_FLAGS, type LogLevel, parseLogLevel } from "../flags/log_flags.ts";
import {
  fromProxyArguments,
  IGNORED_PROXY_FLAGS,
  REFUSED_PROXY_FLAGS,
} from "../flags/proxy_flags.ts";
import { parseTls, requireHttps, TLS_FLAGS } from "../flags/tls_flags.ts";
import type { TlsSettings } from "../../net/tls/settings.ts";
import { noteUnsupported } from "../flags/unsupported_flags.ts";
import { emptySettings, noteEmptyGuards } from "../flags/empty_guards.ts";
import { refuseIgnoredVariables } from "../flags/ignored_variables.ts";
import { isSet } from "../flags/environment.ts";

const ADDRESS = "127.0.0.1:23790";

/** The flags of `kvorum replica`; flags/proxy_flags.ts has the rest of `etcd grpc-proxy start`. */
export const REPLICA_FLAGS: readonly FlagSpec[] = [
  {
    ...textFlag(
      "endpoints",
      "Comma-separated URLs of cluster members or other read replicas. Without it, " +
        "KVORUM_ENDPOINTS applies, together with KVORUM_CACERT, KVORUM_CERT and KVORUM_KEY.",
      "http://127.0.0.1:2379",
    ),
    guard: { ifEmpty: "pass", aliases: ["endpoint"] },
  },
  durationFlag(
    "endpoints-auto-sync-interval",
    "Interval at which the members' client URLs are added to --endpoints. 0 disables it.",
    "0s",
    { least: 100, zero: 0 },
  ),
  textFlag("listen-client-urls", `URLs to listen on for clients. Default: ${ADDRESS}`),
  textFlag("listen-addr", "The listen address as HOST:PORT, instead of --listen-client-urls."),
  textFlag("listen-metrics-urls", "Extra URLs that serve only metrics and health checks."),
  textFlag("select", "Comma-separated key prefixes to replicate. Default: all readable keys."),
  textFlag("data-dir", "Directory that caches the keys across restarts. Default: memory only."),
  textFlag("user", "User that reads from the cluster: NAME or NAME:PASSWORD."),
  textFlag("password", "Password of --user. Default: $KVORUM_PASSWORD."),
  textFlag("cacert", "CA certificate (PEM) that verifies the endpoints."),
  textFlag("cert", "Client certificate (PEM) to present to the endpoints."),
  textFlag("key", "Private key (PEM) of --cert."),
  booleanFlag(
    "insecure-skip-tls-verify",
    "Do not verify the endpoints' TLS certificates. For tests only.",
  ),
  ...LOG_FLAGS.filter(({ name }) => name !== "log-outputs"),
  ALLOW_UNAUTHENTICATED_FLAG,
  TRUSTED_PROXIES_FLAG,
  ...HTTP2_FLAGS,
  ...BROWSER_FLAGS.filter(({ name }) => name !== "dashboard"),
  ...AUDIT_FLAGS,
  ...TLS_FLAGS.filter(({ name }) => !name.startsWith("peer-")),
];

/** The parsed flags of `kvorum replica`. */
export interface ReadReplicaFlags {
  readonly endpoints: readonly string[];
  /** The interval between refreshes of the endpoints; 0 for none. */
  readonly syncIntervalMs: number;
  readonly listenUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  readonly allowsUnauthenticated: boolean;
  readonly select: readonly KeyRange[];
  /** Empty if the keys are kept only in memory. */
  readonly dataDir: string;
  /** The credentials and TLS settings for connecting to the cluster. */
  readonly connecting: Pick<ConnectOptions, "user" | "password" | "webSocket">;
  readonly tls: TlsSettings | null;
  readonly pages: PageSettings;
  readonly audit: AuditSettings | null;
  readonly http2: ReturnType<typeof parseHttp2>;
  readonly trustedProxies: ReturnType<typeof parseTrustedProxies>;
  readonly logLevel: LogLevel;
  /** Warnings about the flags. */
  readonly notes: readonly FlagNote[];
}

/**
 * Reads the flags.
 * @throws {CommandError}
 */
export async function parseReadReplicaFlags(
  args: readonly string[],
  environment: (name: string) => string | undefined,
): Promise<ReadReplicaFlags> {
  const specs = [...REPLICA_FLAGS, ...IGNORED_PROXY_FLAGS, ...REFUSED_PROXY_FLAGS];
  const flags = readFlags(specs, fromProxyArguments(args), environment);
  const notes = noteUnsupported(flags, [], IGNORED_PROXY_FLAGS, REFUSED_PROXY_FLAGS);
  // As in etcd, a certificate turns TLS on for an address without a scheme, the default included.
  const scheme = flags.get("cert-file") !== "" || flags.boolean("auto-tls") ? "https" : "http";
  const address = flags.get("listen-addr").replace(/^:/, "0.0.0.0:");
  const listenUrls = address === ""
    ? parseUrls("listen-client-urls", flags.get("listen-client-urls") || `${scheme}://${ADDRESS}`)
    : parseUrls("listen-addr", `${scheme}://${address}`);
  const upstream = flags.boolean("insecure-skip-tls-verify")
    ? { ...tlsOf(flags), verify: "nothing" as const }
    : tlsOf(flags);
  const endpoints = partsOf(flags.get("endpoints")).map((text) =>
    endpointOf(text, upstream !== null)
  );
  if (endpoints.length === 0) throw new CommandError("--endpoints requires at least one URL");
  const password = flags.get("password") || (environment("KVORUM_PASSWORD") ?? "");
  const user = flags.get("user") || (environment("KVORUM_USER") ?? "");
  // Safety: an empty --select would serve every key, and an empty --cacert show the password.
  refuseEmptyFlags(flags, user === "" ? ["select"] : ["select", "cacert"]);
  const dataDir = flags.get("data-dir");
  const metrics = flags.get("listen-metrics-urls");
  const listenMetricsUrls = metrics === "" ? [] : parseUrls("listen-metrics-urls", metrics);
  const isSecure = [...listenUrls, ...listenMetricsUrls].some((url) => url.startsWith("https:"));
  const tls = parseTls(flags, "", isSecure, `${dataDir || "default.kvorum"}/fixtures/client`);
  requireHttps(flags, "client-cert-auth", [...listenUrls, ...listenMetricsUrls]);
  return {
    endpoints,
    syncIntervalMs: flags.durationMs("endpoints-auto-sync-interval"),
    listenUrls,
    listenMetricsUrls,
    allowsUnauthenticated: flags.boolean(ALLOW_UNAUTHENTICATED_FLAG.name),
    select: partsOf(flags.get("select")).map((prefix) => ({ prefix })),
    dataDir,
    connecting: {
      ...webSocketsOf(upstream, endpoints),
      ...user !== "" && await parseUserPassword(user, () => Promise.resolve(password)),
    },
    tls,
    pages: parsePages(flags),
    audit: parseAudit(flags),
    http2: parseHttp2(flags),
    trustedProxies: parseTrustedProxies(flags),
    logLevel: parseLogLevel(flags),
    notes: [...notes, ...noteEmptyGuards(emptySettings(REPLICA_FLAGS, flags))],
  };
}

/**
 * Parses the flags. Without `--endpoints`, the variables of the other commands lead to the cluster.
 * @throws {CommandError}
 */
function readFlags(
  specs: readonly FlagSpec[],
  args: readonly string[],
  environment: (name: string) => string | undefined,
): FlagValues {
  const given = parseFlags(specs, args);
  const usesVariables = !given.isGiven("endpoints") &&
    environment("KVORUM_ENDPOINTS") !== undefined;
  const inherited = ["endpoints", "cacert", "cert", "key"].flatMap((name) => {
    const variable = `KVORUM_${name.toUpperCase()}`;
    const value = usesVariables && !given.isGiven(name) ? environment(variable) : undefined;
    if (value === "") throw new CommandError(`${variable} is empty: give it a value, or unset it`);
    return value === undefined ? [] : [`--${name}=${value}`];
  });
  // One variable opens members and replicas alike. The other `ETCD_*` variables describe a member.
  const opening = environmentName(ALLOW_UNAUTHENTICATED_FLAG.name);
  const flags = parseFlags(
    specs,
    [...inherited, ...args],
    (name) => name === opening ? environment(name) : undefined,
  );
  refuseIgnoredVariables(
    REPLICA_FLAGS,
    ({ name }) => flags.isGiven(name),
    (name) => isSet(name, environment(name)),
  );
  return flags;
}
