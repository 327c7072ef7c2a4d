import { SeededPrng } from "../../../base/prng.ts";

/** Bytes that test a link, and that a tunnel cannot compress. */
export function paddingOf(byteCount: number): Uint8Array {
  const prng = new SeededPrng(byteCount);
  return new Uint8Array(new Uint32Array(byteCount / 4).map(() => prng.next() * 2 ** 32).buffer);
}
