import { equalBytes } from "../../base/bytes.ts";
import { CommandError } from "../../base/command_error.ts";
import { SHA256_BYTES, type StreamingHash } from "../../base/sha256.ts";

/** Receives the bytes processed so far, and the total if it is known. */
export type OnProgress = (doneBytes: number, totalBytes?: number) => void;

/**
 * Passes on the pieces of a snapshot file, the last of which is the digest of all the others.
 * @throws {CommandError} after the last piece, if it does not match
 */
export async function* checkedSnapshot(
  content: AsyncIterable<Uint8Array>,
  hash: StreamingHash,
  onProgress: OnProgress,
): AsyncGenerator<Uint8Array, void> {
  let byteLength = 0;
  let held: Uint8Array | null = null;
  for await (const piece of content) {
    if (held !== null) await hash.update(held);
    held = piece;
    yield piece;
    onProgress(byteLength += piece.length);
  }
  if (held?.length !== SHA256_BYTES || !equalBytes(await hash.digest(), held)) {
    throw new CommandError("The snapshot arrived incomplete or corrupted: retry");
  }
}
