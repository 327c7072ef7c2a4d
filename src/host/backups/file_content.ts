/** The content of a file or an object, in chunks. */

/** Content that can be read once. */
export interface FileContent {
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Its stored size, which decrypted content stays below. A pipe has none. */
  readonly byteLength?: number;
}

/** Regroups chunks into blocks of `blockBytes`. The last block may be shorter. */
export async function* inBlocks(
  chunks: AsyncIterable<Uint8Array>,
  blockBytes: number,
): AsyncGenerator<Uint8Array> {
  let block = new Uint8Array(blockBytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + blockBytes - filled);
      block.set(piece, filled);
      at += piece.length;
      filled += piece.length;
      if (filled < blockBytes) continue;
      yield block;
      [block, filled] = [new Uint8Array(blockBytes), 0];
    }
  }
  if (filled > 0) yield block.subarray(0, filled);
}
