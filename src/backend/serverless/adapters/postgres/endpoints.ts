/** The servers behind the hosts of a URL. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { type Address, isSocketDirectory } from "./connection_string.ts";
import { isOnWorkers } from "../../../../platform/workers.ts";
import { DENO } from "./tls.ts";

/** A host, narrowed to one of its IP addresses if it may stand for several servers. */
export interface Endpoint extends Address {
  readonly ip?: string;
}

/** Returns the IP addresses of a host name, or none if the runtime must resolve it. */
export type Resolve = (host: string) => Promise<readonly string[]>;

/** Resolves with the system's resolver, as the driver does. */
export async function resolveHost(host: string): Promise<readonly string[]> {
  // A Deno permission for a host name does not cover its addresses.
  const permission = DENO?.permissions.querySync({ name: "net" }).state ?? "granted";
  if (isOnWorkers() || permission !== "granted") return [];
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

/** The endpoints to try for a host. One address of each IP family counts as one server. */
export async function endpointsOf(address: Address, resolve: Resolve): Promise<Endpoint[]> {
  if (isSocketDirectory(address.host) || isIP(address.host) !== 0) return [address];
  const ips = [...new Set(await resolve(address.host))];
  const isDualStack = ips.length === 2 && isIP(ips[0]) !== isIP(ips[1]);
  if (ips.length === 0 || isDualStack) return [address];
  return ips.map((ip) => ({ ...address, ip }));
}

/**
 * Whether two endpoints are one host over IPv4 and IPv6. Many networks carry only one of the two.
 */
export function differInFamilyOnly(a: Endpoint, b: Endpoint): boolean {
  return isSameHost(a, b) && isIP(a.ip ?? "") !== isIP(b.ip ?? "");
}

/** Whether two addresses name the same host and port. */
export function isSameHost(a: Address, b: Address | null): boolean {
  return a.host === b?.host && a.port === b.port;
}

/** Whether connections to a host stay on this machine. */
export function isLocalHost(host: string): boolean {
  const isLoopback = isIP(host) === 4 ? host.startsWith("127.") : host === "::1";
  return isLoopback || isSocketDirectory(host) || /(^|\.)localhost$/i.test(host);
}
