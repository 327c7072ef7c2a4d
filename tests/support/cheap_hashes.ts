/**
 * Runs PBKDF2 with one iteration until the result is disposed. A password's real hash takes over
 * 0.1 s of CPU time, which would dominate a test that is not about the hash.
 */
export function cheapHashes(): Disposable {
  const { subtle } = crypto;
  const { deriveBits } = subtle;
  subtle.deriveBits = (algorithm, key, length) =>
    deriveBits.call(subtle, { ...algorithm as Pbkdf2Params, iterations: 1 }, key, length as number);
  return { [Symbol.dispose]: () => void (subtle.deriveBits = deriveBits) };
}
