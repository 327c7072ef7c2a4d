import { ByteWriter } from "../../base/byte_writer.ts";
import { crc32 } from "../../base/crc32.ts";
import type { ChainPoint } from "../frame_log/frame.ts";
import { corruptionError, FORMAT_VERSION, unknownVersion } from "../frame_log/object_record.ts";

/*
 * Every file begins with 32 bytes:
 *
 *   offset  bytes
 *        0      8  magic: "KVRMLOG" or "KVRMOBJ", then a zero
 *        8      4  version of the format
 *       12      4  zero
 *       16      8  log: sequence of the frame before the first one here; object: zero
 *       24      4  log: checksum of that frame; object: zero
 *       28      4  CRC-32 of the bytes 0 to 27
 *
 * Later versions keep the layout of the first 12 bytes.
 */

/** The size of a file's header. */
export const FILE_HEADER_BYTES = 32;

/** What a file holds: frames of the frame log, or one object. */
type FileKind = "log" | "object";

const MAGIC: Record<FileKind, string> = { log: "KVRMLOG\0", object: "KVRMOBJ\0" };
const NO_POINT: ChainPoint = { sequence: 0, checksum: 0 };
const TWO_32 = 0x1_0000_0000;

/** Encodes the header of a file whose first frame follows `point`. */
export function encodeFileHeader(kind: FileKind, point: ChainPoint = NO_POINT): Uint8Array {
  const writer = new ByteWriter(FILE_HEADER_BYTES);
  for (const char of MAGIC[kind]) writer.byte(char.charCodeAt(0));
  writer.uint32(FORMAT_VERSION);
  writer.uint32(0);
  writer.uint32(point.sequence % TWO_32);
  writer.uint32(Math.floor(point.sequence / TWO_32));
  writer.uint32(point.checksum);
  writer.uint32(crc32(writer.view()));
  return writer.copy();
}

/** Verifies a file's header, and returns the chain point that its first frame follows. */
export function decodeFileHeader(kind: FileKind, bytes: Uint8Array, place: string): ChainPoint {
  if (bytes.length < FILE_HEADER_BYTES) throw corruptionError(`${place}: the file is truncated`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, FILE_HEADER_BYTES);
  const magic = String.fromCharCode(...bytes.subarray(0, 8));
  if (magic !== MAGIC[kind]) throw corruptionError(`${place}: wrong magic number`);
  const version = view.getUint32(8, true);
  if (version !== FORMAT_VERSION) throw unknownVersion(place, version);
  if (crc32(bytes, 0, 0, 28) !== view.getUint32(28, true)) {
    throw corruptionError(`${place}: header checksum mismatch`);
  }
  return {
    sequence: view.getUint32(16, true) + view.getUint32(20, true) * TWO_32,
    checksum: view.getUint32(24, true),
  };
}
