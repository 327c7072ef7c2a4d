import { type ByteWriter, FullWriterError } from "../base/byte_writer.ts";
import { encode } from "../proto/codec.ts";
import type { MessageSchema } from "../proto/schema.ts";

/** Encodes a message, or returns false if it exceeds the writer's limit. */
export function tryEncode(
  schema: MessageSchema<object>,
  message: object,
  writer: ByteWriter,
): boolean {
  try {
    encode(schema, message, writer);
    return true;
  } catch (error) {
    if (error instanceof FullWriterError) return false;
    throw error;
  }
}
