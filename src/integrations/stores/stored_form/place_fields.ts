/** Finds the fields that a schema takes from a row's place in its list, as an index. */
import { type Origin, rowsOf } from "./origins.ts";
import { differences, fingerprint, isSame, partAt, type Path, withParts } from "./parts.ts";
import { type Schema, tryReading } from "./read_back.ts";

/**
 * For each list, the fields that may identify no row.
 * @param lists None may contain another, because they share each trial.
 */
export function placeFieldsOf(schema: Schema, root: Origin, lists: readonly Origin[]): Path[][] {
  return suspectsOf(schema, root, lists).map((paths, at) => [...paths, ...addedTo(lists[at])]);
}

/** The varying fields that no row stores. A running total may pass both trials. */
function addedTo(list: Origin): Path[] {
  const rows = rowsOf(list);
  return varyingFieldsOf(rows.map(({ shown }) => shown))
    .filter((path) => rows.every(({ stored }) => partAt(stored, path) === undefined));
}

/** The fields that the schema does not clear in a trial. */
function suspectsOf(schema: Schema, root: Origin, lists: readonly Origin[]): Path[][] {
  /** What the schema shows for other rows. Null if it rejects them, or drops or adds one. */
  function read(change: (rows: unknown[]) => unknown[]): (unknown[] | null)[] {
    const parts = lists.map(({ path, stored }) => ({ path, to: change(stored as unknown[]) }));
    const shown = tryReading(schema, withParts(root.stored, parts));
    return parts.map(({ path, to }) => {
      const rows = partAt(shown, path);
      return Array.isArray(rows) && rows.length === to.length ? rows : null;
    });
  }
  // Such a field differs among copies of one row.
  const copies = read((rows) => new Array(rows.length).fill(smallestOf(rows)));
  if (copies.every((rows) => rows !== null)) return copies.map(varyingFieldsOf);
  // If the schema refuses copies: any other field depends on which row is removed.
  const [tails, heads] = [read((rows) => rows.slice(1)), read((rows) => rows.slice(0, -1))];
  return lists.map((list, at) => {
    const shown = rowsOf(list).map((row) => row.shown);
    const isCleared = (path: Path) => {
      const [all, tail, head] = [shown, tails[at], heads[at]]
        .map((rows) => rows?.map((row) => fingerprint(partAt(row, path))));
      return tail && head && !isSame(tail, head) && new Set(tail).isSubsetOf(new Set(all));
    };
    return varyingFieldsOf(copies[at] ?? shown).filter((path) => !isCleared(path));
  });
}

function varyingFieldsOf(rows: readonly unknown[]): Path[] {
  const paths = rows.flatMap((row) => differences(rows[0], row)).map(({ path }) => path);
  return [...Map.groupBy(paths, fingerprint).values()].map(([path]) => path);
}

/** Copies of a larger row could be far larger than the stored value. */
function smallestOf(rows: readonly unknown[]): unknown {
  const sized = rows.map((row) => ({ row, size: JSON.stringify(row).length }));
  return sized.reduce((least, it) => it.size < least.size ? it : least).row;
}
