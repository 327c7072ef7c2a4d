/** Recognizes a snapshot by its first bytes, and expands one that a backup job has compressed. */
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { concatBytes, latin1, startsWith } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/error_message.ts";
import { isBoltFile } from "../../../core/state_machine/etcd_file/bolt_reader.ts";
import { SNAPSHOT_MAGIC } from "../../../core/state_machine/snapshot_file.ts";
import { peek } from "../../../platform/peek.ts";

/** Twice the largest recommended quota. A file that expands beyond it is not a snapshot. */
const EXPANDED_BYTES_MAX = 16 * 2 ** 30;
const CHUNK_BYTES = 1_048_576;
/** Enough to recognize every format: the size of a tar header. */
export const START_BYTES = 512;
/** The first bytes of each format, in hexadecimal. */
const MAGIC = {
  gzip: "1f8b",
  zstd: "28b52ffd",
  xz: "fd377a585a00",
  bzip2: "425a68",
  zip: "504b0304",
};

/**
 * Reads a snapshot of Kvorum or etcd into memory, and expands it if it is gzipped.
 *
 * @param bytesMax The input's greatest size, if known. It is then read into one buffer, which the
 * store adopts, and so needs half the memory.
 * @throws {Error} for invalid gzip data; for any other format, as soon as its start has arrived
 */
export async function readSnapshotContent(
  input: AsyncIterable<Uint8Array>,
  bytesMax?: number,
): Promise<Uint8Array> {
  await using resources = new AsyncDisposableStack();
  const file = await peek(input, START_BYTES, resources);
  const isGzipped = compressionOf(file.start) === "gzip";
  const { start, chunks } = isGzipped
    ? await peek(expand(file.chunks), START_BYTES, resources)
    : file;
  const read = (offset: number, count: number) => start.slice(offset, offset + count);
  if (!startsSnapshot(start) && !isBoltFile({ byteLength: start.length, read })) {
    throw new Error(describeOther(start));
  }
  if (isGzipped || bytesMax === undefined) return concatBytes(await Array.fromAsync(chunks));
  const bytes = new Uint8Array(bytesMax);
  let byteLength = 0;
  for await (const chunk of chunks) {
    if (byteLength + chunk.length > bytesMax) throw new Error("it grew while it was read");
    bytes.set(chunk, byteLength);
    byteLength += chunk.length;
  }
  return bytes.subarray(0, byteLength);
}

/** Whether these are the first bytes of a file in the age format. */
export function startsEncrypted(start: Uint8Array): boolean {
  return latin1(start.subarray(0, START_BYTES)).startsWith("age-encryption.org/");
}

/** Whether these are the first bytes of an uncompressed snapshot in Kvorum's format. */
export function startsSnapshot(start: Uint8Array): boolean {
  return startsWith(start, SNAPSHOT_MAGIC);
}

function compressionOf(start: Uint8Array): string | undefined {
  const hex = start.subarray(0, 8).toHex();
  return Object.entries(MAGIC).find(([, magic]) => hex.startsWith(magic))?.[0];
}

function describeOther(start: Uint8Array): string {
  if (/^\s*-----BEGIN AGE ENCRYPTED FILE-----/.test(latin1(start.subarray(0, START_BYTES)))) {
    return "it is an armored age file: decrypt it with age --decrypt first";
  }
  const compression = compressionOf(start);
  if (compression !== undefined) return `it is compressed with ${compression}: decompress it first`;
  return String.fromCharCode(...start.subarray(257, 262)) === "ustar"
    ? "it is a tar archive: extract it first"
    : "it is not a snapshot of Kvorum or etcd, or its start is corrupted";
}

async function* expand(gzipped: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const gunzip = createGunzip({ chunkSize: CHUNK_BYTES });
  // A failure destroys `gunzip`, so the loop below throws it.
  pipeline(Readable.from(gzipped), gunzip, () => {});
  let byteLength = 0;
  try {
    for await (const chunk of gunzip) {
      byteLength += chunk.length;
      if (byteLength > EXPANDED_BYTES_MAX) throw new Error("it expands to more than 16 GiB");
      yield chunk;
    }
  } catch (cause) {
    throw new Error(`cannot expand its gzip data (${messageOf(cause)})`, { cause });
  }
}
