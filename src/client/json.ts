/** Converts values to JSON without losing their contents. */

/**
 * A type that JSON leaves as it is.
 * @internal
 */
type PlainJson =
  | string
  | number
  | boolean
  | null
  | undefined
  | readonly PlainJson[]
  | { readonly [name: string]: PlainJson };

/**
 * Mapping a recursive tuple never ends, so a plain tuple stays as it is. Arrays and objects skip
 * that test, which TypeScript cannot decide for a type that contains a type parameter.
 * @internal
 */
type JsonifiedTuple<T> = T extends PlainJson ? T : { [At in keyof T]: Jsonified<T[At]> };

/**
 * The type that a value of type `T` has after it was stored as JSON. A `Date` becomes a string, and
 * any other object with `toJSON` becomes the result of that method. Plain JSON keeps its shape.
 * Promises and functions stay `T`, because TypeScript infers them for `T` in an async function.
 */
export type Jsonified<T> = T extends { toJSON(): infer Json } ? Json
  : T extends string | number | boolean | PromiseLike<unknown> | ((...args: never[]) => unknown) ? T
  : T extends readonly unknown[] & { 0: unknown } ? JsonifiedTuple<T>
  : T extends readonly (infer Item)[]
    ? keyof T & "0" extends never ? Jsonified<Item>[] : JsonifiedTuple<T>
  : T extends object ? { [Name in keyof T]: Jsonified<T[Name]> }
  : T;

type Fields = Readonly<Record<PropertyKey, unknown>>;

/** A deeper value may have a cycle. */
const PLAIN_DEPTH_MAX = 32;

/**
 * Like `JSON.stringify`.
 * @throws {TypeError} if JSON has no form for the value, or would change a part of it: bytes, an
 * error, a number that is not finite, an invalid date, or an object that becomes `{}`
 */
export function toJson(value: unknown): string {
  // A replacer makes `JSON.stringify` several times slower.
  const json = JSON.stringify(value, isOrdinary(value, 0) ? undefined : rejectChanged);
  if (json === undefined) throw new TypeError(`Cannot store ${typeof value} as JSON`);
  return json;
}

/** Whether a value has no part that `rejectChanged` must see. */
function isOrdinary(value: unknown, depth: number): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  return typeof value !== "object" || value === null || isOrdinaryObject(value as Fields, depth);
}

function isOrdinaryObject(value: Fields, depth: number): boolean {
  if (depth === PLAIN_DEPTH_MAX) return false;
  if (value.toJSON !== undefined) {
    // deno-lint-ignore kvorum/simulated -- this reads no clock
    return value instanceof Date && !Number.isNaN(value.getTime());
  }
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) if (!isOrdinary(value[at], depth + 1)) return false;
    return true;
  }
  if (value.constructor !== Object && isBuiltIn(value)) return false;
  for (const name in value) if (!isOrdinary(value[name], depth + 1)) return false;
  return true;
}

function isBuiltIn(value: object): boolean {
  return Symbol.toStringTag in value || value instanceof Error || value instanceof RegExp;
}

/** A replacer for `JSON.stringify`, which passes it the result of a field's `toJSON`. */
function rejectChanged(this: Fields, name: string, value: unknown): unknown {
  const given = this[name];
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw new TypeError(`Cannot store ${value}, which JSON writes as null: pass null or a text`);
  }
  // deno-lint-ignore kvorum/simulated -- this reads no clock
  if (given instanceof Date && value === null) {
    throw new TypeError("Cannot store an invalid date, which JSON writes as null: pass null");
  }
  if (typeof value !== "object" || value === null) return value;
  const isBuffer = ArrayBuffer.isView(given) && (value as Fields).type === "Buffer";
  if (isBuffer || ArrayBuffer.isView(value)) {
    throw new TypeError(
      "Cannot store bytes as JSON, which reads them back as an object: encode them as text, " +
        "as with base64, or use another codec",
    );
  }
  if (value instanceof Error) {
    throw new TypeError(
      "Cannot store a value of type Error, because JSON drops its message: pass the fields that " +
        "you need, as in { message: error.message }",
    );
  }
  if (!isBuiltIn(value) || Object.keys(value).length > 0) return value;
  const type = (value as Fields)[Symbol.toStringTag] ?? value.constructor.name;
  const advice = type === "Promise"
    ? "await it first"
    : "convert it, omit it with toJSON or a private field, or use another codec";
  throw new TypeError(`Cannot store a value of type ${type}, which JSON writes as {}: ${advice}`);
}

/** Whether `JSON.parse` could have returned a value. False also for a very deep one. */
export function isPlainJson(value: unknown, depth = 0): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value === "string" || typeof value === "boolean" || value === null) return true;
  if (typeof value !== "object" || "toJSON" in value || depth === PLAIN_DEPTH_MAX) return false;
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (!isPlainJson(part, depth + 1)) return false;
  }
  return true;
}
