/**
 * Encodes the values that stores write. A page writes what it has read, so with a schema it passes
 * the schema's output, which is then stored as the schema's input.
 */
import { invalidArgument } from "../../calls/arguments.ts";
import { toBytes } from "../../data.ts";
import { checkedBy, type StandardSchema } from "../../wrappers/standard_schema.ts";
import { type Codec, encoderOf, jsonCodec } from "../../wrappers/typed.ts";
import { decoderOf, type ValueType } from "../../wrappers/typed_list.ts";
import type { Transform } from "./edit.ts";

/**
 * Returns a function that encodes a value, and throws if the type rejects it.
 * @throws {TypeError} if the type can only decode
 */
export function storeEncoder<T>(type: ValueType<T> = jsonCodec<T>()): (value: T) => Uint8Array {
  if ("~standard" in type) return (value) => encodeOutput(type, value);
  if ("encode" in type) return (value) => toBytes(encoderOf(type as Codec<T>)(value), "value");
  throw invalidArgument("type", type, "a schema, or a codec with encode, in order to write");
}

/**
 * Converts the function of an `update` into one of encoded values.
 * @throws {TypeError} if it is no function, or the type can only decode
 */
export function transformOf<T>(change: (previous: T | null) => T, type?: ValueType<T>): Transform {
  if (typeof change !== "function") throw invalidArgument("change", change, "a function");
  const encode = storeEncoder(type);
  const schema = type && "~standard" in type ? type : null;
  return (previous) => {
    if (schema && previous) checkLossless(schema, previous);
    // The copy protects the stored bytes from a function that changes its argument.
    const next = change(previous && decoderOf(type).decode(previous.slice()));
    // JSON would store a promise as an empty object.
    if (next instanceof Promise) throw new TypeError("The function of update must not be async");
    if (previous === null && next === null) return null;
    const bytes = encode(next);
    if (schema) checkLossless(schema, bytes);
    return bytes;
  };
}

/** Safety: an update must keep the parts of a stored value that its function does not change. */
function checkLossless<T>(schema: StandardSchema<unknown, T>, bytes: Uint8Array): void {
  const stored = jsonCodec().decode(bytes);
  const value = checkedBy(schema, stored);
  if (somePair(stored, value, dropsField)) {
    throw new TypeError(
      "Cannot update a value with a field that its schema drops: let the schema keep unknown " +
        "fields, as looseObject does",
    );
  }
  checkStable(schema, value);
  if (somePair(stored, value, replacesValue)) {
    throw new TypeError(
      "Cannot update a value with a field that its schema replaces, as catch or a sort does: " +
        "make that change where you show the value, or use a codec",
    );
  }
}

/** @throws {TypeError} unless a value that the schema has produced can be stored unchanged */
function checkStable<T>(schema: StandardSchema<unknown, T>, value: T): void {
  const read = readBack(schema, value);
  if (read !== null && !somePair(value, read.value, differInValue)) return;
  throw new TypeError(
    "Cannot store a value that its schema would change with every save: use a codec whose " +
      "encode reverses the transformation",
  );
}

function encodeOutput<T>(schema: StandardSchema<unknown, T>, value: T): Uint8Array {
  const read = readBack(schema, value);
  // JSON has lost a Map, for example. The value must then be valid input, as for `typed`.
  if (read === null || somePair(value, read.value, differInKind)) {
    encoderOf(schema)(value);
  }
  if (read !== null && somePair(value, read.value, differInValue)) {
    // A schema that only normalizes, as by trimming, changes nothing the second time.
    checkStable(schema, read.value);
  }
  return toBytes(jsonCodec().encode(value));
}

/** What a reader would get if the value were stored, or null if the reader would reject it. */
function readBack<T>(schema: StandardSchema<unknown, T>, value: T): { value: T } | null {
  try {
    return { value: checkedBy(schema, JSON.parse(JSON.stringify(value))) };
  } catch {
    // The caller reports the cause.
    return null;
  }
}

/** Whether two values, or two properties at the same path in them, match. */
function somePair(a: unknown, b: unknown, matches: (a: unknown, b: unknown) => boolean): boolean {
  if (a === undefined || b === undefined) return false;
  if (matches(a, b)) return true;
  return isObject(a) && isObject(b) && !("toJSON" in a) &&
    Object.keys(a).some((name) => somePair(a[name], b[name], matches));
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

function dropsField(a: unknown, b: unknown): boolean {
  return isObject(a) && isObject(b) &&
    Object.keys(a).some((name) => !(name in b) || a[name] !== null && b[name] === undefined);
}

/** A parsed date or number still holds the stored value, as does text that is only normalized. */
function replacesValue(stored: unknown, read: unknown): boolean {
  if (isObject(read) && typeof read.toJSON === "function") {
    return JSON.stringify(stored) !== JSON.stringify(read) && !isSameTime(stored, read.toJSON());
  }
  if (typeof stored === "object" || typeof read === "object") return differInKind(stored, read);
  if (typeof stored === "string" && typeof read === "number") {
    // Leading zeros are part of a postcode, for example.
    return !/^-?(?!0\d)\.?\d/.test(stored.trim()) || Number(stored) !== read ||
      significantDigits(stored) !== significantDigits(String(read));
  }
  return String(stored).trim().toLowerCase() !== String(read).trim().toLowerCase();
}

/** Whether a date's JSON keeps all of a stored time: milliseconds, or a shorter form in UTC. */
function isSameTime(stored: unknown, json: unknown): boolean {
  if (typeof json !== "string") return false;
  if (typeof stored === "number") return new Date(json).getTime() === stored;
  if (typeof stored !== "string") return false;
  return shortestUtc(stored) === shortestUtc(json) || `${stored}T00:00:00.000Z` === json;
}

function shortestUtc(time: string): string {
  return time.replace("+00:00", "Z").replace(/(?:\.0+|(\.\d*[1-9])0*)Z$/, "$1Z");
}

function significantDigits(number: string): string | undefined {
  return number.replace(".", "").match(/[1-9](?:\d*[1-9])?/)?.[0];
}

function differInKind(a: unknown, b: unknown): boolean {
  return Object.prototype.toString.call(a) !== Object.prototype.toString.call(b);
}

/** Compares values of one kind, such as numbers or dates, but not their properties. */
function differInValue(a: unknown, b: unknown): boolean {
  if (differInKind(a, b)) return false;
  if (Array.isArray(a)) return a.length !== (b as unknown[]).length;
  return isObject(a) ? "toJSON" in a && JSON.stringify(a) !== JSON.stringify(b) : a !== b;
}
