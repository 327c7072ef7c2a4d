import { sha256, type StreamingHash } from "../base/sha256.ts";

/**
 * What the Workers runtime adds to Web Crypto, whose own digest needs the whole message at once.
 */
interface WorkersCrypto {
  readonly DigestStream?: new (
    algorithm: string,
  ) => WritableStream<Uint8Array> & { readonly digest: Promise<ArrayBuffer> };
}

/** Starts a hash. That of the Workers runtime is several times faster than the portable one. */
export function createSha256(): StreamingHash {
  const { DigestStream } = crypto as WorkersCrypto;
  if (DigestStream === undefined) return sha256.create();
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
