/**
 * A patch pairs stored and shown items by their index. That is wrong if a schema drops an item and
 * then pads the array, because an edit of the padding would overwrite the dropped item.
 */
import { type Origin, showsAllItems } from "./hidden_data.ts";
import {
  differences,
  hasToJson,
  isObject,
  isRecord,
  partAt,
  partOf,
  type Path,
  withParts,
} from "./parts.ts";
import { type Draft, fieldOf, TRIED_FIELDS_MAX, tryReading } from "./read_back.ts";

/** A stored array with an item that is not shown in its place. */
interface Suspect {
  readonly path: Path;
  readonly items: readonly unknown[];
  readonly shownCount: number;
}

/** @throws {TypeError} if the schema pads an array in which it drops or replaces stored data */
export function checkPadding(schema: Draft["schema"], root: Origin): void {
  const suspects = suspectsIn(root, []);
  const fields = [...Map.groupBy(suspects, ({ path }) => fieldOf(path)).values()];
  if (
    suspects.some(({ items, shownCount }) => items.length < shownCount) ||
    fields.slice(0, TRIED_FIELDS_MAX).some((arrays) => refillsAny(schema, root, arrays))
  ) {
    throw new TypeError(
      "Cannot update a value with an array that its schema pads, and in which it drops or " +
        "replaces stored data: pad the array where you show it",
    );
  }
}

function suspectsIn({ stored, shown }: Origin, path: Path): Suspect[] {
  if (!isObject(stored) || !isObject(shown)) return [];
  const isList = Array.isArray(stored) && Array.isArray(shown);
  // A patch pairs no items of these arrays.
  if (isList && (stored.length > shown.length || showsAllItems(stored, shown))) return [];
  const inner = Object.entries(stored).flatMap(([name, part]) =>
    isObject(part) ? suspectsIn({ stored: part, shown: partOf(shown, name) }, [...path, name]) : []
  );
  if (!isList || stored.every((item, at) => isShownAs(item, shown[at]))) return inner;
  return [{ path, items: stored, shownCount: shown.length }, ...inner];
}

/** Whether the schema has at most tidied, parsed or added to a stored part. */
function isShownAs(stored: unknown, shown: unknown): boolean {
  return differences(stored, shown).every(({ from, to }) => {
    if (from === undefined || from === null) return true;
    if (Array.isArray(from) && Array.isArray(to)) {
      return from.every((item, at) => isShownAs(item, to[at]));
    }
    if (hasToJson(to)) return isSameJson(from, to.toJSON());
    if (isObject(from) || isRecord(to) || to === undefined) return false;
    if (typeof from === "string" && typeof to === "number") return Number(from) === to;
    return String(from).trim().toLowerCase() === String(to).trim().toLowerCase();
  });
}

/** A time has several spellings. */
function isSameJson(stored: unknown, json: unknown): boolean {
  return JSON.stringify(stored) === JSON.stringify(json) ||
    new Date(stored as string).getTime() === Date.parse(json as string);
}

/** Whether the schema pads one of these arrays after the loss of its last item. */
function refillsAny(schema: Draft["schema"], root: Origin, arrays: readonly Suspect[]): boolean {
  const shortened = arrays.map(({ path, items }) => ({ path, to: items.slice(0, -1) }));
  const read = tryReading({ schema }, withParts(root.stored, shortened));
  return arrays.some(({ path, items }) => partOf(partAt(read, path), "length") === items.length);
}
