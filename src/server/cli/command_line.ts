import { CommandError } from "../../base/command_error.ts";
import { type FlagSpec, type FlagValues, parseFlags, refuseEmptyFlags } from "../flags/flags.ts";
import { parseDurationMs } from "../flags/values.ts";

/** A parsed command line. */
export interface CommandLine {
  readonly flags: FlagValues;
  /** The positional arguments. */
  readonly args: readonly string[];
  /** The arguments after `--`. */
  readonly rest: readonly string[];
}

/** etcdctl's short flags. */
const SHORT: Readonly<Record<string, string>> = {
  "-i": "--interactive",
  "-l": "--listen",
  "-w": "--write-out",
};

/** Expands a short flag, keeping any `=value`. */
function expandShortFlag(token: string): string {
  return token.replace(/^-[a-z](?==|$)/, (letter) => SHORT[letter] ?? letter);
}

/**
 * Parses a command line. Flags may appear anywhere before `--`.
 * @param environment Looks up flags that are not given, by the variable names of
 * {@linkcode parseFlags}.
 * @throws {CommandError} for an unknown flag, or a missing, empty or invalid value
 */
export function splitCommandLine(
  specs: readonly FlagSpec[],
  tokens: readonly string[],
  environment?: (name: string) => string | undefined,
): CommandLine {
  const end = tokens.indexOf("--");
  const before = end < 0 ? tokens : tokens.slice(0, end);
  const flagTokens: string[] = [];
  const args: string[] = [];
  for (let i = 0; i < before.length; i++) {
    const token = expandShortFlag(before[i]);
    if (!token.startsWith("-") || token === "-") {
      args.push(token);
      continue;
    }
    flagTokens.push(token);
    if (takesNext(specs, token) && i + 1 < before.length) flagTokens.push(before[++i]);
  }
  const flags = parseFlags(specs, flagTokens, environment);
  // Safety: an unset shell variable must not select the default, such as no TTL or no TLS.
  refuseEmptyFlags(flags, specs.filter(({ mayBeEmpty }) => !mayBeEmpty).map(({ name }) => name));
  return { flags, args, rest: end < 0 ? [] : tokens.slice(end + 1) };
}

/** Whether the value of a flag is the next token. */
export function takesNext(specs: readonly FlagSpec[], token: string): boolean {
  if (token.includes("=")) return false;
  const spec = specs.find(({ name }) => name === expandShortFlag(token).replace(/^--?/, ""));
  return spec !== undefined && spec.kind !== "boolean";
}

/**
 * Parses a member or lease ID.
 * @throws {CommandError}
 */
export function parseId(what: string, text: string): bigint {
  if (/^[0-9a-f]{1,16}$/i.test(text)) return BigInt(`0x${text}`);
  // etcd's clients may choose a negative lease ID.
  if (what === "lease" && /^-[0-9a-f]{1,16}$/i.test(text)) return -BigInt(`0x${text.slice(1)}`);
  throw new CommandError(
    `Invalid ${what} ID "${text}": expected hexadecimal, such as 8e9e05c52164694d`,
  );
}

/**
 * Reads a whole number.
 * @throws {CommandError}
 */
export function parseNumber(what: string, text: string): number {
  const number = parseDecimal(text);
  if (number !== null) return number;
  throw new CommandError(`The ${what} must be a whole number: it is "${text}"`);
}

/**
 * Reads a TTL in seconds, or as a duration such as `5m`, which is rounded up to whole seconds.
 * @param parseSeconds Reads a number without a unit, or returns null.
 * @throws {CommandError}
 */
export function parseTtl(
  text: string,
  parseSeconds: (text: string) => number | null = parseDecimal,
): number {
  const seconds = parseSeconds(text) ?? Math.ceil((parseDurationMs(text) ?? NaN) / 1_000);
  if (seconds >= 0 && Number.isSafeInteger(seconds)) return seconds;
  throw new CommandError(
    `The TTL must be a whole number of seconds, or a duration such as 5m: it is "${text}"`,
  );
}

function parseDecimal(text: string): number | null {
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}
