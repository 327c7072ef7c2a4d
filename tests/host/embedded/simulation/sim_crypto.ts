import { type Prng, randomBytes } from "../../../../src/base/prng.ts";
import { sha256 } from "../../../../src/base/sha256.ts";
import { SIM_SIGNING } from "../../../simulator/cluster/sim_signing.ts";

/** A substitute for Web Crypto, whose real calls finish in real time and with random keys. */
export function simulatedCrypto(prng: Prng): object {
  return {
    getRandomValues: crypto.getRandomValues.bind(crypto),
    randomUUID: () => `${prng.id()}`,
    subtle: {
      ...SIM_SIGNING,
      digest: (_algorithm, data) => Promise.resolve(sha256(data).slice().buffer),
      deriveBits({ salt }, key, bitCount) {
        const bits = new Uint8Array(bitCount / 8);
        bits.set(sha256(Uint8Array.of(...salt, ...key)));
        return Promise.resolve(bits.buffer);
      },
      exportKey: (_format, key) => Promise.resolve(key),
      generateKey() {
        const key = randomBytes(prng, 32);
        return Promise.resolve({ publicKey: key, privateKey: key });
      },
    },
  };
}
