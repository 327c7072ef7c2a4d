/** Finds and reads the file of `--config-file`, without parsing it. */
import { CommandError, reasonOf } from "../../base/command_error.ts";
import { readBounded, readStart } from "./bounded_file.ts";
import type { Environment } from "./environment.ts";

/**
 * Variables with this prefix and a number hold, as base64, a configuration file that was given as a
 * descriptor. A pipe can be read only once, and Deno's sandbox cannot open a descriptor.
 */
const CONTENT_VARIABLE = "ETCD__CONFIG_CONTENT_";
/** Linux limits one variable to 128 KiB. */
const CONTENT_PARTS = /.{1,100000}/g;
/** macOS limits the whole environment to 1 MiB. */
export const CONTENT_BYTES_MAX = 524_288;
const DESCRIPTOR_PATH = /^\/(dev\/stdin|(dev|proc\/self)\/fd\/\d+)$/;

/** The path that the flag or its variable names, or "" if there is none. */
export function configPath(args: readonly string[], environment: Environment): string {
  const at = args.findLastIndex((arg) => /^--?config-file(=|$)/.test(arg));
  const given = at < 0 ? undefined : /=(.*)/s.exec(args[at])?.[1] ?? args[at + 1];
  return given ?? environment("ETCD_CONFIG_FILE") ?? "";
}

/**
 * The file's content, which a parent may have passed in variables.
 * @throws {CommandError} if the file is unreadable
 */
export function configBytes(
  path: string,
  environment: Environment,
  read = readBounded,
): Uint8Array {
  const parts: string[] = [];
  while (DESCRIPTOR_PATH.test(path)) {
    const part = environment(CONTENT_VARIABLE + parts.length);
    if (part === undefined) break;
    parts.push(part);
  }
  try {
    return parts.length === 0 ? read(path) : Uint8Array.fromBase64(parts.join(""));
  } catch (error) {
    throw unreadableConfig(path, error);
  }
}

/**
 * The variables that pass a configuration file to a child process, if it is a descriptor.
 * @throws {CommandError} if the file is unreadable or too large
 */
export function configVariables(
  args: readonly string[],
  environment: Environment,
  bytesMax: number = CONTENT_BYTES_MAX,
): Record<string, string> {
  const path = configPath(args, environment);
  if (!DESCRIPTOR_PATH.test(path)) return {};
  const bytes = configBytes(path, environment, () => readStart(path, bytesMax + 1));
  if (bytes.length > bytesMax) {
    throw unreadableConfig(path, "a descriptor may hold 512 KiB; pass the path of a regular file");
  }
  const parts = bytes.toBase64().match(CONTENT_PARTS) ?? [""];
  return Object.fromEntries(parts.map((part, i) => [CONTENT_VARIABLE + i, part]));
}

/** The error for a file that cannot be read or parsed. */
export function unreadableConfig(path: string, error: unknown): CommandError {
  return new CommandError(`Cannot read --config-file ${path}: ${reasonOf(error).split("\n")[0]}`);
}
