/**
 * Argument validation. It runs before a request is queued, so an invalid argument fails only its
 * own call, in the same way on every transport, and later code can trust the declared types.
 */
import type { Field, MessageSchema } from "../../proto/schema.ts";
import type { Hints } from "../../platform/option_hints.ts";
import { isBytes } from "../realms.ts";
import { checkOptions, type OptionList } from "../../platform/options.ts";

/** The public argument name for each request field that is named differently. */
const ARGUMENTS: Readonly<Record<string, string>> = {
  filters: "without",
  result: "relation",
  sortTarget: "sortBy",
  targetId: "to",
  ttl: "ttlSeconds",
};

/**
 * A lease or member ID: a bigint, a hexadecimal string as `etcdctl` prints it, or a safe integer.
 */
export type Id = bigint | string | number;

/**
 * Converts an ID to a bigint. Any other value is returned unchanged, for `checkRequest` to reject.
 */
export function idOf(id: unknown): unknown {
  if (typeof id === "string" && /^[0-9a-f]{1,16}$/i.test(id)) return BigInt(`0x${id}`);
  return Number.isSafeInteger(id) ? BigInt(id as number) : id;
}

/**
 * Validates every field of a request, and converts its IDs and booleans in place.
 *
 * @throws {TypeError} with the name of the invalid argument
 */
export function checkRequest<Q extends object>(schema: MessageSchema<Q>, request: Q): void {
  const values = request as Record<string, unknown>;
  for (const field of schema.fields) {
    const { key, kind, zero } = field;
    if (zero === 0n && typeof values[key] !== "bigint") values[key] = idOf(values[key]);
    if (kind === "bool") values[key] = !!values[key];
    const value = values[key];
    // Most fields have their default. An absent field is valid, but an explicit `undefined` came
    // from the caller and is checked.
    if (value === zero && (value !== undefined || !(key in values))) continue;
    if (field.repeated !== true) checkValue(field, value);
    else for (const each of value as unknown[]) checkValue(field, each);
  }
}

function checkValue(field: Field, value: unknown): void {
  const expected = expectedType(field, value);
  if (expected !== "") throw invalidArgument(ARGUMENTS[field.key] ?? field.key, value, expected);
}

/** Describes the type that the field requires, or returns "" if the value has it. */
function expectedType({ kind, schema }: Field, value: unknown): string {
  if (schema !== undefined) {
    if (typeof value !== "object" || value === null) return "an object";
    checkRequest(schema(), value);
    return "";
  }
  if (kind === "bool") return "";
  if (kind === "bytes") return isBytes(value) ? "" : "bytes";
  if (kind === "string") return typeof value === "string" ? "" : "a string";
  if (kind.endsWith("Id")) {
    return typeof value === "bigint" && BigInt.asIntN(65, value) === value ? "" : "an ID";
  }
  return Number.isSafeInteger(value) ? "" : "an integer";
}

/** The timeout and cancellation options that every call accepts. */
export interface Wait {
  readonly signal?: AbortSignal | null | undefined;
  readonly deadlineMs?: number | undefined;
}

/**
 * Validates `signal` and `deadlineMs`.
 * @throws {TypeError} with the argument's name
 */
export function checkWait({ signal, deadlineMs = 0 }: Wait): void {
  checkDeadline(deadlineMs);
  if (signal !== undefined && signal !== null && typeof signal.addEventListener !== "function") {
    throw invalidArgument("signal", signal, "an AbortSignal");
  }
}

/** Unix times (ms) from 2001 to 2100. A larger deadline is a way to write "never". */
const TIMESTAMPS = { minMs: 1e12, maxMs: 4.1e12 };

/**
 * Validates a timeout.
 * @throws {TypeError} if it is negative, or is a time such as `Date.now() + 5000`
 */
export function checkDeadline(deadlineMs: number): void {
  atLeast(0, deadlineMs, "deadlineMs");
  if (deadlineMs > TIMESTAMPS.minMs && deadlineMs < TIMESTAMPS.maxMs) {
    throw invalidArgument("deadlineMs", deadlineMs, "a duration or Infinity, not a timestamp");
  }
}

/** Only `signal` and `deadlineMs`, for passing a caller's options on to another call. */
export function waitOf({ signal, deadlineMs }: Wait): Wait {
  return { signal, deadlineMs };
}

/** The options of the type `O` besides `signal` and `deadlineMs`. */
export type CallOptionList<O> = OptionList<Omit<O, keyof Wait>>;

/**
 * Like {@linkcode checkOptions}, for a call that also takes `signal` and `deadlineMs`.
 * @throws {TypeError} if an option is unknown, or one of those two is invalid
 */
export function checkCallOptions<O extends Wait>(
  options: O | undefined,
  list: NoInfer<CallOptionList<O>>,
  hints?: Hints,
): O {
  if (options === undefined) return {} as O;
  const all = { signal: "any", deadlineMs: "any", ...list } as OptionList<O>;
  const checked = checkOptions(options, all, hints);
  checkWait(checked);
  return checked;
}

/**
 * Validates a caller's function. Safety: a generator function returns before its body runs, which
 * would then run outside its lock or transaction, or never.
 * @throws {TypeError} if it is not a function, or is a generator function
 */
export function checkFunction(run: unknown, argument: string): void {
  if (typeof run !== "function") throw invalidArgument(argument, run, "a function");
  if (!/GeneratorFunction$/.test(Object(run)[Symbol.toStringTag])) return;
  throw new TypeError("Cannot run a generator function: iterate inside an async function");
}

/**
 * Rejects a store, a replica, a cluster or a session in the place of its client.
 * @throws {TypeError} with the property to pass
 */
export function checkClient(client: object): void {
  if (!("client" in Object(client)) || "get" in client) return;
  throw new TypeError("Invalid client: pass the client of this object, as in store.client");
}

/**
 * Validates a name that becomes part of a key, such as a lock's.
 * @throws {TypeError} if it is not a string, or has half of a surrogate pair
 */
export function checkString(name: string, argument = "name"): string {
  if (typeof name !== "string") throw invalidArgument(argument, name, "a string");
  // Safety: UTF-8 encodes every lone surrogate alike, so different names would share a key.
  if (name.isWellFormed()) return name;
  throw new TypeError(`Invalid ${argument}: it has half of a surrogate pair; use toWellFormed()`);
}

/**
 * Validates a numeric option.
 * @throws {TypeError} if it is not a number, or is below `min`
 */
export function atLeast(min: number, value: number, argument: string): number {
  if (typeof value === "number" && value >= min) return value;
  throw invalidArgument(argument, value, `a number of at least ${min}`);
}

const YEAR_MS = 365 * 86_400_000;

/**
 * Rejects a duration that is within a year of the present Unix time.
 * @throws {TypeError} because such a duration would last for decades
 */
export function checkNotTimestamp(
  durationMs: number,
  nowMs: number,
  argument: string,
  advice: string,
): void {
  // A simulated clock may start at 1970, when every short duration is near the present.
  if (durationMs < TIMESTAMPS.minMs || Math.abs(durationMs - nowMs) > YEAR_MS) return;
  throw new TypeError(`Invalid ${argument}: expected a duration, got a Unix time; ${advice}`);
}

/**
 * Rounds a TTL up to whole seconds. It may be a numeric string, such as an environment variable.
 * @throws {TypeError} if it is a Unix time, or is not positive. Other stores read 0 and -1 as "no
 * expiry".
 */
export function roundedTtl(ttlSeconds: number): number {
  const seconds = typeof ttlSeconds === "boolean" ? 0 : Math.ceil(ttlSeconds);
  if (!Number.isSafeInteger(seconds) || seconds <= 0) {
    throw invalidArgument("ttlSeconds", ttlSeconds, "a positive number below 2^53");
  }
  // deno-lint-ignore kvorum/simulated -- an operation has no clock, and only a refusal depends on it
  const nowMs = Date.now();
  checkNotTimestamp(1_000 * seconds, nowMs, "ttlSeconds", "subtract the present time");
  // The time is often in milliseconds, as from `Date.now()`.
  checkNotTimestamp(seconds, nowMs, "ttlSeconds", "subtract the present time, and divide by 1,000");
  return seconds;
}

/**
 * The error for an invalid argument. It shows a number or null, but only the type of other values,
 * which may be secret.
 */
export function invalidArgument(argument: string, value: unknown, expected: string): TypeError {
  const shown = typeof value === "number" || value === null ? value : typeof value;
  return new TypeError(`Invalid ${argument}: expected ${expected}, got ${shown}`);
}
