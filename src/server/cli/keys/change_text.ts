/** How the commands of history and journals print values, times and authors. */
import { toText } from "../../../client/data.ts";
import type { KeyValue } from "../../../client/mod.ts";

/** A table shows this much of a value. It keeps all rows in memory, to align them. */
export const SHOWN_BYTES_MAX = 1_024;

/** A version of a key, for a table. The mark shows a change that only adds or removes a lease. */
export function versionCell({ value, lease }: KeyValue): string {
  return lease === 0n ? valueCell(value) : `${valueCell(value)} (expires)`;
}

function valueCell(value: Uint8Array): string {
  const text = toText(value.subarray(0, SHOWN_BYTES_MAX));
  if (value.length <= SHOWN_BYTES_MAX) return text;
  // The cut may have split the last character.
  return `${text.replace(/\uFFFD$/, "")}… (${value.length} bytes)`;
}

/** The cells under the headings TIME and BY. */
export function authorCells(
  { at, by }: { readonly at: Date | null; readonly by: string },
): string[] {
  return [at?.toISOString() ?? "-", by || "-"];
}

/** A revision, and its time if that is known. */
export function pointText(revision: number, at: Date | null): string {
  return at === null ? `revision ${revision}` : `revision ${revision} (${at.toISOString()})`;
}
