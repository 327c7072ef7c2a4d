import { closeSync, openSync, readSync } from "node:fs";
import { peek } from "../../platform/peek.ts";

/**
 * Far above any configuration or secret. The YAML parser blocks the process, and needs up to 60
 * times a file's size in memory.
 */
export const FILE_BYTES_MAX = 1_048_576;

/**
 * Reads a file that a flag names.
 * @throws {RangeError} if it exceeds 1 MiB
 */
export function readBounded(path: string): Uint8Array {
  const bytes = readStart(path, FILE_BYTES_MAX + 1);
  if (bytes.length > FILE_BYTES_MAX) throw tooLarge();
  return bytes;
}

/** Reads at most `byteLength` bytes of a file, which may be a pipe that never ends. */
export function readStart(path: string, byteLength: number): Uint8Array {
  const bytes = new Uint8Array(byteLength);
  const descriptor = openSync(path, "r");
  try {
    for (let length = 0; length < byteLength;) {
      const count = readSync(descriptor, bytes, length, byteLength - length, null);
      if (count === 0) return bytes.slice(0, length);
      length += count;
    }
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Like {@linkcode readBounded}, for a stream, such as standard input.
 * @throws {RangeError} if it exceeds 1 MiB
 */
export async function readBoundedStream(input: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  await using resources = new AsyncDisposableStack();
  const { start } = await peek(input, FILE_BYTES_MAX + 1, resources);
  if (start.length > FILE_BYTES_MAX) throw tooLarge();
  return start;
}

function tooLarge(): RangeError {
  return new RangeError(`it exceeds the limit of ${FILE_BYTES_MAX / 1_048_576} MiB`);
}
