/**
 * Detects arguments that are not UTF-8. Every runtime decodes them before the program starts and
 * replaces invalid bytes with U+FFFD, so that different keys or paths would become one.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import process from "node:process";
import { isSandboxDenial, mayUseEnvironment } from "./sandbox.ts";

/**
 * `1` if the arguments were typed as they arrive, and `0` if not. Only the first process of a
 * command can find out, so it tells those that it spawns. The npm launcher does the same.
 */
export const UTF8_VARIABLE = "KVORUM_UTF8_ARGUMENTS";

/** Why the arguments of this process cannot be trusted, or null if they can. */
export function argumentProblem(): string | null {
  const index = process.argv.slice(2).findIndex((arg) => arg.includes("\uFFFD"));
  // Windows passes arguments as UTF-16.
  if (index < 0 || process.platform === "win32") return null;
  const mayTell = mayUseEnvironment(UTF8_VARIABLE);
  const told = mayTell ? process.env[UTF8_VARIABLE] : undefined;
  if (told ? told === "1" : wasTypedAsUtf8()) {
    if (mayTell) process.env[UTF8_VARIABLE] = "1";
    return null;
  }
  // The argument may be a password or a value, so only its position is named.
  return `Argument ${index + 1} is not valid UTF-8. Pass a binary value on standard input, and a ` +
    `binary key to "kvorum txn" as "\\xfc". If the argument is meant to contain U+FFFD, set ` +
    `${UTF8_VARIABLE}=1`;
}

/** False also if the original bytes are unknown: only Linux shows them. */
function wasTypedAsUtf8(): boolean {
  try {
    // `npx` and `npm run` have decoded the arguments already.
    return !process.env.npm_execpath && isUtf8(readFileSync("/proc/self/cmdline"));
  } catch (error) {
    if (isSandboxDenial(error) || ["ENOENT", "EACCES"].includes(Object(error).code)) return false;
    throw error;
  }
}
