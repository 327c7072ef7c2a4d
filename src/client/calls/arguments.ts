/**
 * Argument validation. It runs before a request is queued, so an invalid argument fails only its
 * own call, in the same way on every transport, and later code can trust the declared types.
 */
import type { Field, MessageSchema } from "../../proto/schema.ts";
import { warnOnce } from "../../platform/warnings.ts";
import { rejectOptions, warnOfOptions } from "./option_hints.ts";
import { isBytes } from "../realms.ts";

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
  readonly signal?: AbortSignal | undefined;
  readonly deadlineMs?: number | undefined;
}

/**
 * Validates `signal` and `deadlineMs`.
 * @throws {TypeError} with the argument's name
 */
export function checkWait({ signal, deadlineMs = 0 }: Wait): void {
  checkDeadline(deadlineMs);
  if (signal !== undefined && typeof signal?.addEventListener !== "function") {
    throw invalidArgument("signal", signal, "an AbortSignal");
  }
}

/** Unix times (ms) from 2001 to 2100. A larger deadline is a way to write "never". */
const TIMESTAMPS = { minMs: 1e12, maxMs: 4.1e12 };

/**
 * Warns of a deadline that looks like `Date.now() + …`.
 * @throws {TypeError} if it is invalid
 */
export function checkDeadline(deadlineMs: number): void {
  atLeast(0, deadlineMs, "deadlineMs");
  if (deadlineMs > TIMESTAMPS.minMs && deadlineMs < TIMESTAMPS.maxMs) {
    warnOnce("deadlineMs looks like a timestamp: pass a duration, such as 5000 for five seconds");
  }
}

/** Only `signal` and `deadlineMs`, for passing a caller's options on to another call. */
export function waitOf({ signal, deadlineMs }: Wait): Wait {
  return { signal, deadlineMs };
}

/**
 * Rejects misspelled and unsupported options. A call that any release since 0.3.0 let take them
 * must use {@linkcode warnOfNames} instead.
 * @param names The supported options besides `signal` and `deadlineMs`.
 * @throws {TypeError} with the name of the unknown option
 */
export function checkNames(options: object | undefined, names: readonly string[]): void {
  if (hasOthers(options, names)) rejectOptions(options, names);
}

/**
 * Accepts unknown options, since programs pass larger objects such as a job for its `signal`, and
 * warns once of each likely mistake.
 * @param names The supported options besides `signal` and `deadlineMs`.
 */
export function warnOfNames(options: object | undefined, names: readonly string[]): void {
  if (hasOthers(options, names)) warnOfOptions(options, names);
}

/**
 * Whether another kind of value stands in the place of the options, as in `purge(["dead"])`.
 * A falsy value means "no options", as in `isTemporary && { ttlSeconds }`.
 */
export function isMisplaced(options: unknown): boolean {
  if (!options) return false;
  return typeof options !== "object" || Array.isArray(options) || options instanceof Promise ||
    "toISOString" in options || ArrayBuffer.isView(options);
}

/**
 * Whether an object has fields, but none of the supported options. It is then data, or the options
 * of another library, and not a larger object that is passed for one of its fields.
 */
export function isForeign(options: object | undefined, names: readonly string[]): boolean {
  if (!options || isMisplaced(options) || !hasOthers(options, names)) return false;
  // Releases have accepted a session as the options of any call.
  return ![...names, "signal", "deadlineMs", "lost"].some((name) => name in options);
}

/** Whether there is anything to report. It runs for every call, so it allocates nothing. */
function hasOthers(options: object | undefined, names: readonly string[]): boolean {
  for (const name in options) {
    if (name !== "signal" && name !== "deadlineMs" && !names.includes(name)) return true;
  }
  return false;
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
 * @throws {TypeError} if it is not a
 * string
 */
export function checkString(name: string, argument = "name"): string {
  if (typeof name === "string") return name;
  throw invalidArgument(argument, name, "a string");
}

/**
 * Validates a numeric option.
 * @throws {TypeError} if it is not a number, or is below `min`
 */
export function atLeast(min: number, value: number, argument: string): number {
  if (typeof value === "number" && value >= min) return value;
  throw invalidArgument(argument, value, `a number of at least ${min}`);
}

/**
 * Whether a TTL is absent. Safety: null, false and "" would convert to 0, and so to the shortest
 * TTL.
 */
export function isBlankTtl(ttlSeconds: unknown): boolean {
  return ttlSeconds === false || `${ttlSeconds ?? ""}`.trim() === "";
}

/**
 * Rounds a TTL up to whole seconds. It may be a numeric string, such as an environment variable.
 * @throws {TypeError} if it does not convert to a finite number
 */
export function roundedTtl(ttlSeconds: number): number {
  const seconds = Math.ceil(ttlSeconds);
  if (!Number.isSafeInteger(seconds)) {
    throw invalidArgument("ttlSeconds", ttlSeconds, "a finite number below 2^53");
  }
  if (isBlankTtl(ttlSeconds)) warnOnce("A lease without a TTL expires within seconds");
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
