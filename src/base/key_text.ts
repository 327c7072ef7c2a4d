/** Keys as text that names exactly one byte string, so that binary keys stay distinct. */
import { concatBytes, latin1 } from "./bytes.ts";
import { decodeUtf8, encodeUtf8 } from "./utf8.ts";

/** One well-formed UTF-8 sequence, or any single byte. Ref: RFC 3629 §4. */
const SEQUENCE =
  /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|[^]/g;
/** Characters that are invisible, reorder text, or stand for malformed bytes. */
const HIDDEN = /[\p{C}\p{Z}\uFFFD]/u;
/** Those of them that text can do without. Emoji and some scripts need the two joiners. */
const MISLEADING = /(?![\u200C\u200D])[\p{Cf}\p{Zl}\p{Zp}]/gu;

/**
 * Writes a key as text. Malformed bytes, invisible characters and a space at either end become
 * `\xNN`, and a backslash is doubled.
 */
export function keyToText(key: Uint8Array): string {
  return latin1(key).replace(SEQUENCE, (sequence, at: number) => {
    if (sequence === "\\") return "\\\\";
    if (sequence === " " && at > 0 && at < key.length - 1) return sequence;
    const bytes = key.subarray(at, at + sequence.length);
    const character = decodeUtf8(bytes);
    if (!HIDDEN.test(character)) return character;
    // Why not `toHex`: its library needs an import map, and the client must load without one.
    return Array.from(bytes, (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
  });
}

/**
 * Escapes, as in a key, the characters with which a cell could reverse or break its row, or hide a
 * difference. All others stay, so the result does not name exactly one text.
 */
export function escapeMisleading(text: string): string {
  return text.replace(MISLEADING, (character) => keyToText(encodeUtf8(character)));
}

/** The inverse of {@linkcode keyToText}. A backslash that starts no escape stands for itself. */
export function textToKey(text: string): Uint8Array {
  return concatBytes(
    text.split(/(\\\\|\\x[\da-fA-F]{2})/).map((part, i) =>
      i % 2 === 0
        ? encodeUtf8(part)
        : Uint8Array.of(part === "\\\\" ? 0x5c : Number.parseInt(part.slice(2), 16))
    ),
  );
}
