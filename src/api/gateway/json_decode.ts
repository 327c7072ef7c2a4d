/** Decodes JSON requests: quickly if they are valid, and with etcd's error text if they are not. */
import { messageOf } from "../../base/error_message.ts";
import { JSON_PARTS_MAX } from "../../base/limits.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { create } from "../../proto/codec.ts";
import { fromJson } from "../../proto/json.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { describeFault, JsonNumber, parseExactly } from "./json_fault.ts";
import { DEPTH_MAX, JsonScanner, JsonSyntaxError } from "./json_scanner.ts";

/** A body that is not a valid message of the expected type. */
export class MessageFault extends RpcError {
  override name = "MessageFault";

  constructor(message: string, cause?: unknown) {
    super(GrpcCode.INVALID_ARGUMENT, message, { cause });
  }
}

// The byte order mark is kept, because Go rejects it as an invalid character.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** An unquoted number that a double may not hold exactly, most likely an ID. */
const UNSAFE_NUMBER = /[:,[\s]-?\d{16}/;
/** The same with its leading delimiter, for adding quotes. */
const UNSAFE_NUMBERS = /([:,[\s])(-?\d{16,})(?=[\s,\]}]|$)/g;
/** Up to this length, every error matches Go's exactly. */
const EXACT_CHARS_MAX = 65_536;
/** In longer texts, syntax errors within this prefix match Go's, which covers the nesting limit. */
const SCANNED_CHARS_MAX = 262_144;

/**
 * Decodes the first JSON value of a body. An empty body is a message with default values.
 * @throws {MessageFault} with etcd's text if the body is invalid
 */
export function decodeJson<T extends object>(schema: MessageSchema<T>, body: Uint8Array): T {
  if (body.length === 0) return create(schema);
  const text = decoder.decode(body);
  if (text.length > EXACT_CHARS_MAX) return decodeLong(schema, text);
  if (!UNSAFE_NUMBER.test(text) && !mayBeTooDeep(text)) {
    try {
      return fromJson(schema, JSON.parse(text));
    } catch {
      // The slow path below finds the exact error.
    }
  }
  return decodeFirstValue(schema, body);
}

/** The slow path: accepts everything that Go accepts, and otherwise throws Go's error. */
function decodeFirstValue<T extends object>(schema: MessageSchema<T>, body: Uint8Array): T {
  const scanner = new JsonScanner();
  let end: number;
  try {
    end = scanner.scan(body, 0);
    if (end === -1 && scanner.end()) end = body.length;
  } catch (error) {
    if (error instanceof JsonSyntaxError) throw new MessageFault(error.message, error);
    throw error;
  }
  if (end === -1) return create(schema);
  return decodeValue(schema, decoder.decode(body.subarray(0, end)));
}

/**
 * Decodes the text of one JSON value.
 * @throws {MessageFault} with etcd's text if it is invalid
 */
export function decodeValue<T extends object>(schema: MessageSchema<T>, text: string): T {
  if (text.length > EXACT_CHARS_MAX) return decodeLong(schema, text);
  try {
    const value = parseExactly(text);
    if (value === null) return create(schema);
    const fault = describeFault(schema as unknown as MessageSchema<object>, value);
    if (fault !== null) throw new MessageFault(fault);
    return fromJson(schema, plain(value));
  } catch (error) {
    if (error instanceof RpcError) throw error;
    // Nesting within Go's limit can still overflow the engine's stack.
    if (error instanceof RangeError) throw new MessageFault("exceeded max depth", error);
    throw new MessageFault(messageOf(error), error);
  }
}

/**
 * Converts parsed numbers for the codec. Those that a double cannot hold exactly become strings.
 */
function plain(value: unknown): unknown {
  if (value instanceof JsonNumber) {
    const number = Number(value.source);
    return Number.isSafeInteger(number) ? number : value.source;
  }
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) {
    return value;
  }
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, plain(member)]));
}

/**
 * Decodes a long text without reproducing Go's exact errors, which would block the event loop for
 * microseconds per token.
 */
function decodeLong<T extends object>(schema: MessageSchema<T>, text: string): T {
  if (countOf(text, ["{", "[", ":", ","], JSON_PARTS_MAX) > JSON_PARTS_MAX) {
    throw new RpcError(
      GrpcCode.RESOURCE_EXHAUSTED,
      `kvorum: the message has more than ${JSON_PARTS_MAX} fields and values; split it into several requests`,
    );
  }
  try {
    return fromJson(schema, JSON.parse(text.replace(UNSAFE_NUMBERS, '$1"$2"')));
  } catch (error) {
    const message = messageOf(error);
    throw new MessageFault(syntaxFault(text.slice(0, SCANNED_CHARS_MAX)) ?? message, error);
  }
}

/** Go's syntax error for a possibly truncated text, or null if it has none. */
function syntaxFault(text: string): string | null {
  try {
    new JsonScanner().scan(encodeUtf8(text), 0);
    return null;
  } catch (error) {
    if (error instanceof JsonSyntaxError) return error.message;
    throw error;
  }
}

/** Whether the text has enough brackets to exceed Go's nesting limit. */
function mayBeTooDeep(text: string): boolean {
  return text.length > 2 * DEPTH_MAX && countOf(text, ["{", "["], DEPTH_MAX) > DEPTH_MAX;
}

/** Counts occurrences of the characters, stopping at `max + 1`. */
function countOf(text: string, characters: readonly string[], max: number): number {
  let count = 0;
  for (const character of characters) {
    for (let at = text.indexOf(character); at !== -1; at = text.indexOf(character, at + 1)) {
      if (++count > max) return count;
    }
  }
  return count;
}
