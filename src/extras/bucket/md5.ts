import { md5 as portableMd5 } from "@noble/hashes/legacy.js";
import { nodeHash } from "../../platform/hashes.ts";

/** The checksum by which S3 verifies an upload. */
export function md5(bytes: Uint8Array): Uint8Array {
  const hash = nodeHash("md5") ?? portableMd5.create();
  hash.update(bytes);
  return hash.digest();
}
