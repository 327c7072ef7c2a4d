/** Decodes JSON requests. */
import { messageOf } from "../../base/error_message.ts";
import { jsonSyntaxError } from "../../base/json_syntax.ts";
import { decodeUtf8 } from "../../base/utf8.ts";
import { create } from "../../proto/codec.ts";
import { fromJson } from "../../proto/json.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { JsonScanner } from "./json_scanner.ts";
import { MessageFault } from "./message_fault.ts";

/** A body that stands for a message with default values. */
const NO_MESSAGE = /^[ \t\r\n]*(?:null[ \t\r\n]*)?$/;
/** Finds an unquoted number that a double may not hold exactly, most likely an ID. */
const LONG_NUMBER = /[:,[\s]-?\d[\d.]{15}/;
/** The source of such a number, if it is an integer that may fit 64 bits. */
const LONG_INTEGER = /^(-?\d{1,20})(?:\.0+)?$/;
/** A string, which is skipped, or such a number. */
const STRING_OR_LONG_NUMBER =
  /"[^"\\]*(?:\\.[^"\\]*)*"?|(?<=[:,[\s])(-?\d[\d.]{15}[\d.eE+-]*)(?=\s*[,\]}])/gs;
/** A reviver and the search for a syntax error take microseconds per token, which adds up. */
const SHORT_CHARS_MAX = 65_536;

/**
 * Decodes the first JSON object of a body. Like etcd's gateway, it ignores whatever follows.
 * @throws {RpcError} if the body is invalid or exceeds a limit
 */
export function decodeJson<T extends object>(schema: MessageSchema<T>, body: Uint8Array): T {
  const text = decodeUtf8(body);
  if (NO_MESSAGE.test(text)) return create(schema);
  const end = new JsonScanner().scan(body);
  const hasRest = end !== -1 && end < body.length;
  return decodeValue(schema, hasRest ? decodeUtf8(body.subarray(0, end)) : text);
}

/**
 * Decodes the text of one object, whose limits {@linkcode JsonScanner} has checked.
 * @throws {MessageFault} if it is invalid
 */
export function decodeValue<T extends object>(schema: MessageSchema<T>, text: string): T {
  try {
    return fromJson(schema, parse(text));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw new MessageFault(messageOf(error));
    // The engine's own message quotes the text, which may hold a password.
    const place = text.length > SHORT_CHARS_MAX ? "" : ` at ${jsonSyntaxError(text)}`;
    throw new MessageFault(`kvorum: invalid JSON${place}`);
  }
}

/** Parses JSON without rounding an ID. Any other long number is infinite, which no field takes. */
function parse(text: string): unknown {
  if (!LONG_NUMBER.test(text)) return JSON.parse(text);
  if (text.length <= SHORT_CHARS_MAX) return JSON.parse(text, keepDigits);
  return JSON.parse(text.replace(STRING_OR_LONG_NUMBER, quoteDigits));
}

/** A reviver that turns a long integer into a `bigint`. */
function keepDigits(_name: string, value: unknown, context?: { source: string }): unknown {
  if (typeof value !== "number" || !LONG_NUMBER.test(` ${context!.source}`)) return value;
  const digits = LONG_INTEGER.exec(context!.source)?.[1];
  return digits === undefined ? Infinity : BigInt(digits);
}

function quoteDigits(token: string, number?: string): string {
  if (number === undefined) return token;
  const digits = LONG_INTEGER.exec(number)?.[1];
  return digits === undefined ? "1e999" : `"${digits}"`;
}
