/** The sizes that users download, compared with those of the last release. */
import { say } from "./say.ts";

/** The release that {@linkcode RELEASED_BYTES} describes. */
const RELEASE = "0.16.0";

/** Each size in bytes. Scripts are bundled and minified, and compressed with gzip unless noted. */
export const RELEASED_BYTES = {
  "the whole client": 126_750,
  "the browser replica's worker": 87_897,
  "a page with connect() and lock()": 42_651,
  "that page with Brotli": 37_705,
  "that page, built by Vite from the package": 40_825,
  "the guide's slim Worker": 297_702,
  "the npm install without Deno, uncompressed": 13_686_484,
} as const;

/** A row of the table. */
export type SizeName = keyof typeof RELEASED_BYTES;

/** Only a jump in size fails, so that no code is written to save a few bytes. */
const GROWTH_MAX = 0.1;

/** Describes the change of a size since the last release. */
function sizeChange(name: SizeName, byteCount: number): string {
  const percent = 100 * (byteCount / RELEASED_BYTES[name] - 1);
  const change = `${percent < 0 ? "" : "+"}${percent.toFixed(1)}%`;
  return `${name}: ${byteCount} bytes, ${change} since ${RELEASE}`;
}

/** Prints the change of a size. Returns it as a problem if the size has grown by over 10%. */
export function compareSize(
  name: SizeName,
  byteCount: number,
  print: (line: string) => void = say,
): string[] {
  const change = sizeChange(name, byteCount);
  print(`       ${change}`);
  return byteCount > (1 + GROWTH_MAX) * RELEASED_BYTES[name] ? [change] : [];
}
