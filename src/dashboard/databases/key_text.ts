import { EMPTY_BYTES, startsWith } from "../../base/bytes.ts";
import { keyToText } from "../../base/key_text.ts";
import {
  DATABASE_ID_BYTES,
  DATABASE_KEYS,
  entriesPrefix,
} from "../../core/state_machine/databases/layout.ts";
import { decodeKey } from "../../extras/deno_kv/keys.ts";
import type { KvKeyPart } from "../../extras/deno_kv/types.ts";

const ENTRIES = entriesPrefix(EMPTY_BYTES);
/** One part of a key as `keyText` writes it, and the comma after it. */
const PART =
  /\s*("(?:[^"\\]|\\.)*"|new Uint8Array\(\[[\d,\s]*\]\)|true|false|-?\d+n|NaN|-?Infinity|-?\d+(?:\.\d+)?(?:e[+-]?\d+)?)\s*(?:,|$)/gy;

/** Whether a key of the store belongs to a Deno KV database. */
export function isDatabaseKey(key: Uint8Array): boolean {
  return startsWith(key, DATABASE_KEYS.start);
}

/** Names a key of the store, and a Deno KV entry as its program does. */
export function keyLabel(key: Uint8Array): string {
  if (!startsWith(key, ENTRIES)) return keyToText(key);
  return `Deno KV entry ${keyText(key.subarray(ENTRIES.length + DATABASE_ID_BYTES))}`;
}

/**
 * Reads what {@linkcode keyText} writes. Text without brackets is one string.
 * @throws {SyntaxError} for a malformed part
 */
export function parseKeyText(text: string): KvKeyPart[] {
  if (!text.startsWith("[")) return text === "" ? [] : [text];
  const list = text.slice(1).replace(/\]\s*$/, "").trim();
  if (list.replace(PART, "") !== "") {
    throw new SyntaxError('Write the prefix as a key\'s first parts, such as ["users", 7]');
  }
  return Array.from(list.matchAll(PART), ([, part]) => parsePart(part));
}

function parsePart(text: string): KvKeyPart {
  if (text.startsWith("new")) return Uint8Array.from(JSON.parse(text.slice(text.indexOf("["), -1)));
  if (text.endsWith("n")) return BigInt(text.slice(0, -1));
  return /^["tf]/.test(text) ? JSON.parse(text) : Number(text);
}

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
