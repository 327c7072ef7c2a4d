/**
 * Building blocks of the specialized codecs. The most frequent messages pass such a codec to their
 * schema. It must produce the same bytes and values as the generic code in `codec.ts`;
 * `tests/proto/` compares the two, and `bench/proto_bench.ts` times them.
 */
import type { ByteWriter } from "../base/byte_writer.ts";
import { writeInner, writeInt64 } from "./codec.ts";
import type { EncodedMessage, MessageSchema } from "./schema.ts";

/** Whether a message carries its own encoding. */
export function isEncoded<T extends object>(message: T): message is T & EncodedMessage {
  return "encoded" in message;
}

/** Appends a field with the given one-byte tag that holds a number, unless it is zero. */
export function writeNumber(tag: number, value: number, writer: ByteWriter): void {
  if (value === 0) return;
  writer.byte(tag);
  writeInt64(writer, value);
}

/** Appends a field with the given one-byte tag that holds bytes, unless there are none. */
export function writeBytes(tag: number, bytes: Uint8Array, writer: ByteWriter): void {
  if (bytes.length === 0) return;
  writer.byte(tag);
  writer.bytes(bytes);
}

/** Appends a field with the given one-byte tag that holds an identifier, unless it is zero. */
export function writeId(tag: number, id: bigint, writer: ByteWriter): void {
  if (id === 0n) return;
  writer.byte(tag);
  writer.varint64(id);
}

/** Appends a field with the given one-byte tag that holds a message, if there is one. */
export function writeMessage<T extends object>(
  tag: number,
  schema: MessageSchema<T>,
  message: T | undefined,
  writer: ByteWriter,
): void {
  if (message === undefined) return;
  writer.byte(tag);
  writeInner(schema, message, writer);
}
