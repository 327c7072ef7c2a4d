import { SeededPrng } from "../../../base/prng.ts";

/** Bytes that test a link, and that a tunnel cannot compress. */
export function paddingOf(byteCount: number): Uint8Array {
  const prng = new SeededPrng(byteCount);
  const words = new Uint32Array(Math.ceil(byteCount / 4)).map(() => prng.next() * 2 ** 32);
  return new Uint8Array(words.buffer, 0, byteCount);
}
