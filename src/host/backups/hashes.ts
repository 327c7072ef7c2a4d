/** The hashes of backups. Native ones are several times faster than the portable ones. */
import type { StreamingHash } from "../../base/sha256.ts";
import { createSha256 } from "../../platform/sha256.ts";

interface NodeCrypto {
  createHash(algorithm: string): { update(bytes: Uint8Array): unknown; digest(): Uint8Array };
}

/** Starts a hash of `node:crypto`, or returns undefined on a runtime without that module. */
export function nativeHash(
  algorithm: "md5" | "sha256",
): ReturnType<NodeCrypto["createHash"]> | undefined {
  // An import would keep bundlers for Workers and browsers from building.
  const process = Reflect.get(globalThis, "process");
  const crypto: NodeCrypto | undefined = process?.getBuiltinModule?.("node:crypto");
  return crypto?.createHash(algorithm);
}

/** Starts the fastest SHA-256 of this runtime. */
export function fastestSha256(): StreamingHash {
  return nativeHash("sha256") ?? createSha256();
}
