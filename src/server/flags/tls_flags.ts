import type {
  CertificateRules,
  TlsFiles,
  TlsSettings,
  TlsVersions,
} from "../../net/tls/settings.ts";
import { CommandError } from "../../base/command_error.ts";
import { type FlagValues, type Guard, partsOf } from "./flags.ts";
import { ETCD, ETCD_FILE, type ServeFlag } from "./serve_flag.ts";
import { isHttps } from "./listen_url.ts";

const REQUIRES_CERTIFICATE: Guard = {
  ifEmpty: "warn",
  effect: "this setting does not make the other side present a certificate",
};
const ALLOWED_NAMES = ETCD.with({
  guard: { ifEmpty: "warn", effect: "this setting does not restrict the names in certificates" },
});
const REVOCATIONS = ETCD_FILE.with({
  guard: { ifEmpty: "warn", effect: "revoked certificates are accepted" },
});

/** The TLS flags, for clients and for peers. */
export const TLS_FLAGS: readonly ServeFlag[] = [
  ETCD_FILE.text(
    "cert-file",
    "Server certificate (PEM) for https client URLs. Reloaded when it changes.",
  ),
  ETCD_FILE.text("key-file", "Private key (PEM) of --cert-file."),
  ETCD_FILE.with({ guard: REQUIRES_CERTIFICATE }).text(
    "trusted-ca-file",
    "CA bundle that verifies client certificates. If set, every client must present one.",
  ),
  ETCD.with({ guard: REQUIRES_CERTIFICATE }).boolean(
    "client-cert-auth",
    "Require client certificates; the common name is the user name.",
  ),
  ALLOWED_NAMES.with({ origin: "kvorum" }).text(
    "client-cert-allowed-cn",
    "Accept only client certificates with one of these common names.",
  ),
  ALLOWED_NAMES.text(
    "client-cert-allowed-hostname",
    "Accept only client certificates that are valid for one of these hosts.",
  ),
  REVOCATIONS.text("client-crl-file", "Certificate revocation lists (PEM or DER) for clients."),
  ETCD.boolean("auto-tls", "Generate a self-signed server certificate if --cert-file is not set."),
  ETCD_FILE.text(
    "peer-cert-file",
    "Certificate (PEM) for https peer URLs. Reloaded when it changes.",
  ),
  ETCD_FILE.text("peer-key-file", "Private key (PEM) of --peer-cert-file."),
  ETCD_FILE.with({ guard: REQUIRES_CERTIFICATE }).text(
    "peer-trusted-ca-file",
    "CA bundle that verifies peer certificates. If set, every peer must present one.",
  ),
  ETCD.with({ guard: REQUIRES_CERTIFICATE }).boolean(
    "peer-client-cert-auth",
    "Require certificates from connecting peers.",
  ),
  ETCD_FILE.text(
    "peer-client-cert-file",
    "Certificate to present when connecting to peers. Default: --peer-cert-file",
  ),
  ETCD_FILE.text("peer-client-key-file", "Private key (PEM) of --peer-client-cert-file."),
  ALLOWED_NAMES.text(
    "peer-cert-allowed-cn",
    "Accept only peer certificates with one of these common names.",
  ),
  ALLOWED_NAMES.text(
    "peer-cert-allowed-hostname",
    "Accept only peer certificates that are valid for one of these hosts.",
  ),
  ETCD.boolean(
    "peer-skip-client-san-verification",
    "Do not compare a connecting peer's certificate with its source address.",
  ),
  REVOCATIONS.text("peer-crl-file", "Certificate revocation lists (PEM or DER) for peers."),
  ETCD.boolean(
    "peer-auto-tls",
    "Generate a self-signed peer certificate, which encrypts traffic but does not " +
      "authenticate peers.",
  ),
  ETCD.number("self-signed-cert-validity", "Validity (years) of generated certificates.", 1, {
    least: 1,
    zero: 1,
    // A certificate's expiry has a four-digit year.
    most: 1_000,
  }),
  ETCD.text("tls-min-version", "Minimum TLS version: TLS1.2 (default) or TLS1.3."),
  ETCD.text("tls-max-version", "Maximum TLS version: TLS1.2 or TLS1.3 (default)."),
  ETCD.text("cipher-suites", "Comma-separated TLS 1.2 cipher suites to allow. Default: all"),
];

/** The TLS 1.2 suites that the runtime offers. */
const CIPHER_SUITE =
  /^TLS_ECDHE_(RSA|ECDSA)_WITH_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256)$/;

/**
 * Reads the flags that start with `prefix`.
 *
 * @param generatedDir The directory for generated certificates.
 * @returns null without TLS
 * @throws {CommandError}
 */
export function parseTls(
  flags: FlagValues,
  prefix: "" | "peer-",
  isSecure: boolean,
  generatedDir: string,
): TlsSettings | null {
  const versions = parseVersions(flags);
  const given = (name: string) => flags.get(`${prefix}${name}`);
  const [certFile, keyFile] = [given("cert-file"), given("key-file")];
  const isGenerated = certFile === "" && keyFile === "" && flags.boolean(`${prefix}auto-tls`);
  const rules = parseRules(flags, prefix);
  const requiringFlag = flagRequiringCerts(flags, prefix, rules);
  if (certFile === "" && keyFile === "" && !isGenerated && !isSecure) {
    if (requiringFlag === null) return null;
    throw new CommandError(
      `--${requiringFlag} requires TLS: set ` +
        `--${prefix}cert-file, --${prefix}key-file and https:// URLs`,
    );
  }
  if (!isGenerated && (certFile === "" || keyFile === "")) {
    const side = prefix === "" ? "clients" : "peers";
    throw new CommandError(
      `https for ${side} requires both --${prefix}cert-file and --${prefix}key-file`,
    );
  }
  if (isGenerated && prefix === "peer-" && requiringFlag !== null) {
    throw new CommandError(
      `--${requiringFlag} cannot be enforced with the self-signed certificates of --peer-auto-tls: set ` +
        "--peer-cert-file and --peer-key-file",
    );
  }
  const files: TlsFiles = {
    prefix,
    certFile: isGenerated ? `${generatedDir}/cert.pem` : certFile,
    keyFile: isGenerated ? `${generatedDir}/key.pem` : keyFile,
    trustedCaFile: given("trusted-ca-file"),
    requiresClientCert: requiringFlag !== null,
    namesUsers: flags.boolean(`${prefix}client-cert-auth`),
    rules,
    ...parseDiallerFiles(flags, prefix),
    isSelfSigned: isGenerated,
    versions,
    cipherSuites: parseCipherSuites(flags, versions),
  };
  return {
    files,
    generatedValidityDays: isGenerated ? 365 * flags.number("self-signed-cert-validity") : null,
  };
}

/** @throws {CommandError} if the flag demands certificates, and none of the URLs can ask for one */
export function requireHttps(flags: FlagValues, flag: string, urls: readonly string[]): void {
  if (!flags.boolean(flag) || urls.some(isHttps)) return;
  throw new CommandError(`--${flag} requires an https:// URL to listen on: it has ${urls.join()}`);
}

/**
 * The flag that makes certificates mandatory for connections, or null.
 *
 * Ref: etcd client/pkg/transport/listener.go, where either of the two does.
 *
 * @throws {CommandError} for certificate rules without such a flag
 */
function flagRequiringCerts(
  flags: FlagValues,
  prefix: string,
  rules: CertificateRules,
): string | null {
  if (flags.boolean(`${prefix}client-cert-auth`)) return `${prefix}client-cert-auth`;
  if (flags.get(`${prefix}trusted-ca-file`) !== "") return `${prefix}trusted-ca-file`;
  const { commonNames, hostnames, crlFile } = rules;
  if (commonNames.length + hostnames.length + crlFile.length === 0) return null;
  throw new CommandError(
    `Allow lists and CRLs require client certificates: add --${prefix}client-cert-auth and ` +
      `--${prefix}trusted-ca-file`,
  );
}

function parseRules(flags: FlagValues, prefix: "" | "peer-"): CertificateRules {
  const list = (name: string) => partsOf(flags.get(name));
  const isPeer = prefix === "peer-";
  const side = isPeer ? "peer" : "client";
  const commonNames = list(`${side}-cert-allowed-cn`);
  const hostnames = list(`${side}-cert-allowed-hostname`);
  if (commonNames.length > 0 && hostnames.length > 0) {
    throw new CommandError(
      `--${side}-cert-allowed-cn and --${side}-cert-allowed-hostname are mutually exclusive`,
    );
  }
  return {
    commonNames,
    hostnames,
    crlFile: flags.get(`${side}-crl-file`),
    checksAddress: isPeer && !flags.boolean("peer-skip-client-san-verification"),
  };
}

function parseDiallerFiles(flags: FlagValues, prefix: "" | "peer-") {
  if (prefix === "") return { clientCertFile: "", clientKeyFile: "" };
  const clientCertFile = flags.get("peer-client-cert-file");
  const clientKeyFile = flags.get("peer-client-key-file");
  if ((clientCertFile === "") !== (clientKeyFile === "")) {
    throw new CommandError(
      "--peer-client-cert-file and --peer-client-key-file must be given together",
    );
  }
  return { clientCertFile, clientKeyFile };
}

/** As in Go, the list does not apply to TLS 1.3. */
function parseCipherSuites(flags: FlagValues, versions: TlsVersions): string[] | undefined {
  // Go has two names for the ChaCha20 suites.
  const suites = partsOf(flags.get("cipher-suites")).map((name) =>
    name.replace(/1305$/, "$&_SHA256")
  );
  if (suites.length === 0) return undefined;
  if (versions.maxVersion === "TLSv1.3" || suites.some((name) => CIPHER_SUITE.test(name))) {
    return suites;
  }
  throw new CommandError(
    "--cipher-suites has no supported suite: add an ECDHE suite with AES-GCM or ChaCha20-Poly1305",
  );
}

function parseVersions(flags: FlagValues): TlsVersions {
  const version = (name: string, value: TlsVersions["minVersion"]) => {
    const text = flags.get(name).trim();
    if (text === "") return value;
    if (text === "TLS1.2") return "TLSv1.2";
    if (text === "TLS1.3") return "TLSv1.3";
    throw new CommandError(`--${name} must be TLS1.2 or TLS1.3: it is "${flags.get(name)}"`);
  };
  const minVersion = version("tls-min-version", "TLSv1.2");
  const maxVersion = version("tls-max-version", "TLSv1.3");
  if (minVersion > maxVersion) {
    throw new CommandError("--tls-min-version must not exceed --tls-max-version");
  }
  return { minVersion, maxVersion };
}
