/**
 * Checks an update that chooses among rows which look alike, but differ in their hidden data.
 *
 * Why: rows are paired with their stored form by position, and no comparison shows that a schema
 * has swapped two such rows.
 */
import { leavesOf, type Origin, originOf, rowsOf } from "./origins.ts";
import {
  describe,
  differences,
  fingerprint,
  isSame,
  partAt,
  type Path,
  type Replacement,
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
interface Mark extends Replacement {
  /** The part that should then show another value. */
  readonly observed: Origin;
}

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
    const marks = groups.map((group) => {
      const markOf = waysOf(group)[way];
      if (markOf === undefined) throw choiceError(group.rows[0]);
      return group.rows.map(markOf);
    });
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

/** For each way to mark the rows of a group, a function that marks one of them. */
function waysOf({ rows: [first], others }: Group): ((row: Origin) => Mark)[] {
  const within = ({ path }: Origin) => path.slice(first.path.length);
  const shown = leavesOf(first).filter((leaf) => leaf.shown !== undefined).map(within);
  // The schema may show these under another name, so the whole row is observed.
  const unshown = leavesOf(originOf(first.stored, first.stored, undefined, first.path)).map(within)
    .filter((field) => partAt(first.shown, field) === undefined);
  return [...shown, ...unshown].flatMap((field, at) => {
    function valuesOf(row: Origin): unknown[] {
      const stored = partAt(row.stored, field);
      const value = typeof stored === "object" ? undefined : stored;
      const borrowed = others.map((other) => partAt(other, field));
      return [...variantsOf(value ?? partAt(row.shown, field)), ...borrowed];
    }
    return valuesOf(first).map((_, variant) => (row: Origin) => ({
      path: [...row.path, ...field],
      to: valuesOf(row)[variant],
      observed: at < shown.length
        ? field.reduce((it, name) => it.parts?.get(name) ?? it, row)
        : row,
    }));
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
      const parts = left.flatMap((marks) => marks.filter((_, at) => isMarked(at)));
      const read = tryReading(schema, withParts(root.stored, parts));
      if (read === REJECTED) return new Set();
      left = left.filter((marks) =>
        marks.every(({ observed: { path, shown } }, at) =>
          isSame(partAt(read, path), shown) !== isMarked(at)
        )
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
