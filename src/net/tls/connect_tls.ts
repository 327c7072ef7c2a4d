/** Outbound TLS connections to members. */
import { isIP, type Socket as NetSocket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { abortable } from "../../platform/abortable.ts";
import type { TlsVersions } from "./settings.ts";
import { dialError } from "../sockets/dial_addresses.ts";
import { lookupOption } from "../sockets/system_lookups.ts";
import { checkHost } from "../x509/verify_socket.ts";
import { checkCipherSuite, cipherOptions } from "./cipher_suites.ts";
import { explainHandshakeFailure, type Trust, verifyPeer } from "./trust.ts";

/** How a client identifies itself, and which servers it accepts. */
export interface TlsClientOptions extends Trust, Partial<TlsVersions> {
  /** The client's certificate chain and private key, as PEM. */
  readonly cert?: string;
  readonly key?: string;
  readonly cipherSuites?: readonly string[] | undefined;
  /**
   * - `host`: the chain, and that a subject alternative name matches the host.
   * - `host-or-common-name`: the same, but a certificate without DNS names may match by its common
   *   name.
   * - `chain`: the chain alone, for a CA that signs only for servers that are all equally trusted.
   * - `nothing`: encrypt without authenticating the server.
   */
  readonly verify: "host" | "host-or-common-name" | "chain" | "nothing";
}

/** The host and port that a URL with TLS names. */
export function tlsTarget({ hostname, port }: URL): { host: string; port: number } {
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) || 443 };
}

/**
 * Opens a connection for HTTP/1.1 and verifies the server. The caller gets the socket only
 * afterwards, so an unverified server receives no application data.
 *
 * @param tunnel An open connection to use instead of dialling.
 * @throws {CertificateError} if the server's certificate is rejected
 */
export async function connectTls(
  url: URL,
  { verify, rules, cipherSuites, ...settings }: TlsClientOptions,
  signal: AbortSignal,
  tunnel?: NetSocket,
): Promise<TLSSocket> {
  const target = tlsTarget(url);
  const socket = connect({
    ...settings,
    // Without any `ca` the runtime loads the system's roots, which a confined server may not read.
    ca: verify === "nothing" ? [] : settings.ca,
    ...target,
    ...lookupOption(target.host, signal),
    ...cipherOptions(cipherSuites),
    // Node.js sends no server name unless it is given one. An address is not allowed as one.
    ...isIP(target.host) === 0 && { servername: target.host },
    socket: tunnel,
    ALPNProtocols: ["http/1.1"],
    // Both are checked below.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  try {
    await untilEvent(socket, "secureConnect", signal);
    checkCipherSuite(socket, cipherSuites);
    if (verify === "nothing") return socket;
    const path = verifyPeer(socket, { ca: settings.ca, rules }, "serverAuth");
    if (verify !== "chain") checkHost(path, target.host, verify === "host-or-common-name");
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Waits for an event of a connecting socket. Rejects if it fails or closes first. */
export async function untilEvent(
  socket: NetSocket,
  event: string,
  signal: AbortSignal,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (error: Error) => {
    const failure = dialError(error);
    failure.message = explainHandshakeFailure(failure);
    reject(failure);
  };
  const close = () => reject(new Error("connection closed during the handshake"));
  socket.once(event, resolve);
  socket.once("error", fail);
  socket.once("close", close);
  try {
    await abortable(promise, signal);
  } finally {
    // The error listener stays until the caller has attached its own.
    socket.off("close", close);
  }
}
