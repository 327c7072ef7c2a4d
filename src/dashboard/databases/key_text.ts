import { decodeKey } from "../../extras/deno_kv/keys.ts";
import type { KvKeyPart } from "../../extras/deno_kv/types.ts";

/** Writes a Deno KV key as JavaScript, such as `["visits", 7n]`, or as bytes if it is malformed. */
export function keyText(key: Uint8Array): string {
  try {
    return `[${decodeKey(key).map(partText).join(", ")}]`;
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return bytesText(key);
  }
}

function partText(part: KvKeyPart): string {
  if (typeof part === "object") return bytesText(part);
  if (typeof part === "number") return numberText(part);
  return typeof part === "bigint" ? `${part}n` : JSON.stringify(part);
}

/** Writes bytes as a JavaScript expression. */
export function bytesText(bytes: Uint8Array): string {
  return `new Uint8Array([${bytes.join(", ")}])`;
}

/** Writes a number as JavaScript, including negative zero. */
export function numberText(value: number): string {
  return Object.is(value, -0) ? "-0" : String(value);
}
