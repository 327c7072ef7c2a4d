import type { KeyRange } from "../kv/key_range.ts";

/**
 * `keepChanges` takes its prefix as a text. Its sibling calls would read that text as one key, and
 * find no change.
 * @throws {TypeError} for a text that ends in a separator
 */
export function refuseBarePrefix(range: KeyRange): void {
  if (typeof range !== "string" || !/[/:.]$/.test(range)) return;
  throw new TypeError(
    "Cannot tell whether a text that ends in a separator is a key: pass { prefix }, or the key's bytes",
  );
}
