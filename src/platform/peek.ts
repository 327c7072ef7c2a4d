import { concatBytes } from "../base/bytes.ts";

/** An input whose start has been read. */
export interface Peeked {
  /** At least the requested bytes, unless the input is shorter. */
  readonly start: Uint8Array;
  /** The whole input, including `start`. It can be iterated once. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

/**
 * Reads the start of an input, so that a wrong file is rejected before the rest is read.
 * @param resources Closes the input. Without it, the caller does.
 */
export async function peek(
  input: AsyncIterable<Uint8Array>,
  bytesMin: number,
  resources?: { defer(close: () => Promise<void>): void },
): Promise<Peeked> {
  const iterator = input[Symbol.asyncIterator]();
  resources?.defer(async () => void await iterator.return?.());
  const held: Uint8Array[] = [];
  for (let byteLength = 0; byteLength < bytesMin;) {
    const { done, value } = await iterator.next();
    if (done === true) break;
    held.push(value);
    byteLength += value.length;
  }
  const start = concatBytes(held);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield start;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return { start, chunks: chunks() };
}
