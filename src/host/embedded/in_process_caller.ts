import type { Credentials } from "../../client/transport/login.ts";
import { warnOnce } from "../../platform/warnings.ts";
import { Login } from "../../proto/login.ts";

const NAMES = ["user", "password", "token"] as const;

/** The login that an in-process client with these options has, unless it logs in. */
export function inProcessCaller(options: Credentials): number {
  if (options.user || options.token) return Login.Internal;
  // Safety: an empty cookie or form field must not make its sender root.
  if (NAMES.some((name) => options[name] === "" || options[name] === null)) return Login.Anonymous;
  if (NAMES.some((name) => name in options)) {
    warnOnce(
      "user and token are undefined, so this in-process client has root rights: " +
        "pass one of them, or omit the credentials",
    );
  }
  return Login.Internal;
}
