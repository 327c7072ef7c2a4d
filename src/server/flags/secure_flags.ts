import { CommandError } from "../../base/command_error.ts";
import { type FlagValues, type Guard, partsOf } from "./flags.ts";
import { OWN, OWN_GUARD, readWrite, type ServeFlag } from "./serve_flag.ts";
import { defaultHost, unixPath } from "./listen_url.ts";
import { dataDirectory } from "./storage_flags.ts";

/** The guard of `--secure`, which `kvorum start` has too. */
export const SECURE_GUARD: Guard = {
  ifEmpty: "refuse",
  unless: ["auth-root-password-file", "join"],
  aliases: ["root-password", "root-password-file"],
};

/** The flags that set up TLS and authentication automatically. */
export const SECURE_FLAGS: readonly ServeFlag[] = [
  OWN.with({ guard: SECURE_GUARD }).boolean(
    "secure",
    "Generate a CA, certificates and a root password; enable TLS and authentication.",
  ),
  OWN_GUARD.with({ needs: (_, flags) => ({ reachesAnyHost: flags.isGiven("join") }) }).text(
    "join",
    "Join a --secure cluster with the invitation that `kvorum invite` prints.",
  ),
  OWN.with({ needs: (path) => path === "" ? {} : readWrite(path, draftsOf(path)) }).text(
    "secure-dir",
    "Directory of the generated certificates and keys. Default: DATA-DIR/secure",
  ),
];

/** Where a secure folder is prepared. The name is fixed, so that the sandbox can grant it. */
export function draftsOf(secureDir: string): string {
  return `${secureDir.replace(/[/\\]+$/, "")}.drafts`;
}

/** The parsed flags of automatic security. */
export interface SecureSettings {
  readonly dir: string;
  /** The invitation to join with; empty for the member that bootstraps the cluster. */
  readonly invitation: string;
  /**
   * Whether `--initial-cluster` lists other members, which would need the same CA from the start.
   */
  readonly namesOthers: boolean;
}

/** Reads the flags. Returns null without `--secure` or `--join`. */
export function parseSecure(flags: FlagValues): SecureSettings | null {
  const invitation = flags.get("join");
  if (!flags.boolean("secure") && invitation === "") return null;
  return {
    dir: flags.get("secure-dir") || `${dataDirectory(flags, flags.get("name"))}/secure`,
    invitation,
    namesOthers: partsOf(flags.get("initial-cluster")).length > 1,
  };
}

/**
 * The defaults of other flags under `--secure`. It listens on all addresses, because every client
 * needs a password or a certificate.
 *
 * @throws {CommandError} for a URL without TLS
 */
export function secureDefaults(
  flags: FlagValues,
  { dir }: SecureSettings,
): Readonly<Record<string, string>> {
  const host = defaultHost() ?? "localhost";
  const listen = (name: string, port: number) =>
    flags.isGiven(name) ? flags.get(name) : `https://0.0.0.0:${port}`;
  const clients = listen("listen-client-urls", 2_379);
  const peers = listen("listen-peer-urls", 2_380);
  const plain = partsOf(`${clients},${peers}`).find((url) =>
    !url.startsWith("https:") && unixPath(url) === null
  );
  if (plain !== undefined) {
    throw new CommandError(`--secure requires https:// URLs: it has ${plain}`);
  }
  const reachable = (urls: string) => urls.replaceAll(/\/\/(0\.0\.0\.0|\[::\])/g, `//${host}`);
  return {
    "listen-client-urls": clients,
    "advertise-client-urls": reachable(clients),
    "listen-peer-urls": peers,
    "initial-advertise-peer-urls": reachable(peers),
    "min-password-length": "8",
    "cert-file": `${dir}/cert.pem`,
    "key-file": `${dir}/key.pem`,
    "peer-cert-file": `${dir}/cert.pem`,
    "peer-key-file": `${dir}/key.pem`,
    "peer-trusted-ca-file": `${dir}/ca.pem`,
    "peer-client-cert-auth": "true",
    // Only members have a certificate from this CA, and they may have several addresses.
    "peer-skip-client-san-verification": "true",
  };
}
