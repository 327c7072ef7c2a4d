/** Reads and checks the certificate and key files that the flags name. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import process from "node:process";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import type { FlagNote, TlsFiles, TlsSettings } from "./settings.ts";
import { validityProblem } from "./certificate_rules.ts";
import { CERTIFICATE_LABEL, readPem, writePem } from "../x509/pem.ts";
import { HAS_DENO_LIMITS, VERSION_1 } from "../x509/deno_limits.ts";
import { parseCertificate } from "../x509/x509.ts";

/**
 * A warning is logged once less than this share of a certificate's lifetime is left. Automatic
 * renewal happens earlier.
 */
const LAST_SHARE = 0.1;
const KEY_LABEL = /^(RSA |EC )?PRIVATE KEY$/;

/** A certificate chain, its private key and a CA bundle, as PEM. */
export interface TlsSecrets {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
}

/** A file, and the flag that names it. */
export type FlagFile = readonly [flag: string, path: string];

/**
 * Reads a server's certificate, key and CA bundle.
 * @throws {CommandError} if one is unusable
 */
export function readServerSecrets(files: TlsFiles): TlsSecrets {
  return readSecrets(files, files.certFile, files.keyFile, "");
}

/**
 * The same for outbound connections.
 * @throws {CommandError} if one is unusable
 */
export function readClientSecrets(files: TlsFiles): TlsSecrets {
  const [certFile, keyFile, infix] = files.clientCertFile === ""
    ? [files.certFile, files.keyFile, ""]
    : [files.clientCertFile, files.clientKeyFile, "client-"];
  const secrets = readSecrets(files, certFile, keyFile, infix);
  rejectVersion1(secrets.cert, [`${files.prefix}${infix}cert-file`, certFile]);
  return secrets;
}

function readSecrets(
  { prefix, trustedCaFile }: TlsFiles,
  certFile: string,
  keyFile: string,
  infix: string,
): TlsSecrets {
  const pair = readKeyPair(
    [`${prefix}${infix}cert-file`, certFile],
    [`${prefix}${infix}key-file`, keyFile],
  );
  if (trustedCaFile === "") return pair;
  return { ...pair, ca: readCertificates([`${prefix}trusted-ca-file`, trustedCaFile]) };
}

/**
 * Reads a certificate chain and its key, which may share a file.
 * @throws {CommandError}
 */
export function readKeyPair(certFile: FlagFile, keyFile: FlagFile): TlsSecrets {
  const cert = readCertificates(certFile);
  const key = readBlocks(keyFile, KEY_LABEL, "unencrypted private key", createPrivateKey);
  // Why: the server would start with a mismatched pair and then fail every handshake.
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
    throw new CommandError(`--${keyFile.join(" ")} does not match --${certFile.join(" ")}`);
  }
  return { cert, key };
}

/**
 * The certificates in a file, as canonical PEM.
 * @throws {CommandError} if there are none
 */
export function readCertificates(file: FlagFile): string {
  return readBlocks(file, CERTIFICATE_LABEL, "certificate", (pem) => new X509Certificate(pem));
}

/**
 * Deno cannot present a v1 certificate as a client.
 * @throws {CommandError} for one, on Deno
 */
export function rejectVersion1(cert: string, file: FlagFile): void {
  if (isUnusableVersion1(cert)) {
    throw new CommandError(`Cannot use --${file.join(" ")}: ${VERSION_1}`);
  }
}

function isUnusableVersion1(cert: string): boolean {
  return HAS_DENO_LIMITS && parseCertificate(new X509Certificate(cert).raw).version !== 3;
}

/** @param check Throws if the runtime cannot use the blocks. */
function readBlocks(
  [flag, path]: FlagFile,
  label: RegExp,
  kind: string,
  check: (pem: string) => unknown,
): string {
  let pem: string;
  try {
    pem = readPem(readFileSync(path, "utf8"), label).map(writePem).join("");
    if (pem !== "") check(pem);
  } catch (cause) {
    throw new CommandError(`Cannot read --${flag} ${path}: ${reasonOf(cause)}`, { cause });
  }
  if (pem === "") throw new CommandError(`--${flag} ${path} contains no ${kind} in PEM format`);
  return pem;
}

/**
 * Warnings about the operator's files: keys that other users can read, and certificates that are
 * expired, close to expiry or not yet valid. Generated certificates are skipped.
 */
export function noteTlsFiles(settings: readonly (TlsSettings | null)[]): FlagNote[] {
  const given = settings.flatMap((tls) => tls?.generatedValidityDays === null ? [tls.files] : []);
  const keys = new Set(given.flatMap((files) => [files.keyFile, files.clientKeyFile]));
  const certs = new Set(given.flatMap((files) => [files.certFile, files.clientCertFile]));
  const authorities = new Set(given.map((files) => files.trustedCaFile));
  return [
    ...[...keys].filter((path) => path !== "" && isOpenToOthers(path))
      .map((path) => ({ msg: "private key is readable by other users; run chmod 600", path })),
    ...[...certs, ...authorities].flatMap((path) => {
      const problem = path === "" ? null : problemWith(path, authorities.has(path));
      return problem === null ? [] : [{ msg: problem, path }];
    }),
  ];
}

/**
 * Every certificate of a chain must be valid, but only one of a CA bundle, which holds both CAs
 * during a rotation.
 */
function problemWith(path: string, isAuthority: boolean): string | null {
  try {
    const all = readPem(readFileSync(path, "utf8"), CERTIFICATE_LABEL).map(writePem);
    if (!isAuthority && isUnusableVersion1(all[0])) return VERSION_1;
    const problems = all.map((pem) => validityProblem(new X509Certificate(pem), LAST_SHARE));
    const problem = isAuthority && problems.includes(null) ? null : problems.find(Boolean);
    return problem ? `${problem}; replace it` : null;
  } catch {
    // The listener reports an unreadable file.
    return null;
  }
}

/**
 * A key owned by root may be readable by its group, which is how services that are not root get
 * access.
 */
function isOpenToOthers(path: string): boolean {
  try {
    const { mode, uid } = statSync(path);
    return process.platform !== "win32" && (mode & (uid === 0 ? 0o007 : 0o077)) !== 0;
  } catch {
    // The listener reports an unreadable file.
    return false;
  }
}
