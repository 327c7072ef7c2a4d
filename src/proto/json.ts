/** The messages as JSON, in the form of etcd's gateway. */
import { decodeBase64, encodeBase64 } from "./base64.ts";
import { create, isZero, schemaOf } from "./codec.ts";
import { fieldsByJsonName, jsonNamesOf } from "./json_names.ts";
import { ExpiringPutRequest, IncrementRequest, TouchRequest } from "./keys.ts";
import type { Field, FieldKind, MessageSchema } from "./schema.ts";
import { MESSAGE_DEPTH_MAX } from "./wire_reader.ts";
import { splittableSchemaOf } from "./repeated_fields.ts";

/** Thrown when a JSON value does not match its message type. */
export class JsonMappingError extends Error {
  override name = "JsonMappingError";
}

/** Go's names for the field kinds, which appear in error messages. */
const KIND_NAMES: Readonly<Record<FieldKind, string>> = {
  bytes: "bytes",
  string: "string",
  bool: "bool",
  int64: "int64",
  int64Clamped: "int64",
  uint64: "uint64",
  int64Id: "int64",
  uint64Id: "uint64",
  uint32: "uint32",
  enum: "enum",
  message: "message",
};

/** The syntax of a JSON number. */
const JSON_NUMBER = /^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?$/;
/** What 2^63 - 1 becomes when JSON is parsed. */
const INT64_MAX_ROUNDED = 9_223_372_036_854_775_808;
const INTEGER = /^-?(0|[1-9][0-9]*)$/;

/**
 * Converts a parsed JSON value to a message, as etcd's gateway does. Names may be those of the
 * .proto file or in lower camel case. Integers may be numbers, strings or `bigint`s. Null means an
 * absent field, and unknown field and enum names are ignored.
 * @throws {JsonMappingError} If `value` does not match; the text resembles protojson's.
 */
export function fromJson<T extends object>(schema: MessageSchema<T>, value: unknown): T {
  return messageFromJson(schema, value, 1);
}

function messageFromJson<T extends object>(
  schema: MessageSchema<T>,
  value: unknown,
  depth: number,
): T {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw unexpectedToken(value);
  }
  if (depth > MESSAGE_DEPTH_MAX) {
    throw new JsonMappingError(
      `proto: exceeded max recursion depth of ${MESSAGE_DEPTH_MAX} levels`,
    );
  }
  const message = create(schema);
  const fields = message as Record<string, unknown>;
  const known = fieldsByJsonName(schema);
  const seen = new Set<Field | string>();
  for (const [name, content] of Object.entries(withTtlAliases(schema, value))) {
    const field = known.get(name);
    if (field === undefined) continue;
    if (seen.has(field)) {
      throw new JsonMappingError(`proto: duplicate field ${JSON.stringify(name)}`);
    }
    seen.add(field);
    if (content === null) continue;
    if (field.repeated === true) {
      if (!Array.isArray(content)) throw unexpectedToken(content);
      const values = content.map((element) => valueFromJson(field, element, depth));
      fields[field.key] = values.filter((element) => element !== undefined);
      continue;
    }
    if (field.oneof !== undefined) {
      if (seen.has(field.oneof)) {
        throw new JsonMappingError(
          `proto: error parsing ${JSON.stringify(name)}, oneof ${field.oneof} is already set`,
        );
      }
      seen.add(field.oneof);
    }
    const parsed = valueFromJson(field, content, depth);
    if (parsed !== undefined) fields[field.key] = parsed;
  }
  return message;
}

/**
 * Ignoring another spelling of `TTL`, as etcd's requests do, would make an expiring key permanent.
 */
function withTtlAliases(schema: object, value: { ttl?: unknown; ttlSeconds?: unknown }): object {
  const isOwn = schema === IncrementRequest || schema === ExpiringPutRequest ||
    schema === TouchRequest;
  return isOwn ? { TTL: value.ttl ?? value.ttlSeconds ?? null, ...value } : value;
}

/** The value of a field, or undefined for one that is ignored. */
function valueFromJson(field: Field, value: unknown, depth: number): unknown {
  switch (field.kind) {
    case "message":
      return messageFromJson(schemaOf(field), value, depth + 1);
    case "bool":
      if (typeof value === "boolean") return value;
      throw invalidValue(field, value);
    case "string":
      if (typeof value === "string") return value;
      throw invalidValue(field, value);
    case "bytes": {
      const bytes = typeof value === "string" ? decodeBase64(value) : undefined;
      if (bytes === undefined) throw invalidValue(field, value);
      return bytes;
    }
    case "enum":
      if (typeof value === "string") return enumNumber(field, value);
      return integer(field, value, -0x8000_0000, 0x7fff_ffff);
    case "uint32":
      return integer(field, value, 0, 0xffff_ffff);
    case "int64":
      return integer(field, value, -Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
    case "int64Clamped":
      return clamp(integer(field, value, -INT64_MAX_ROUNDED, INT64_MAX_ROUNDED));
    case "uint64":
      return integer(field, value, 0, Number.MAX_SAFE_INTEGER);
    case "int64Id": {
      const id = identifier(field, value);
      if (id !== BigInt.asIntN(64, id)) throw invalidValue(field, value);
      return id;
    }
    case "uint64Id": {
      const id = identifier(field, value);
      if (id !== BigInt.asUintN(64, id)) throw invalidValue(field, value);
      return id;
    }
  }
}

function enumNumber(field: Field, name: string): number | undefined {
  const values = field.values ?? {};
  return Object.hasOwn(values, name) ? values[name] : undefined;
}

function clamp(value: number): number {
  return Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value));
}

function integer(field: Field, value: unknown, min: number, max: number): number {
  const isNumber = typeof value === "number" || typeof value === "bigint" ||
    typeof value === "string" && field.kind !== "enum" && JSON_NUMBER.test(value);
  const number = isNumber ? Number(value) : NaN;
  if (Number.isInteger(number) && number >= min && number <= max) return number + 0;
  throw invalidValue(field, value);
}

/** An integer of any size; exact if it is a string of digits or a bigint. */
function identifier(field: Field, value: unknown): bigint {
  if (typeof value === "bigint") return value;
  if (typeof value === "string" && INTEGER.test(value) && value.length <= 20) return BigInt(value);
  const isNumber = typeof value === "number" ||
    typeof value === "string" && JSON_NUMBER.test(value) && !/[\d.]{16}/.test(value);
  const number = isNumber ? Number(value) : NaN;
  // The digits of a rounded number differ from those that JavaScript prints for it.
  if (Number.isInteger(number) && `${BigInt(number)}` === `${number}`) return BigInt(number);
  throw invalidValue(field, value);
}

function invalidValue(field: Field, value: unknown): JsonMappingError {
  return new JsonMappingError(
    `proto: invalid value for ${KIND_NAMES[field.kind]} field ${jsonNamesOf(field).jsonName}: ${
      token(value)
    }`,
  );
}

function unexpectedToken(value: unknown): JsonMappingError {
  return new JsonMappingError(`proto: syntax error: unexpected token ${token(value)}`);
}

/** The first token of a JSON value. */
function token(value: unknown): string {
  if (Array.isArray(value)) return "[";
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  if (typeof value === "object" && value !== null) return "{";
  return JSON.stringify(value) ?? "";
}

/**
 * `message` as JSON in the form of etcd's gateway: the .proto file's names in declaration order,
 * zero values left out, 64-bit integers as strings, bytes in base64, enums by name.
 */
export function toJson<T extends object>(schema: MessageSchema<T>, message: T): string {
  const fields = message as Record<string, unknown>;
  let json = "{";
  for (const field of schema.fields) {
    const value = fields[field.key];
    if (isLeftOut(field, value)) continue;
    if (json.length > 1) json += ",";
    json += jsonNamesOf(field).prefix;
    json += field.repeated === true
      ? listToJson(field, value as readonly unknown[])
      : valueToJson(field, value);
  }
  return json + "}";
}

/** Whether a field is absent or has its default value. */
function isLeftOut(field: Field, value: unknown): boolean {
  if (value === undefined) return true;
  if (field.repeated === true) return (value as readonly unknown[]).length === 0;
  return isZero(field, value);
}

function listToJson(field: Field, values: readonly unknown[]): string {
  let json = "[";
  for (const value of values) {
    if (json.length > 1) json += ",";
    json += valueToJson(field, value);
  }
  return json + "]";
}

/** Encodes one value or list element. */
function valueToJson(field: Field, value: unknown): string {
  switch (field.kind) {
    case "bytes":
      return `"${encodeBase64(value as Uint8Array)}"`;
    case "string":
      return JSON.stringify((value as string).toWellFormed());
    case "bool":
      return value === true ? "true" : "false";
    case "uint32":
      return String(value);
    case "enum": {
      const name = jsonNamesOf(field).valueNames.get(value as number);
      return name === undefined ? String(value) : `"${name}"`;
    }
    case "message":
      return toJson(schemaOf(field), value as object);
    default:
      return `"${value as number | bigint}"`;
  }
}

/**
 * Produces the output of `toJson` lazily, in pieces of about `pieceLength` characters. The message
 * must not change meanwhile.
 */
export class JsonPieces {
  readonly #pieceLength: number;
  readonly #pieces: Generator<void, void>;
  #json = "";
  /** Whether the last piece has been returned. */
  isOver = false;

  constructor(schema: MessageSchema<object>, message: object, pieceLength: number) {
    this.#pieceLength = pieceLength;
    this.#pieces = this.#write(schema, message);
  }

  /** The next piece. */
  next(): string {
    this.isOver = this.#pieces.next().done === true;
    const json = this.#json;
    this.#json = "";
    return json;
  }

  *#write(schema: MessageSchema<object>, message: object): Generator<void, void> {
    const fields = message as Record<string, unknown>;
    let separator = "{";
    for (const field of schema.fields) {
      const value = fields[field.key];
      if (isLeftOut(field, value)) continue;
      this.#json += separator + jsonNamesOf(field).prefix;
      separator = ",";
      // Only repeated fields make a message large, so one without any is written whole.
      const inner = splittableSchemaOf(field);
      if (field.repeated === true) yield* this.#writeList(field, inner, value as unknown[]);
      else if (inner === null) this.#json += valueToJson(field, value);
      else yield* this.#write(inner, value as object);
    }
    this.#json += separator === "{" ? "{}" : "}";
  }

  *#writeList(
    field: Field,
    inner: MessageSchema<object> | null,
    values: readonly unknown[],
  ): Generator<void, void> {
    let separator = "[";
    for (const value of values) {
      this.#json += separator;
      separator = ",";
      if (inner === null) this.#json += valueToJson(field, value);
      else yield* this.#write(inner, value as object);
      if (this.#json.length >= this.#pieceLength) yield;
    }
    this.#json += "]";
  }
}
