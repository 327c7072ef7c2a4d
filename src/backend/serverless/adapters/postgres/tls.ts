/** The TLS settings of a connection, and the verification of its server. */
import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import process from "node:process";
import type { ConnectionOptions, SecureVersion, TLSSocket } from "node:tls";
import { CERTIFICATE_LABEL, readPem } from "../../../../net/x509/pem.ts";
import { CertificateError, verifyChain } from "../../../../net/x509/verify_chain.ts";
import { checkHost, verifySocket } from "../../../../net/x509/verify_socket.ts";
import { parseCertificate, type ParsedCertificate } from "../../../../net/x509/x509.ts";
import { isOnWorkers } from "../../../../platform/workers.ts";
import { DatabaseRejectedError } from "../../errors.ts";
import type { ConnectionSettings } from "./connection_string.ts";

/** Deno's API, on Deno. Elsewhere, a global of that name may be the one of `installDenoKv`. */
export const DENO: typeof Deno | null = process.versions.deno === undefined ? null : Deno;

/** A file that the URL names cannot be read. */
export class TlsFileError extends Error {
  override name = "TlsFileError";
}

/**
 * Reads the certificate files. Called for each connection, so that they can be rotated.
 *
 * @throws {TlsFileError}
 */
export function tlsOptionsOf(settings: ConnectionSettings): ConnectionOptions {
  const { sslMode, values } = settings;
  const read = (parameter: string, defaultName: string) => {
    const path = values[parameter];
    if (path === undefined) return readDefault(settings, defaultName);
    try {
      return readFileSync(path, "utf8");
    } catch (cause) {
      throw new TlsFileError(`the file of ${parameter} cannot be read`, { cause });
    }
  };
  const ca = values.sslrootcert === "system" ? undefined : read("sslrootcert", "root.crt");
  if (ca !== undefined && readDefault(settings, "root.crl") !== undefined) {
    throw new DatabaseRejectedError("the revocation list root.crl is not supported");
  }
  // An empty value would make Node trust its public roots instead.
  if (ca === "") throw new TlsFileError("the file of sslrootcert is empty");
  const cert = values.sslcertmode === "disable" ? undefined : read("sslcert", "postgresql.crt");
  // The sockets of Workers take no TLS settings and show no certificate.
  if (isOnWorkers() && (ca ?? cert) !== undefined) {
    throw new DatabaseRejectedError("Cloudflare Workers support no sslrootcert or sslcert");
  }
  const options: ConnectionOptions = {
    // As in libpq, a CA file is enforced in every mode.
    rejectUnauthorized: ca !== undefined || sslMode.startsWith("verify-"),
  };
  if (ca !== undefined) options.ca = ca;
  // Safety: a public CA vouches for anyone's server, so the host is checked unless the CA is
  // chosen.
  if (ca !== undefined && sslMode !== "verify-full") options.checkServerIdentity = () => undefined;
  if (cert !== undefined) {
    options.cert = cert;
    options.key = decryptKey(read("sslkey", "postgresql.key"), values.sslpassword);
  }
  const { ssl_min_protocol_version: min, ssl_max_protocol_version: max } = values;
  if (min === "TLSv1.3") options.minVersion = min;
  if (max !== undefined) options.maxVersion = max as SecureVersion;
  return options;
}

/** Decrypts the key here, so that a wrong password is named and no runtime ignores it. */
function decryptKey(key: string | undefined, passphrase: string | undefined): string {
  if (key === undefined) throw new TlsFileError("sslcert needs a key: set sslkey");
  if (!key.includes("ENCRYPTED")) return key;
  try {
    const decrypted = createPrivateKey({ key, passphrase: passphrase ?? "" });
    return decrypted.export({ type: "pkcs8", format: "pem" }).toString();
  } catch (cause) {
    throw new TlsFileError("sslpassword does not decrypt the file of sslkey", { cause });
  }
}

/** Reads one of libpq's default files, if it exists and the program may read it. */
function readDefault({ defaultsDirectory }: ConnectionSettings, name: string): string | undefined {
  if (!defaultsDirectory) return undefined;
  const path = `${defaultsDirectory}/${name}`;
  // Deno would prompt for a file that most programs do not have.
  if (DENO?.permissions.querySync({ name: "read", path }).state === "prompt") return;
  try {
    return readFileSync(path, "utf8");
  } catch (cause) {
    const { code, name: kind } = cause as { code?: string; name: string };
    if (/^(ENOENT|ENOTDIR|EACCES|EPERM)$/.test(code ?? "") || kind === "NotCapable") return;
    throw new TlsFileError(`the default file ${name} cannot be read`, { cause });
  }
}

/**
 * Holds back what the driver writes, which starts with the user name, until the server is verified.
 *
 * Safety: the driver relies on `node:tls`, which in Deno accepts some forged certificate chains.
 */
export function holdUntilVerified(
  socket: TLSSocket,
  host: string,
  options: ConnectionOptions,
): void {
  socket.cork();
  socket.once("secureConnect", () => {
    try {
      const ca = options.ca?.toString();
      const path = usesDenoTls(socket) ? verifyLeaf(socket, ca) : verifyFully(socket, ca);
      if (path !== null && options.checkServerIdentity === undefined) checkHost(path, host, true);
      socket.uncork();
    } catch (error) {
      socket.destroy(error as Error);
    }
  });
}

function verifyFully(socket: TLSSocket, ca: string | undefined): ParsedCertificate[] {
  const { path } = verifySocket(socket, ca, "serverAuth");
  if (!socket.authorized) throw new CertificateError(String(socket.authorizationError));
  return path;
}

/**
 * Whether `node:tls` is built on `Deno.startTls`, as in Deno 2.5, which verifies chains strictly.
 */
function usesDenoTls(socket: TLSSocket): boolean {
  const { _handle: handle = {} } = socket as { _handle?: object };
  return handle !== null && "afterConnectTls" in handle && !("getPeerCertificateChain" in handle);
}

/**
 * Safety: `Deno.startTls` trusts the public roots besides `ca`, and shows only the leaf. So the
 * leaf's issuer must itself be in `ca`.
 *
 * @returns null without `ca`, where the runtime's verdict on the chain and the host stands
 */
function verifyLeaf(socket: TLSSocket, ca: string | undefined): ParsedCertificate[] | null {
  const leaf = socket.getPeerCertificate()?.raw;
  // This is the only sign of a failed handshake.
  if (leaf === undefined) throw new CertificateError("the TLS handshake failed");
  if (ca === undefined) return null;
  try {
    const anchors = readPem(ca, CERTIFICATE_LABEL).map(({ bytes }) => parseCertificate(bytes));
    return verifyChain([new Uint8Array(leaf)], anchors, "serverAuth");
  } catch (cause) {
    const reason = "the server's issuer is not in sslrootcert; on this version of Deno that file " +
      "must hold the intermediate CA too";
    throw new CertificateError(reason, { cause });
  }
}
