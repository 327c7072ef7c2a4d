/** Compares the names in certificates with hosts and source addresses. */
import { isIP } from "node:net";
import { messageOf } from "../../base/error_message.ts";
import type { Resolve } from "../sockets/name_lookups.ts";
import { LOOKUPS } from "../sockets/system_lookups.ts";
import { canonicalAddress } from "./ip_address.ts";
import type { ParsedCertificate } from "./x509.ts";

/** The subject alternative names that identify hosts. */
export type HostNames = Pick<ParsedCertificate, "dnsNames" | "addresses">;

/** Whether a certificate is valid for a host. A wildcard covers one label. Ref: RFC 6125 §6.4.3. */
export function isValidFor({ dnsNames, addresses }: HostNames, host: string): boolean {
  if (isIP(host) !== 0) return addresses.includes(canonicalAddress(host));
  const name = normalName(host);
  const wildcard = name.replace(/^[^.]+(?=\.)/, "*");
  return dnsNames.map(normalName).some((given) => given === name || given === wildcard);
}

/** The hosts of a certificate, for messages. */
export function listHosts({ dnsNames, addresses }: HostNames): string {
  return [...addresses, ...dnsNames].join(", ") || "no host (it has no subjectAltName)";
}

/**
 * Why a peer with this certificate may not connect from `address`, or null if it may. Names are
 * resolved, and wildcards are compared with the address's reverse lookup. The first match decides,
 * so a name that hangs does not delay the others.
 *
 * Safety: it uses only current results, never the last known address of a name.
 *
 * Ref: etcd client/pkg/transport/listener_tls.go, checkCertSAN.
 */
export async function sourceProblem(
  names: HostNames,
  address: string,
  resolve: Resolve = (name) => LOOKUPS.current(name),
): Promise<string | null> {
  const { dnsNames, addresses } = names;
  if (dnsNames.length + addresses.length === 0 || isValidFor(names, address)) return null;
  const source = canonicalAddress(address);
  const match = Promise.withResolvers<null>();
  const checks = dnsNames.map(normalName).map(async (name) => {
    try {
      if (await resolvesTo(name, source, resolve)) match.resolve(null);
      return "";
    } catch (error) {
      return `; cannot resolve ${name}: ${messageOf(error)}`;
    }
  });
  const failures = await Promise.race([match.promise, Promise.all(checks)]);
  if (failures === null) return null;
  return `x509: certificate is valid for ${listHosts(names)}, not ${source}${failures.join("")}`;
}

async function resolvesTo(name: string, address: string, resolve: Resolve): Promise<boolean> {
  if (name.startsWith("*.")) {
    return (await resolve(address)).some((host) => normalName(host).endsWith(name.slice(1)));
  }
  const found = isIP(name) === 0 ? await resolve(name) : [name];
  return found.some((each) => canonicalAddress(each) === address);
}

/**
 * A DNS name without its final dot, in lower case. Only ASCII folds: U+212A must not become "k".
 */
export function normalName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/\.$/, "");
}
