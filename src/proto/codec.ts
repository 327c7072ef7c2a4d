import { ByteWriter } from "../base/byte_writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { encodeUtf8 } from "../base/utf8.ts";
import type { Field, MessageSchema } from "./schema.ts";
import { WireReader } from "./wire_reader.ts";

/** A message as the generic code sees it. */
type Fields = Record<string, unknown>;

/** Appends the protobuf encoding of `message`. */
export function encode<T extends object>(
  schema: MessageSchema<T>,
  message: T,
  writer: ByteWriter,
): void {
  if (schema.codec.write) schema.codec.write(message, writer);
  else writeFields(schema, message, writer);
}

/**
 * Reused, because allocating a buffer costs more than encoding most messages. Null while in use.
 */
let spareWriter: ByteWriter | null = null;
/** The buffer of a larger message is not worth holding. */
const SPARE_BYTES_MAX = 16_384;

/** Returns the protobuf encoding of `message`. */
export function encodeToBytes<T extends object>(schema: MessageSchema<T>, message: T): Uint8Array {
  const writer = spareWriter ?? new ByteWriter();
  spareWriter = null;
  writer.reset();
  encode(schema, message, writer);
  const bytes = writer.copy();
  if (bytes.length <= SPARE_BYTES_MAX) spareWriter = writer;
  return bytes;
}

/** Side results of decoding a message. */
export interface Reading {
  /** Whether it has fields that this release does not know. */
  hasUnknown: boolean;
}

/**
 * Decodes a message, whose byte fields are views into `bytes`. Unknown fields are skipped.
 * @param partsMax The limit on nested messages and strings. Default: none.
 * @param reading Receives whether there were unknown fields.
 * @throws {MalformedBytesError} If the bytes are malformed.
 */
export function decode<T extends object>(
  schema: MessageSchema<T>,
  bytes: Uint8Array,
  partsMax?: number,
  reading?: Reading,
): T {
  const message = create(schema);
  const reader = new WireReader(bytes, partsMax);
  merge(schema, message, reader);
  if (reading !== undefined) reading.hasUnknown = reader.hasSkipped;
  return message;
}

/** Creates a message with `fields`, and default values for the rest. */
export function create<T extends object>(schema: MessageSchema<T>, fields?: Partial<T>): T {
  const message = schema.codec.zero?.() ?? zero(schema);
  return fields === undefined ? message : Object.assign(message, fields);
}

function zero<T extends object>(schema: MessageSchema<T>): T {
  const message: Fields = { ...schema.empty };
  for (const { repeated, key } of schema.fields) if (repeated) message[key] = [];
  return message as T;
}

/**
 * Reads the rest of the reader's current message into `message`. A later value overrides an earlier
 * one.
 */
function merge<T extends object>(
  schema: MessageSchema<T>,
  message: T,
  reader: WireReader,
): void {
  if (schema.codec.merge) schema.codec.merge(message, reader);
  else while (reader.hasMore) mergeField(schema, message, reader.tag(), reader);
}

/** Reads a length-prefixed message, merging it into `message` if that is given. */
export function readMessage<T extends object>(
  schema: MessageSchema<T>,
  reader: WireReader,
  message: T = create(schema),
): T {
  const outerEnd = reader.enter();
  merge(schema, message, reader);
  reader.leave(outerEnd);
  return message;
}

/** Reads the value of the field whose tag was just read. An unknown field is skipped. */
export function mergeField<T extends object>(
  schema: MessageSchema<T>,
  message: T,
  tag: number,
  reader: WireReader,
): void {
  const field = schema.byNumber[tag >>> 3];
  if (field === undefined) return reader.skip(tag);
  const fields = message as Fields;
  const { key } = field;
  const previous = fields[key];
  if (tag !== field.valueTag) {
    if (tag !== field.tag) throw reader.malformed("a field has the wrong wire type");
    // Packed repeated numbers.
    const outerEnd = reader.enter();
    while (reader.hasMore) (previous as unknown[]).push(readValue(field, reader, undefined));
    reader.leave(outerEnd);
  } else if (field.repeated) {
    (previous as unknown[]).push(readValue(field, reader, undefined));
  } else {
    const value = readValue(field, reader, previous);
    if (field.oneof !== undefined) {
      for (const { oneof, key } of schema.fields) {
        // `delete` is slow even if there is nothing to delete.
        if (oneof === field.oneof && fields[key] !== undefined) delete fields[key];
      }
    }
    fields[key] = value;
  }
}

function readValue(field: Field, reader: WireReader, previous: unknown): unknown {
  const { kind } = field;
  if (kind === "message") {
    return readMessage(schemaOf(field), reader, previous as object | undefined);
  }
  return reader[kind]();
}

/** The schema of a field that holds a message. */
export function schemaOf(field: Field): MessageSchema<object> {
  return (field.schema as () => MessageSchema<object>)();
}

/** Whether `value` is the field's default, which is never encoded. */
export function isZero({ zero }: Field, value: unknown): boolean {
  return value === zero || zero === EMPTY_BYTES && (value as Uint8Array).length === 0;
}

/** Appends a message's fields with the generic code. */
export function writeFields<T extends object>(
  schema: MessageSchema<T>,
  message: T,
  writer: ByteWriter,
): void {
  for (const field of schema.fields) writeField(field, (message as Fields)[field.key], writer);
}

/** Appends a field with its tag, or nothing if it is zero or absent. */
export function writeField(field: Field, value: unknown, writer: ByteWriter): void {
  if (value === undefined || isZero(field, value)) return;
  if (field.repeated !== true) return writeElement(field, value, writer);
  const values = value as readonly unknown[];
  if (isListOfParts(field)) {
    for (const value of values) writeElement(field, value, writer);
  } else if (values.length > 0) {
    writer.varint(field.tag);
    const start = writer.beginPart();
    for (const value of values) writeValue(field, value, writer);
    writer.endPart(start);
  }
}

/** Whether a field is repeated and not packed, so that each element has its own tag. */
export function isListOfParts({ repeated, tag, valueTag }: Field): boolean {
  return repeated && tag === valueTag;
}

/** Appends one value after its tag, zero or not. */
export function writeElement(field: Field, value: unknown, writer: ByteWriter): void {
  writer.varint(field.valueTag);
  writeValue(field, value, writer);
}

function writeValue(field: Field, value: unknown, writer: ByteWriter): void {
  if (typeof value === "number") writeInt64(writer, value);
  else if (typeof value === "boolean") writer.byte(value ? 1 : 0);
  else if (typeof value === "bigint") writer.varint64(value);
  else if (typeof value === "string") writer.bytes(encodeUtf8(value));
  else if (field.kind === "bytes") writer.bytes(value as Uint8Array);
  else writeInner(schemaOf(field), value as object, writer);
}

/** Appends a message after its length. */
export function writeInner<T extends object>(
  schema: MessageSchema<T>,
  message: T,
  writer: ByteWriter,
): void {
  const start = writer.beginPart();
  encode(schema, message, writer);
  writer.endPart(start);
}

/** Appends a signed number; a negative one takes ten bytes. */
export function writeInt64(writer: ByteWriter, value: number): void {
  if (value >= 0) writer.varint(value);
  else writer.varint64(BigInt(value));
}
