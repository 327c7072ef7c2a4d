/** Verifies the other end of a `node:tls` socket, in place of the runtime. */
import { readFileSync } from "node:fs";
import process from "node:process";
// A namespace import: an older Deno would fail to link named ones before it reports the minimum
// version.
import * as tls from "node:tls";
import type { TLSSocket } from "node:tls";
import { HAS_DENO_LIMITS } from "./deno_limits.ts";
import { isValidFor, listHosts } from "./host_names.ts";
import { isPermitted } from "./name_constraints.ts";
import { CERTIFICATE_LABEL, readPem } from "./pem.ts";
import { CertificateError, CERTIFICATES_MAX, type Purpose, verifyChain } from "./verify_chain.ts";
import { NameTag, parseCertificate, type ParsedCertificate } from "./x509.ts";

/** The bundle that was parsed last for each purpose: a handshake should not parse it again. */
const parsedBundles = new Map<Purpose, { ca: string | undefined; anchors: ParsedCertificate[] }>();

/**
 * Verifies the chain of a finished handshake, which has proved that the peer holds the key of its
 * first certificate. Call it once for a socket: Node.js hands out the chain only once.
 *
 * @param ca The only CAs to trust, as PEM; undefined for the runtime's roots.
 * @returns the path from the leaf to its trust anchor, and all anchors
 * @throws {CertificateError}
 */
export function verifySocket(
  socket: TLSSocket,
  ca: string | undefined,
  purpose: Purpose,
): { path: ParsedCertificate[]; anchors: ParsedCertificate[] } {
  const anchors = anchorsOf(ca, purpose);
  const presented = HAS_DENO_LIMITS ? presentedInDeno(socket) : presentedInNode(socket);
  return { path: verifyChain(presented, anchors, purpose), anchors };
}

/**
 * @param allowsCommonName Whether a certificate without DNS names may match by its common name.
 * @throws {CertificateError} unless a verified path is valid for the host
 */
export function checkHost(
  [leaf, ...issuers]: readonly ParsedCertificate[],
  host: string,
  allowsCommonName: boolean,
): void {
  if (isValidFor(leaf, host)) return;
  const commonName = { tag: NameTag.Dns, content: new TextEncoder().encode(leaf.commonName) };
  const matchesCommonName = allowsCommonName && leaf.dnsNames.length === 0 &&
    /^[\x21-\x7e]+$/.test(leaf.commonName) &&
    isValidFor({ dnsNames: [leaf.commonName], addresses: [] }, host) &&
    issuers.every((issuer) => isPermitted(commonName, issuer));
  if (matchesCommonName) return;
  throw new CertificateError(`x509: certificate is valid for ${listHosts(leaf)}, not ${host}`);
}

/** Deno's handle below a TLS socket. */
interface WithHandle {
  readonly _handle?: {
    getPeerCertificateChain?(): { readonly certificates: readonly Uint8Array[] } | null;
  };
}

/**
 * The certificates exactly as the other end sent them.
 *
 * Safety: `getPeerCertificate()` parses them again and more leniently; see x509.ts.
 */
function presentedInDeno(socket: TLSSocket): readonly Uint8Array[] {
  const handle = (socket as WithHandle)._handle;
  if (handle?.getPeerCertificateChain === undefined) {
    throw new CertificateError("the connection has closed, or this runtime hides its chain");
  }
  return handle.getPeerCertificateChain()?.certificates ?? [];
}

/** The certificates that the other end sent. Bun may add those of its CA bundle. */
function presentedInNode(socket: TLSSocket): readonly Uint8Array[] {
  const chain: Uint8Array[] = [];
  for (let next = socket.getPeerX509Certificate(); next; next = next.issuerCertificate) {
    if (chain.push(new Uint8Array(next.raw)) > CERTIFICATES_MAX) break;
  }
  return chain;
}

function anchorsOf(ca: string | undefined, purpose: Purpose): ParsedCertificate[] {
  const last = parsedBundles.get(purpose);
  if (last !== undefined && last.ca === ca) return last.anchors;
  const anchors = readPem(ca ?? runtimeRoots(), CERTIFICATE_LABEL).flatMap(({ bytes }) => {
    try {
      return [parseCertificate(bytes)];
    } catch {
      // As in Go, a malformed entry is not trusted and the rest of the bundle is.
      return [];
    }
  });
  parsedBundles.set(purpose, { ca, anchors });
  return anchors;
}

/** The roots that `fetch` trusts. */
function runtimeRoots(): string {
  const extraFile = process.env[HAS_DENO_LIMITS ? "DENO_CERT" : "NODE_EXTRA_CA_CERTS"];
  // Deno 2.5 lacks this function.
  const roots = tls.getCACertificates?.("default") ?? tls.rootCertificates;
  return `${roots.join("\n")}\n${extraFile ? readFileSync(extraFile, "utf8") : ""}`;
}
