/** Snapshot files that a backup job has compressed. */
import { createGunzip } from "node:zlib";
import { concatBytes } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/error_message.ts";

/** Twice the largest recommended quota. A file that expands beyond it is not a snapshot. */
const EXPANDED_BYTES_MAX = 16 * 2 ** 30;
const CHUNK_BYTES = 1_048_576;
/** The first bytes of each format, in hexadecimal. */
const MAGIC = {
  gzip: "1f8b",
  zstd: "28b52ffd",
  xz: "fd377a585a00",
  bzip2: "425a68",
  zip: "504b0304",
};

/**
 * Expands gzip data, and returns uncompressed data unchanged.
 *
 * @throws {Error} for invalid gzip data, and for other compression formats, which it names.
 */
export async function decompress(bytes: Uint8Array): Promise<Uint8Array> {
  const start = bytes.subarray(0, 8).toHex();
  const [format] = Object.entries(MAGIC).find(([, magic]) => start.startsWith(magic)) ?? [];
  if (format === undefined) return bytes;
  if (format !== "gzip") throw new Error(`it is compressed with ${format}: decompress it first`);
  const chunks: Uint8Array[] = [];
  let byteLength = 0;
  try {
    for await (const chunk of createGunzip({ chunkSize: CHUNK_BYTES }).end(bytes)) {
      byteLength += chunk.length;
      if (byteLength > EXPANDED_BYTES_MAX) throw new Error("it expands to more than 16 GiB");
      chunks.push(chunk);
    }
  } catch (cause) {
    throw new Error(`cannot expand its gzip data (${messageOf(cause)})`, { cause });
  }
  return concatBytes(chunks);
}

/** Whether data starts with the header of a tar archive. */
export function isTarArchive(bytes: Uint8Array): boolean {
  return String.fromCharCode(...bytes.subarray(257, 262)) === "ustar";
}
