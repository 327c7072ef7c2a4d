/** Hashes of large data. The runtime's own are several times faster than the portable ones. */
import { sha256, type StreamingHash } from "../base/sha256.ts";

/**
 * What the Workers runtime adds to Web Crypto, whose own digest needs the whole message at once.
 */
interface WorkersCrypto {
  readonly DigestStream?: new (
    algorithm: string,
  ) => WritableStream<Uint8Array> & { readonly digest: Promise<ArrayBuffer> };
}

interface NodeHash {
  update(bytes: Uint8Array): unknown;
  digest(): Uint8Array;
}

interface NodeCrypto {
  createHash(algorithm: string): NodeHash;
}

interface Globals {
  readonly process?: { getBuiltinModule?(name: string): NodeCrypto | undefined };
}

/** Starts a hash of `node:crypto`, if the runtime has that module. */
export function nodeHash(algorithm: string): NodeHash | undefined {
  return (globalThis as Globals).process?.getBuiltinModule?.("node:crypto")?.createHash(algorithm);
}

/** Starts a hash of data that arrives in pieces. */
export function createSha256(): StreamingHash {
  const { DigestStream } = crypto as WorkersCrypto;
  if (DigestStream === undefined) return nodeHash("sha256") ?? sha256.create();
  const stream = new DigestStream("SHA-256");
  const writer = stream.getWriter();
  return {
    update: (bytes) => writer.write(bytes),
    async digest() {
      await writer.close();
      return new Uint8Array(await stream.digest);
    },
  };
}
