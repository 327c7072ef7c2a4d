import { CommandError, reasonOf } from "../../base/command_error.ts";
import { TrustedProxies } from "../../net/sockets/trusted_proxies.ts";
import type { FlagValues } from "./flags.ts";
import { OWN, type ServeFlag } from "./serve_flag.ts";

const NAME = "trusted-proxies";

/** The flag that makes a server look behind its reverse proxies. */
export const TRUSTED_PROXIES_FLAG: ServeFlag = OWN.text(
  NAME,
  "Comma-separated IP addresses or networks of reverse proxies. The login throttle and the logs " +
    "take the address of their clients from X-Forwarded-For. Default: none",
);

/**
 * Reads the flag. Returns null if no proxy is trusted.
 * @throws {CommandError}
 */
export function parseTrustedProxies(flags: FlagValues): TrustedProxies | null {
  if (flags.get(NAME) === "") return null;
  try {
    return new TrustedProxies(flags.get(NAME).split(",").map((network) => network.trim()));
  } catch (error) {
    throw new CommandError(`Invalid --${NAME}: ${reasonOf(error)}`);
  }
}
