/**
 * Checks an update that chooses among rows which look alike, but differ in their hidden data.
 *
 * Why: rows are paired with their stored form by position, and no comparison shows that a schema
 * has swapped two such rows.
 */
import { leavesOf, type Origin, rowsOf } from "./origins.ts";
import {
  describe,
  differences,
  fingerprint,
  isSame,
  partAt,
  type Path,
  withParts,
} from "./parts.ts";
import { placeFieldsOf } from "./place_fields.ts";
import { REJECTED, type Schema, tryReading } from "./read_back.ts";
import type { Traced } from "./tags.ts";

/** Rows that look alike, and up to two rows that look different. */
interface Group {
  readonly rows: readonly Origin[];
  readonly others: readonly unknown[];
  /** What the update has changed in a copy of a row. */
  readonly editOf: (row: Origin, copy: unknown) => unknown[];
}

/** Another stored value for a field of a row, which the schema may accept. */
type Mark = readonly [field: Origin, stored: unknown];

/**
 * Marks such rows, in one way after another, until each mark reads back in its row's place.
 * @throws {TypeError} if no mark shows that
 */
export function checkLookAlikes(schema: Schema, root: Origin, traced: Traced): void {
  const places = new Map<unknown, readonly [list: unknown[], at: number]>();
  for (const list of traced.origins.keys()) {
    if (Array.isArray(list)) list.forEach((row, at) => places.set(row, [list, at]));
  }
  /** Whether the update removes all these rows, or keeps their order and edits all alike. */
  function areTreatedAlike({ rows, editOf }: Group): boolean {
    const copies = rows.map((row) => traced.copies.get(row) ?? []);
    return copies.every((own, at) =>
      own.length === copies[0].length && own.every((copy, count) => {
        if (at === 0) return true;
        const previous = copies[at - 1][count];
        const [from, to] = [previous, copy].map((row) => places.get(row));
        const isInOrder = from && to && from[0] === to[0] && from[1] < to[1];
        return isInOrder && isSame(editOf(rows[at - 1], previous), editOf(rows[at], copy));
      })
    );
  }
  let groups = groupsOf(schema, root, traced).filter((group) => !areTreatedAlike(group));
  for (let way = 0; groups.length > 0; way++) {
    const marks = groups.map(({ rows, others }) => rows.map((row) => marksOf(row, others)[way]));
    const unproven = groups.find((_, at) => marks[at].some((mark) => mark === undefined));
    if (unproven !== undefined) throw choiceError(unproven.rows[0]);
    const inPlace = readInPlace(schema, root, marks);
    groups = groups.filter((_, at) => !inPlace.has(marks[at]));
  }
}

function groupsOf(schema: Schema, root: Origin, traced: Traced): Group[] {
  const levels = Map.groupBy(listsOf(root), ({ path }) => path.length);
  return [...levels.values()].flatMap((lists) =>
    placeFieldsOf(schema, root, lists).flatMap((fields, at) => groupsIn(lists[at], fields, traced))
  );
}

/** @param ignored The fields that may identify no row. */
function groupsIn(list: Origin, ignored: readonly Path[], traced: Traced): Group[] {
  const blanks = ignored.map((path) => ({ path, to: undefined }));
  const lookOf = (row: Origin) => fingerprint(withParts(row.shown, blanks));
  const ignoredKeys = new Set(ignored.map(fingerprint));
  // A random default differs in each run, without any edit.
  const editOf = (row: Origin, copy: unknown) =>
    differences(row.shown, copy)
      .filter(({ path }) =>
        !ignoredKeys.has(fingerprint(path)) || partAt(row.stored, path) !== undefined
      )
      .map(({ path, to }) => ({ path, to }));
  const looks = [...Map.groupBy(rowsOf(list), lookOf).values()];
  const groups = looks.filter((rows) => rows.some((row) => !isSame(row.stored, rows[0].stored)));
  return groups.map((rows) => {
    const [edited] = rows.flatMap((row) =>
      traced.copies.get(row)?.filter((copy) => editOf(row, copy).length > 0) ?? []
    );
    return { rows, editOf, others: [edited, looks.find((other) => other !== rows)?.[0].stored] };
  });
}

function listsOf(origin: Origin): Origin[] {
  const rows = rowsOf(origin);
  const nested = rows.flatMap(listsOf);
  return Array.isArray(origin.shown) && rows.length > 1 ? [origin, ...nested] : nested;
}

function marksOf(row: Origin, others: readonly unknown[]): Mark[] {
  return leavesOf(row).filter(({ shown }) => shown !== undefined).flatMap((leaf) => {
    const value = typeof leaf.stored === "object" ? leaf.shown : leaf.stored ?? leaf.shown;
    const borrowed = others.map((other) => partAt(other, leaf.path.slice(row.path.length)));
    return [...variantsOf(value), ...borrowed].map((stored): Mark => [leaf, stored]);
  });
}

/** Values that often keep a format or a range, as of a date, a rating or a unique ID. */
function variantsOf(value: unknown): unknown[] {
  if (value === null) return ["a", 1];
  if (typeof value === "boolean") return [!value];
  if (typeof value === "number") return [value + 1, Math.trunc(value / 2), value + 1_000_000];
  if (typeof value !== "string") return [];
  return [(value.startsWith("1") ? "2" : "1") + value.slice(1), `${value}a`];
}

/**
 * The groups in which only the marked rows change. Each trial marks the rows by one bit of their
 * index, which tells all rows apart. It also marks the opposite rows, so that no sort can pass.
 */
function readInPlace(schema: Schema, root: Origin, groups: readonly Mark[][]): Set<Mark[]> {
  let left = groups;
  for (let bit = 1; left.some(({ length }) => bit < length); bit *= 2) {
    for (const side of [0, bit]) {
      const isMarked = (at: number) => (at & bit) === side;
      const parts = left.flatMap((marks) => marks.filter((_, at) => isMarked(at)))
        .map(([{ path }, to]) => ({ path, to }));
      const read = tryReading(schema, withParts(root.stored, parts));
      if (read === REJECTED) return new Set();
      left = left.filter((marks) =>
        marks.every(([{ path, shown }], at) => isSame(partAt(read, path), shown) !== isMarked(at))
      );
    }
  }
  return new Set(left);
}

function choiceError({ path }: Origin): TypeError {
  return new TypeError(
    `Cannot tell apart the rows of ${describe(path.slice(0, -1))}, because they differ only in ` +
      "stored data that the schema hides: store an ID in each, and add it to the schema",
  );
}
