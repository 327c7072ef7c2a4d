/** Converts values to JSON without losing their contents. */

/**
 * The type that a value of type `T` has after it was stored as JSON. A `Date` becomes a string, and
 * any other object with `toJSON` becomes the result of that method.
 */
export type Jsonified<T> = T extends { toJSON(): infer Json } ? Json
  : T extends string | number | boolean ? T
  : T extends readonly [unknown, ...unknown[]] ? { [At in keyof T]: Jsonified<T[At]> }
  : T extends readonly (infer Item)[] ? Jsonified<Item>[]
  : T extends object ? { [Name in keyof T]: Jsonified<T[Name]> }
  : T;

/** What JSON writes for an emptied object, a lost number, a typed array and a `Buffer`. */
const SUSPECT = /\{(?:\}|"0":|"type":"Buffer")|null/;
/** A deeper value may have a cycle. */
const PLAIN_DEPTH_MAX = 32;

/**
 * Like `JSON.stringify`.
 * @throws {TypeError} if JSON has no form for the value, or would change a part of it: bytes, a
 * number that is not finite, an invalid date, or an object that becomes `{}`
 */
export function toJson(value: unknown): string {
  const json = JSON.stringify(value);
  if (json === undefined) throw new TypeError(`Cannot store ${typeof value} as JSON`);
  if (SUSPECT.test(json)) rejectChanged(value);
  return json;
}

/** The value has no cycle. */
function rejectChanged(given: unknown): void {
  const { toJSON } = Object(given);
  const value = typeof toJSON === "function" ? toJSON.call(given, "") : given;
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw new TypeError(`Cannot store ${value}, which JSON writes as null: pass null or a text`);
  }
  // deno-lint-ignore kvorum/simulated -- this reads no clock
  if (given instanceof Date && value === null) {
    throw new TypeError("Cannot store an invalid date, which JSON writes as null: pass null");
  }
  if (typeof value !== "object" || value === null) return;
  if (ArrayBuffer.isView(value) || ArrayBuffer.isView(given)) {
    throw new TypeError(
      "Cannot store bytes as JSON, which reads them back as an object: encode them as text, " +
        "as with base64, or use another codec",
    );
  }
  const fields = Object.values(value);
  for (const field of fields) rejectChanged(field);
  const isBuiltIn = Symbol.toStringTag in value || value instanceof Error ||
    value instanceof RegExp;
  if (!isBuiltIn || fields.length > 0) return;
  const type = value[Symbol.toStringTag] ?? value.constructor.name;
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
