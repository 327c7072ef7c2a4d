/** Writes the changes of an update into the stored JSON. */
import {
  areMispaired,
  hiddenDataError,
  hidesData,
  hidesField,
  type Origin,
  printsWithin,
  showsAllItems,
} from "./hidden_data.ts";
import type { Origins } from "./origins.ts";
import {
  fingerprint,
  hasToJson,
  isObject,
  isOpaque,
  isRecord,
  isSame,
  isSameInOrder,
  partOf,
  type Path,
} from "./parts.ts";

const NEW: Origin = { stored: undefined, shown: undefined };

/**
 * An explicit patch also writes defaults, and parts that have moved to another parent, as they are
 * shown. The schema may read those differently after the change. Hidden data always moves along.
 */
export type Extent = "minimal" | "explicit";

/** Builds the JSON of a function's result, in which each unchanged part has its stored form. */
export class Patcher {
  readonly #origins: Origins;
  readonly #isMinimal: boolean;

  constructor(origins: Origins, extent: Extent) {
    this.#origins = origins;
    this.#isMinimal = extent === "minimal";
  }

  /** @throws {TypeError} if the change could lose stored data that the schema does not show */
  patch({ stored, shown }: Origin, next: unknown, path: Path = []): unknown {
    if (stored === undefined && !this.#isMinimal && !this.#origins.hasHiddenFields) return next;
    if (this.#isMinimal && isSameInOrder(shown, next)) return stored;
    if (isRecord(stored) && isRecord(shown) && isRecord(next)) {
      return this.#patchFields(stored, shown, next, path);
    }
    if (Array.isArray(stored) && Array.isArray(shown) && Array.isArray(next)) {
      if (stored.length <= shown.length && !showsAllItems(stored, shown)) {
        return this.#patchItems(stored, shown, next, path);
      }
      if (isSameInOrder(shown, next)) return stored;
      if (!showsAllItems(stored, shown)) throw hiddenDataError();
    } else if (stored !== undefined && isSame(shown, next)) return stored;
    if (isObject(stored) && hasToJson(shown) && hasToJson(next)) {
      return this.patch({ stored, shown: shown.toJSON() }, next.toJSON(), path);
    }
    // A new part may hold objects that have moved.
    if (Array.isArray(next)) return this.#patchItems([], [], next, path);
    if (!isRecord(next)) return next;
    // Safety: a new object may be a removed one that the function has built again elsewhere.
    if (this.#origins.dropsHiddenFields) throw hiddenDataError();
    return this.#patchFields({}, {}, next, path);
  }

  #patchFields(stored: object, shown: object, next: object, path: Path): object {
    if (mayMissChange(stored, shown, next)) throw hiddenDataError();
    const fields = Object.keys({ ...next, ...stored }).map((name) => {
      const part = partOf(next, name);
      const inPlace = { stored: partOf(stored, name), shown: partOf(shown, name) };
      const partPath = [...path, name];
      return [name, this.patch(this.#originOfField(part, partPath, inPlace), part, partPath)];
    });
    return Object.fromEntries(fields.filter(([, part]) => part !== undefined));
  }

  #originOfField(part: unknown, path: Path, inPlace: Origin): Origin {
    if (!isObject(part)) return inPlace;
    const traced = this.#origins.of(part, path);
    if (traced && (this.#isMinimal || hidesData(traced))) return traced;
    // Safety: an object that is built field by field may be an edit, or a different object.
    if (hidesField(inPlace)) throw hiddenDataError();
    return inPlace;
  }

  #patchItems(stored: unknown[], shown: unknown[], next: unknown[], path: Path): unknown[] {
    const own = new Set(shown);
    const origins = Array.from(next, (item, at) => {
      const origin = this.#origins.of(item, [...path, `${at}`]);
      const applies = origin && (this.#isMinimal || own.has(origin.shown) || hidesData(origin));
      return applies ? origin : undefined;
    });
    const candidates = shown.map((item, at) => ({ stored: stored[at], shown: item }));
    if (this.#origins.hasHiddenFields && areMispaired(candidates)) throw hiddenDataError();
    return completeOrigins(origins, candidates, next)
      .map((origin, at) => this.patch(origin, next[at], [...path, `${at}`]));
  }
}

/** Whether the function may have changed a stored field that the schema shows in another form. */
function mayMissChange(stored: object, shown: object, next: object): boolean {
  if (Object.keys(stored).every((name) => Object.hasOwn(shown, name))) return false;
  // A field that the schema has renamed would outlast its removal.
  return isOpaque(next) ||
    Object.entries(shown).some(([name, part]) =>
      part !== undefined && !Object.hasOwn(stored, name) && partOf(next, name) === undefined
    );
}

/** Gives each item without an origin an unused one: an equal item, or else the one in its place. */
function completeOrigins(
  known: readonly (Origin | undefined)[],
  candidates: readonly Origin[],
  items: readonly unknown[],
): Origin[] {
  const used = new Set(known.map((origin) => origin?.shown).filter(isObject) as unknown[]);
  const unused = new Set(candidates.filter(({ shown }) => !used.has(shown)));
  if (unused.size === 0) return known.map((origin) => origin ?? NEW);
  const take = (origin?: Origin) => origin && unused.delete(origin) ? origin : undefined;
  const inPlace = known.map((origin, at) =>
    origin ?? (isSame(candidates[at]?.shown, items[at]) ? take(candidates[at]) : undefined)
  );
  const byValue = Map.groupBy(unused, ({ shown }) => fingerprint(shown));
  const origins = inPlace.map((origin, at) =>
    origin ?? take(byValue.get(fingerprint(items[at]))?.shift())
  );
  // Safety: an item that is built field by field may be a new one, or an edit of any unused one.
  // It cannot have kept a replaced value that it does not contain.
  const built = items.filter((_, at) => origins[at] === undefined);
  const prints = printsWithin(unused.size > 0 ? built : []);
  const isPadded = candidates.some(({ stored }) => stored === undefined);
  const mayBeKept = (shown: unknown) => isPadded || prints.has(fingerprint(shown));
  if (built.length > 0 && [...unused].some((it) => hidesData(it, mayBeKept))) {
    throw hiddenDataError();
  }
  return origins.map((origin, at) => origin ?? take(candidates[at]) ?? NEW);
}
