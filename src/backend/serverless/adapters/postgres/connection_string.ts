/**
 * Connection URLs with the meaning that they have for `psql`. A setting that is not supported is
 * ignored with a warning, or rejected if ignoring it would weaken security.
 * Ref: PostgreSQL manual, libpq, "Connection Strings" and "Environment Variables".
 *
 * Safety: no error repeats a value of the URL, since a misplaced password can end up in any part of
 * it.
 */
import process from "node:process";
import { parse } from "pg-connection-string";
import { applyRules, ENCODE_HINT, invalid } from "./url_parameters.ts";

/** A server: a host name, an IP address, or the directory of a Unix socket. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** The values of `sslmode`, weakest first. */
const SSL_MODES = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] as const;

/** Everything that a URL and the environment say about a connection. */
export interface ConnectionSettings {
  /** Tried in this order. */
  readonly addresses: readonly Address[];
  readonly sslMode: typeof SSL_MODES[number];
  readonly channelBinding: string;
  /** The limit for each address, if the URL sets one. */
  readonly connectTimeoutMs: number | undefined;
  /** All settings by their libpq names, without the empty ones. */
  readonly values: Readonly<Record<string, string | undefined>>;
  /** The directory of libpq's default certificate files. */
  readonly defaultsDirectory: string | undefined;
  /** One message for each setting that is ignored. */
  readonly warnings: readonly string[];
}

/**
 * As in libpq, the credentials end at an `@` before the first `/`, so they may hold `#` and `?`.
 */
const URL_PARTS = /^postgres(?:ql)?:\/\/(?:([^/?]*|[^/@]*)@)?([^/?]*)(\/[^?]*)?(?:\?(.*))?$/s;
const HOST_AND_PORT = /^(\[[^\]]+\]|[^:[\]]*)(?::(\d*))?$/;
/** Keeps the library from acting on a parameter: it would read files and reinterpret `sslmode`. */
const RAW = "raw_";

/**
 * Parses a URL, and takes what it leaves out from the environment.
 * @throws {TypeError}
 */
export function parseConnectionString(
  url: string,
  environment: Readonly<Record<string, string | undefined>>,
): ConnectionSettings {
  const { values, warnings } = applyRules(valuesIn(url), environment);
  const isWindows = process.platform === "win32";
  const home = environment[isWindows ? "APPDATA" : "HOME"];
  return {
    addresses: addressesOf(values),
    sslMode: sslModeOf(values),
    channelBinding: values.channel_binding ?? "prefer",
    connectTimeoutMs: connectTimeoutOf(values.connect_timeout),
    warnings,
    values,
    defaultsDirectory: home && `${home}/${isWindows ? "" : "."}postgresql`,
  };
}

/** Whether a host is the directory of a Unix socket. */
export function isSocketDirectory(host: string): boolean {
  return host.startsWith("/");
}

function valuesIn(url: string): Record<string, string | undefined> {
  const parts = typeof url === "string" ? URL_PARTS.exec(url.trim()) : null;
  if (parts === null) throw invalid("it must start with postgres:// or postgresql://");
  const [, credentials = "", authority, path = "", query = ""] = parts;
  const servers = authority.split(",").map((server) => HOST_AND_PORT.exec(server));
  // An unencoded / in the password turns the user into the host, and the rest into the database.
  const hasSplitPassword = !credentials && path.includes("@");
  if (servers.includes(null) || hasSplitPassword) {
    throw invalid(`its host or port is malformed; ${ENCODE_HINT}`);
  }
  const parameters = query.split("&").filter((pair) => pair !== "").map((pair) => {
    // An unencoded / and ? in the password turn its rest, and the host, into a parameter's name.
    if (!credentials && /^[^=]*@/.test(pair)) {
      throw invalid(`a parameter is malformed; ${ENCODE_HINT}`);
    }
    // libpq does not read + as a space, but URLSearchParams writes server options that way.
    return RAW + (pair.startsWith("options=-c+") ? pair : pair.replaceAll("+", "%2B"));
  });
  // The library knows one host only, and leaves reserved characters of a path encoded.
  const implicit = {
    host: servers.map((server) => server![1].replace(/^\[|\]$/g, "")).join(),
    port: servers.map((server) => server![2] ?? "").join(),
    dbname: path.slice(1),
  };
  const search = [
    ...Object.entries(implicit).map(([name, value]) => `${RAW}${name}=${escape(value, /[&+]/g)}`),
    ...parameters,
  ].join("&");
  const normalized = `postgres://${escape(credentials, /[?@]/g)}@host?${search}`;
  let parsed: Readonly<Record<string, unknown>>;
  try {
    parsed = parse(escape(normalized, /[#\s]|%(?![\da-f]{2})/gi));
  } catch {
    // The library's error may quote the URL.
    throw invalid("its percent-encoding is not valid UTF-8");
  }
  const named = Object.entries(parsed).filter(([name]) => name.startsWith(RAW))
    .map(([name, value]) => [name.slice(RAW.length), value]);
  const all = [["user", parsed.user], ["password", parsed.password], ...named];
  return Object.fromEntries(all.filter(([, value]) => value !== ""));
}

function escape(text: string, characters: RegExp): string {
  return text.replace(characters, encodeURIComponent);
}

function addressesOf({ host = "", port = "" }: ConnectionSettings["values"]): Address[] {
  const [hosts, ports] = [host.split(","), port.split(",")];
  if (ports.length > 1 && ports.length !== hosts.length) {
    throw invalid(`it has ${ports.length} ports for ${hosts.length} hosts`);
  }
  return hosts.map((name, at) => {
    const number = Number((ports[at] ?? ports[0]) || 5432);
    if (!Number.isInteger(number) || number < 1 || number > 65_535) {
      throw invalid("the port must be a number from 1 to 65535");
    }
    if (name.startsWith("@")) throw invalid("abstract Unix sockets are not supported");
    return { host: name || "localhost", port: number };
  });
}

function sslModeOf(values: ConnectionSettings["values"]): ConnectionSettings["sslMode"] {
  const { sslmode, requiressl, sslrootcert, sslnegotiation } = values;
  const isSystem = sslrootcert === "system";
  // The driver reads direct negotiation as a request for verified TLS.
  const implied = isSystem || sslnegotiation === "direct" ? "verify-full" : "prefer";
  const given = sslmode ?? (requiressl === "1" ? "require" : implied);
  const mode = SSL_MODES.find((mode) => mode === given) ?? "require";
  if (isSystem && mode !== "verify-full") {
    throw invalid("sslrootcert=system requires sslmode=verify-full");
  }
  if (sslnegotiation === "direct" && SSL_MODES.indexOf(mode) < SSL_MODES.indexOf("require")) {
    throw invalid("sslnegotiation=direct requires sslmode=require or stronger");
  }
  return mode;
}

function connectTimeoutOf(seconds: string | undefined): number | undefined {
  if (seconds === undefined) return undefined;
  // Zero means no limit to libpq. Here it selects the defaults, because every wait must end.
  return Number(seconds) > 0 ? Number(seconds) * 1_000 : undefined;
}
