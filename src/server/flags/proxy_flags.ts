/** The flags of `etcd grpc-proxy start` that `kvorum replica` has under another name, or lacks. */
import type { FlagSpec } from "./flags.ts";
import { group } from "./unsupported_flags.ts";

const RENAMED = new Map([
  ["metrics-addr", "listen-metrics-urls"],
  ["listen-cipher-suites", "cipher-suites"],
]);

/** Accepted with a warning. */
export const IGNORED_PROXY_FLAGS: readonly FlagSpec[] = [
  ...group("The connection to the cluster has its own keepalive.", {
    "dial-keepalive-time": "duration",
    "dial-keepalive-timeout": "duration",
    "permit-without-stream": "boolean",
  }),
  ...group("It applies to SRV discovery only.", {
    "discovery-srv-name": "string",
    "insecure-discovery": "boolean",
  }),
  ...group("A read replica does not register itself.", {
    "advertise-client-url": "string",
    "resolver-ttl": "number",
  }),
  ...group("The cluster's own limits apply.", {
    "max-send-bytes": "number",
    "max-recv-bytes": "number",
  }),
  ...group("A read replica's revision never decreases.", {
    "experimental-serializable-ordering": "boolean",
  }),
  ...group("Each linearizable read is confirmed by the cluster.", {
    "experimental-leasing-prefix": "string",
  }),
  ...group("Use --audit-log-path to log requests.", {
    "experimental-enable-grpc-logging": "boolean",
  }),
  ...group("Use the runtime's inspector for profiling.", { "enable-pprof": "boolean" }),
];

/** Rejected unless empty: clients would see other keys, or would not find the proxy. */
export const REFUSED_PROXY_FLAGS: readonly FlagSpec[] = [
  ...group("keys are not rewritten; use the client's namespace, or --select to limit them", {
    "namespace": "string",
  }),
  ...group("a read replica does not register itself", { "resolver-prefix": "string" }),
  ...group("SRV discovery is not supported; list the members in --endpoints", {
    "discovery-srv": "string",
  }),
];

/** The arguments under the names of `kvorum replica`, with every `--endpoints` joined into one. */
export function fromProxyArguments(args: readonly string[]): string[] {
  const endpoints: string[] = [];
  const rest: string[] = [];
  for (let i = 0; i < args.length; i++) {
    const [, name = "", value] = /^--([a-z-]+)(?:=(.*))?$/s.exec(args[i]) ?? [];
    if (name === "endpoints") endpoints.push(value ?? args[++i] ?? "");
    else rest.push(RENAMED.has(name) ? args[i].replace(name, RENAMED.get(name)!) : args[i]);
  }
  return endpoints.length === 0 ? rest : [`--endpoints=${endpoints.join()}`, ...rest];
}
