import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { CommandError } from "../../base/command_error.ts";
import { partsOf } from "./flags.ts";

/** An address to listen on, as a flag gives it. */
export interface ListenUrl {
  readonly url: string;
  readonly hostname: string;
  readonly port: number;
  /** Whether it uses TLS. */
  readonly isSecure: boolean;
  /** The file of a Unix socket, which has neither host nor port; null for a port. */
  readonly path: string | null;
}

const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };
/** The loopback names of every machine. */
export const LOOPBACK_HOSTS: readonly string[] = ["localhost", "127.0.0.1", "::1"];
/** Wildcard addresses: valid for listening, but not routable. */
const WILDCARD_HOSTS: readonly string[] = ["0.0.0.0", "::", "::ffff:0:0"];

/**
 * Splits a comma-separated list of URLs, each `http://host:port`, `https://host:port` or
 * `unix://file`.
 */
export function parseUrls(flag: string, text: string): string[] {
  const urls = partsOf(text);
  if (urls.length === 0) throw new CommandError(`--${flag} needs at least one URL`);
  for (const url of urls) parseListenUrl(flag, url);
  return urls;
}

/** The file that a URL such as `unix://dir/file` or `unix:///dir/file` means; null for others. */
export function unixPath(url: string): string | null {
  return url.startsWith("unix://") ? url.slice("unix://".length) : null;
}

/**
 * Parses a listen or advertise URL.
 * @throws {CommandError} if it is malformed
 */
export function parseListenUrl(flag: string, text: string): ListenUrl {
  const path = unixPath(text);
  if (path !== null && path !== "") {
    return { url: text, hostname: "", port: 0, isSecure: false, path };
  }
  const url = URL.parse(text);
  const isSecure = url?.protocol === "https:";
  const isBare = url !== null && (url.protocol === "http:" || isSecure) &&
    (url.pathname === "/" || url.pathname === "") && url.search === "" && url.username === "";
  if (url === null || !isBare) {
    throw new CommandError(
      `Invalid URL "${text}" in --${flag}: expected http://host:port or ` +
        `https://host:port`,
    );
  }
  return {
    url: text,
    hostname: url.hostname.replace(/^\[|\]$/g, ""),
    isSecure,
    path: null,
    port: url.port === "" ? DEFAULT_PORTS[url.protocol] : Number(url.port),
  };
}

/** Whether a URL uses TLS. */
export function isHttps(url: string): boolean {
  return url.startsWith("https:");
}

/** Whether a URL has a wildcard address. */
export function isWildcard(url: string): boolean {
  return hostsOf([url]).some((host) => WILDCARD_HOSTS.includes(host));
}

/**
 * The machine's IPv4 address on its default route's interface, or on any interface if the routes
 * are unreadable; null if it has none.
 */
export function defaultHost(): string | null {
  try {
    const networks = Object.entries(networkInterfaces())
      .flatMap(([name, addresses = []]) => addresses.map((entry) => ({ ...entry, name })))
      .filter(({ family, address }) => family === "IPv4" && !address.startsWith("127."));
    const name = defaultNetwork();
    return (networks.find((network) => network.name === name) ?? networks[0])?.address ?? null;
  } catch {
    // The sandbox may deny access to the interfaces.
    return null;
  }
}

/** The interface of the default route, on Linux. */
function defaultNetwork(): string | null {
  try {
    const [, ...routes] = readFileSync("/proc/net/route", "utf8").trim().split("\n")
      .map((line) => line.split(/\s+/));
    const route = routes.find(([, destination, , , , , , mask]) =>
      destination === "00000000" && mask === "00000000"
    );
    return route?.[0] ?? null;
  } catch {
    return null;
  }
}

/** The hosts of those URLs that have one, as certificates name them. */
export function hostsOf(urls: readonly string[]): string[] {
  return urls.filter((url) => unixPath(url) === null).map((url) =>
    new URL(url).hostname.replace(/^\[|\]$/g, "")
  );
}
