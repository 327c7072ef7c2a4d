/**
 * Settings that guard access or locate the data, and are empty, as in a template with an unset
 * variable. Releases have ignored such a setting, so by default it gets only a warning.
 */
import { CommandError } from "../../base/command_error.ts";
import type { ConfigFile } from "./config_file.ts";
import type { Environment } from "./environment.ts";
import { booleanFlag, environmentName, type FlagSpec, type FlagValues } from "./flags.ts";
import type { FlagNote } from "../../net/tls/settings.ts";

const OPEN = "the server is open to every client, unless authentication was enabled in another way";
const NO_SECRET = "peers need no secret, unless another setting gives one";
const NO_CERTIFICATE = "this setting does not make the other side present a certificate";
const ANY_NAME = "this setting does not restrict the names in certificates";
const NO_REVOCATION = "revoked certificates are accepted";

/** What it means that each flag is empty. */
const EFFECTS: Readonly<Record<string, string>> = {
  "auth-root-password-file": OPEN,
  "secure": OPEN,
  "peer-secret": NO_SECRET,
  "peer-secret-file": NO_SECRET,
  "trusted-ca-file": NO_CERTIFICATE,
  "client-cert-auth": NO_CERTIFICATE,
  "peer-trusted-ca-file": NO_CERTIFICATE,
  "peer-client-cert-auth": NO_CERTIFICATE,
  "client-cert-allowed-cn": ANY_NAME,
  "client-cert-allowed-hostname": ANY_NAME,
  "peer-cert-allowed-cn": ANY_NAME,
  "peer-cert-allowed-hostname": ANY_NAME,
  "client-crl-file": NO_REVOCATION,
  "peer-crl-file": NO_REVOCATION,
  "host-whitelist": "this setting does not restrict the Host header",
  "config-file": "no file is read, so the server has none of its settings",
  "data-dir": "the data directory is NAME.kvorum in the working directory",
  "backend": "the server is a Raft member with a data directory of its own",
  "backend-schema": "the store is in the database's default schema",
  "join": "an empty member forms a cluster of its own",
  "initial-cluster":
    "an empty member forms a cluster of its own, unless another setting names peers",
  "discovery-token":
    "an empty member forms a cluster of its own, unless another setting names peers",
};

/** The flags that guard access or locate the data. */
export const GUARD_FLAGS: readonly string[] = Object.keys(EFFECTS);

/** The flag that turns two of the warnings into errors. */
export const REFUSE_EMPTY_FLAG: FlagSpec = booleanFlag(
  "refuse-empty-secrets",
  "Refuse to start if --auth-root-password-file, --peer-secret or --peer-secret-file is empty, " +
    "and no other setting supplies that secret. It also applies beside --config-file.",
);

/** A flag that is empty, and its name where it is set: in a flag, a variable or the file. */
export interface EmptySetting {
  readonly name: string;
  readonly setting: string;
}

/** The empty settings: in the file if there is one, or else in a flag or variable. */
export function emptySettings(
  flags: FlagValues,
  file: ConfigFile | null = null,
  environment: Environment = () => undefined,
): EmptySetting[] {
  const settingOf = (name: string): string | null => {
    if (flags.isGiven(name)) return flags.get(name) === "" ? `--${name}` : null;
    if (file !== null) return file.emptyFlags.includes(name) ? name : null;
    return environment(environmentName(name)) === "" ? environmentName(name) : null;
  };
  return GUARD_FLAGS.flatMap((name) => {
    const setting = settingOf(name);
    return setting === null ? [] : [{ name, setting }];
  });
}

/** One note for each setting. */
export function noteEmptyGuards(empty: readonly EmptySetting[]): FlagNote[] {
  return empty.map(({ name, setting }) => ({
    msg: `an empty setting is ignored: ${EFFECTS[name]}`,
    setting,
  }));
}

/**
 * Implements {@linkcode REFUSE_EMPTY_FLAG}.
 * @throws {CommandError} if a secret's setting is empty, and the server has no such secret
 */
export function refuseEmptySecrets(
  empty: readonly EmptySetting[],
  has: { readonly rootPassword: boolean; readonly peerSecret: boolean },
): void {
  const missing = empty.find(({ name }) =>
    name === "auth-root-password-file" && !has.rootPassword ||
    name.startsWith("peer-secret") && !has.peerSecret
  );
  if (missing === undefined) return;
  throw new CommandError(
    `${missing.setting} is empty, and --${REFUSE_EMPTY_FLAG.name} is set: give it a value, or ` +
      "remove it to run without that secret",
  );
}
