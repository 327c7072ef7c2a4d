/** Converts a value between its bytes and the text that the editor shows. */
import { equalBytes } from "../../base/bytes.ts";
import { toHex } from "../../base/hex.ts";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.ts";
import { indentJson, jsonSyntaxError } from "../../client/admin/json_syntax.ts";
import { lineBreakOf, withLineBreak } from "../editor/line_endings.ts";
import { keyToText } from "../../base/key_text.ts";

/** A way to show a value. */
export type ValueFormat = "text" | "json" | "hex";

const HEX_ROW_BYTES = 16;
/** The length of a one-line preview, in bytes. */
const PREVIEW_BYTES = 200;

/** The formats that can show a value without loss, best first. */
export function formatsOf(value: Uint8Array): ValueFormat[] {
  const text = decodeUtf8(value);
  if (!equalBytes(encodeUtf8(text), value)) return ["hex"];
  if (text.includes("\0")) return ["hex", "text"];
  if (jsonSyntaxError(text) !== null) return ["text", "hex"];
  // JSON that already has lines opens as text, so that an edit keeps its layout.
  return /^[[{][^\n]*$/.test(text) ? ["json", "text", "hex"] : ["text", "json", "hex"];
}

/** Writes a value in one of its {@linkcode formatsOf}. */
export function formatValue(value: Uint8Array, format: ValueFormat): string {
  if (format === "text") return decodeUtf8(value);
  if (format === "json") {
    const text = decodeUtf8(value);
    return withLineBreak(indentJson(text), lineBreakOf(text));
  }
  const rows: string[] = [];
  for (let at = 0; at < value.length; at += HEX_ROW_BYTES) {
    const row = value.subarray(at, at + HEX_ROW_BYTES);
    const digits = toHex(row).replace(/../g, "$& ").padEnd(3 * HEX_ROW_BYTES);
    rows.push(`${digits} # ${String.fromCharCode(...row).replace(/[^ -~]/g, ".")}`);
  }
  return rows.join("\n");
}

/**
 * Reads edited text back. In hex, white space and everything after a `#` are ignored.
 * @throws {SyntaxError} with the line of the error
 */
export function parseValue(text: string, format: ValueFormat): Uint8Array {
  const problem = format === "json" ? jsonSyntaxError(text) : null;
  if (problem !== null) throw new SyntaxError(`Invalid JSON at ${problem}`);
  if (format !== "hex") return encodeUtf8(text);
  const digits = text.split("\n").map((line, i) => {
    const pairs = line.split("#")[0];
    if (/\S/.test(pairs.replace(/[\da-f]{2}/gi, ""))) {
      throw new SyntaxError(`Invalid hex at line ${i + 1}: write each byte as two hex digits`);
    }
    return pairs.replace(/\s/g, "");
  }).join("");
  return new Uint8Array(digits.length / 2)
    .map((_, i) => Number.parseInt(digits.slice(2 * i, 2 * i + 2), 16));
}

/** The start of a value on one line. */
export function previewOf(value: Uint8Array): string {
  const head = value.subarray(0, PREVIEW_BYTES);
  const isCut = value.length > PREVIEW_BYTES;
  const text = isCut ? decodeUtf8(head).replace(/\uFFFD$/, "") : decodeUtf8(head);
  const line = text.replace(/\s+/g, " ");
  return (/[\p{Cc}\uFFFD]/u.test(line) ? keyToText(head) : line) + (isCut ? "…" : "");
}
