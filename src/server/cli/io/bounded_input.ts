/**
 * Reads standard input up to a limit, so that a wrong file or an endless pipe cannot fill memory.
 */
import { concatBytes } from "../../../base/bytes.ts";
import { CommandError } from "../../../base/command_error.ts";
import { REQUEST_BYTES_LIMIT } from "../../../base/limits.ts";

/**
 * Yields the chunks of the input.
 * @throws {CommandError} once they exceed `bytesMax`
 */
export async function* boundedInput(
  input: ReadableStream<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Uint8Array> {
  let byteLength = 0;
  for await (const chunk of input) {
    byteLength += chunk.length;
    if (byteLength > bytesMax) {
      throw new CommandError(
        `Standard input exceeds the limit of ${bytesMax / 1_048_576} MiB`,
      );
    }
    yield chunk;
  }
}

/**
 * Reads all of the input.
 * @throws {CommandError} if no server would accept that much
 */
export async function readInput(input: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  return concatBytes(await Array.fromAsync(boundedInput(input, REQUEST_BYTES_LIMIT)));
}
