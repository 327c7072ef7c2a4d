/**
 * Checks an update that chooses among rows which look alike, but differ in their hidden data.
 *
 * Why: rows are paired with their stored form by position, and no comparison shows that a schema
 * has swapped two such rows.
 */
import { leavesOf, type Origin } from "./origins.ts";
import { fingerprint, partAt, type Replacement, withParts } from "./parts.ts";
import { type Schema, tryReading } from "./read_back.ts";
import { HiddenDataError } from "./restore.ts";
import type { Traced } from "./tags.ts";

/**
 * Gives such rows distinct values, in one field after another, until each reads back in its place.
 * @throws {HiddenDataError} if no field shows that
 */
export function checkLookAlikes(schema: Schema, root: Origin, traced: Traced): void {
  let groups = chosenAmong(root, traced).map((rows) => rows.map(markableLeavesOf));
  for (let field = 0; groups.length > 0; field++) {
    if (groups.flat().some((leaves) => leaves.length <= field)) throw new HiddenDataError();
    const marks = groups.map((rows) => rows.map((leaves, at) => markOf(leaves[field], at + 1)));
    const read = tryReading(schema, withParts(root.stored, marks.flat()));
    groups = groups.filter((_, at) => marks[at].some(({ path, to }) => partAt(read, path) !== to));
  }
}

/** The groups of look-alikes that the update neither removes whole, nor keeps in their order. */
function chosenAmong({ path, shown, parts }: Origin, traced: Traced): Origin[][] {
  const all = [...parts?.values() ?? []].filter((part) => part.parts !== null);
  const nested = all.flatMap((part) => chosenAmong(part, traced));
  if (!Array.isArray(shown)) return nested;
  const result = [partAt(traced.value, path)].flat().flatMap((it) => traced.origins.get(it) ?? []);
  if (all.length === result.length && all.every((row, at) => row === result[at])) return nested;
  const places = new Map(result.map((row, at) => [row, at]));
  const isOutOfOrder = (row: Origin, at: number, rows: Origin[]) =>
    traced.copies.get(row)?.length !== 1 || !(places.get(row)! > (places.get(rows[at - 1]) ?? -1));
  const groups = [...Map.groupBy(all, (row) => fingerprint(row.shown)).values()].filter((rows) =>
    rows.length > 1 && rows.some((row) => traced.copies.has(row)) && rows.some(isOutOfOrder) &&
    new Set(rows.map(({ stored }) => fingerprint(stored))).size > 1
  );
  return [...nested, ...groups];
}

function markableLeavesOf(row: Origin): Origin[] {
  return leavesOf(row).filter(({ shown }) => ["string", "number"].includes(typeof shown));
}

function markOf({ path, shown }: Origin, count: number): Replacement {
  if (typeof shown === "string") return { path, to: shown + count };
  return { path, to: (Number.isSafeInteger(shown) ? Number(shown) : 0) + count };
}
