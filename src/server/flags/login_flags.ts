import { TOKEN_SECONDS } from "../../api/auth/signed_tokens.ts";
import { CommandError } from "../../base/command_error.ts";
import type { FlagValues } from "./flags.ts";
import { ETCD, OWN, type ServeFlag } from "./serve_flag.ts";
import { parseDurationMs } from "./values.ts";

const METHODS = /^([HRPE]S(256|384|512)|EdDSA)$/;
const OPTIONS = ["sign-method", "priv-key", "pub-key", "ttl"] as const;

/** The flags for tokens and passwords. */
export const LOGIN_FLAGS: readonly ServeFlag[] = [
  ETCD.with({ needs: (value) => ({ read: keyFiles(value) }) }).text(
    "auth-token",
    "Type of the tokens issued at login: simple, or JWT in the form " +
      "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m.",
    "simple",
  ),
  ETCD.number(
    "auth-token-ttl",
    "Idle time (seconds) after which a login token of type simple expires.",
    TOKEN_SECONDS,
    {
      least: 1,
      zero: TOKEN_SECONDS,
    },
  ),
  OWN.number("min-password-length", "Minimum length (characters) of a new password.", 0),
];

/** JSON Web Tokens, signed with the operator's key. */
export interface JwtSettings {
  /** The signing algorithm, by its name in RFC 7518 §3.1. */
  readonly method: string;
  /** Empty if this member only verifies tokens. */
  readonly privateKeyFile: string;
  readonly publicKeyFile: string;
  readonly seconds: number;
}

/** The parsed login flags. */
export interface LoginSettings {
  /** The lifetime of an unused simple token. */
  readonly tokenSeconds: number;
  readonly jwt: JwtSettings | null;
  /** The minimum length of a new password, in characters. */
  readonly passwordLengthMin: number;
}

/**
 * Reads the flags. Ref: etcd server/auth/store.go and options.go.
 * @throws {CommandError}
 */
export function parseLogins(flags: FlagValues): LoginSettings {
  const others = {
    tokenSeconds: flags.number("auth-token-ttl"),
    passwordLengthMin: flags.number("min-password-length"),
  };
  const [kind, ...parts] = flags.get("auth-token").split(",");
  if (kind === "simple" || kind === "") return { ...others, jwt: null };
  if (kind !== "jwt") throw new CommandError(`--auth-token must be simple or jwt,…, not ${kind}`);
  const given: Partial<Record<string, string>> = {};
  for (const part of parts) {
    const [, name = "", value = ""] = /^([^=]*)=([^=]*)$/.exec(part) ?? [];
    if (!OPTIONS.some((option) => option === name) || name in given) {
      throw new CommandError(
        `--auth-token jwt takes ${OPTIONS.join(", ")}, each once: not ${part}`,
      );
    }
    given[name] = value;
  }
  const {
    "sign-method": method = "",
    "priv-key": privateKeyFile = "",
    "pub-key": publicKeyFile = "",
  } = given;
  if (!METHODS.test(method)) {
    throw new CommandError("--auth-token jwt needs a sign-method, such as RS256, ES256 or HS256");
  }
  if (privateKeyFile === "" && (publicKeyFile === "" || method.startsWith("HS"))) {
    throw new CommandError("--auth-token jwt needs a priv-key, or a pub-key to verify tokens only");
  }
  const ttlMs = parseDurationMs(given["ttl"] || `${TOKEN_SECONDS}s`);
  if (ttlMs === null || ttlMs < 1_000) {
    throw new CommandError("The ttl in --auth-token must be a duration of at least 1s, such as 5m");
  }
  return { ...others, jwt: { method, privateKeyFile, publicKeyFile, seconds: ttlMs / 1_000 } };
}

function keyFiles(authToken: string): string[] {
  return [...authToken.matchAll(/,(?:pub|priv)-key=([^,]+)/g)].map(([, path]) => path);
}
