/** The rows of the Hex view. */
import { toHex } from "../../base/hex.ts";

const ROW_BYTES = 16;
/** The column at which a row's characters start. */
const TEXT_COLUMN = 3 * ROW_BYTES + 1;

/** Writes bytes as rows of hex digits. */
export function hexRowsOf(value: Uint8Array): string[] {
  return Array.from(
    { length: Math.ceil(value.length / ROW_BYTES) },
    (_, i) => toHex(value.subarray(i * ROW_BYTES, (i + 1) * ROW_BYTES)).replace(/..\B/g, "$& "),
  );
}

/** The bytes of a row, or null if it has anything but pairs of hex digits and white space. */
export function bytesOfHexRow(row: string): number[] | null {
  const pairs = /[\da-f]{2}/gi;
  if (/\S/.test(row.replace(pairs, ""))) return null;
  return Array.from(row.matchAll(pairs), ([pair]) => Number.parseInt(pair, 16));
}

/** What follows the digits of a row: padding, and the bytes as ASCII characters. */
export function hexRowText(row: string): string {
  const text = (bytesOfHexRow(row) ?? []).map((byte) => String.fromCharCode(byte)).join("");
  return " ".repeat(Math.max(2, TEXT_COLUMN - row.length)) + text.replace(/[^ -~]/g, ".");
}
