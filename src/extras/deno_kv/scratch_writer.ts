import { ByteWriter } from "../../base/byte_writer.ts";

/** A writer that no call is using. Allocating one costs more than encoding a usual key or value. */
let spare: ByteWriter | null = null;

/**
 * Returns a copy of the bytes that `write` produces.
 *
 * Safety: the writer is taken while in use, because a getter of the value may encode another one.
 */
export function withScratchWriter(
  bytesMax: number,
  write: (writer: ByteWriter) => void,
): Uint8Array {
  const writer = spare ?? new ByteWriter();
  spare = null;
  writer.bytesMax = bytesMax;
  write(writer);
  const bytes = writer.copy();
  writer.reset();
  spare = writer;
  return bytes;
}
