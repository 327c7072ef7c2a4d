/** Finds stored data that a schema does not show, and that an update must keep in its place. */
import {
  differences,
  fingerprint,
  hasToJson,
  isObject,
  isRecord,
  isSame,
  partOf,
} from "./parts.ts";

/** A part of the value before an update. */
export interface Origin {
  readonly stored: unknown;
  /** What the schema has made of it. */
  readonly shown: unknown;
}

/** Whether each stored item of an array is also shown unchanged, perhaps in another place. */
export function showsAllItems(stored: readonly unknown[], shown: readonly unknown[]): boolean {
  const first = stored.findIndex((item, at) => !isSame(item, shown[at]));
  if (first < 0) return true;
  if (!shown.some((item) => isSame(stored[first], item))) return false;
  const prints = new Set(shown.map(fingerprint));
  return stored.every((item) => prints.has(fingerprint(item)));
}

/**
 * Whether the schema drops or replaces a field or an item, at any depth.
 * @param counts Selects the replacements that count, by what they show.
 */
export function hidesData(
  { stored, shown }: Origin,
  counts: (shown: unknown) => boolean = () => true,
): boolean {
  return differences(stored, shown).some(({ from, to, path }) =>
    Array.isArray(from) && Array.isArray(to)
      ? !showsAllItems(from, to)
      : (from ?? null) !== null && !isRespelled(from, to) &&
        (to === undefined || path.length === 0 || counts(to))
  );
}

/** The fingerprints of some values, and of all their parts. */
export function printsWithin(values: readonly unknown[], prints = new Set<string>()): Set<string> {
  for (const value of values) {
    prints.add(fingerprint(value));
    if (isRecord(value) || Array.isArray(value)) printsWithin(Object.values(value), prints);
  }
  return prints;
}

/**
 * Whether the schema only parses or normalises a part, so that an equal one may take its place.
 * Safety: any other text counts as hidden, because a renamed value looks like a fallback.
 */
function isRespelled(stored: unknown, shown: unknown): boolean {
  // deno-lint-ignore kvorum/simulated -- this parses a date, and reads no clock
  if (shown instanceof Date) return isObject(stored) || !isNaN(+new Date(stored as string));
  if (hasToJson(shown)) return true;
  if (shown === undefined || isRecord(stored) || isRecord(shown)) return false;
  if (typeof shown === "number") return Number(stored) === shown;
  const text = normalised(stored);
  if (shown === true) return /^(1|true|yes|y|on)$/.test(text);
  if (shown === false) return /^(0|false|no|n|off|)$/.test(text);
  return text === "" || text === normalised(shown);
}

function normalised(part: unknown): string {
  return String(part).normalize().replace(/[\s()/_-]/g, "").toLowerCase();
}

/** Whether the JSON of the shown value has all that is stored, in the same spelling. */
export function keepsSpelling({ stored, shown }: Origin): boolean {
  return differences(stored, shown).every(({ from, to }) =>
    from === undefined || hasToJson(to) && to.toJSON() === from
  );
}

/** Whether the schema drops one of an object's own fields. */
export function hidesField({ stored, shown }: Origin): boolean {
  return isRecord(stored) && isRecord(shown) &&
    Object.keys(stored).some((name) => !Object.hasOwn(shown, name));
}

/** The names of an object's own fields that the schema drops or replaces. */
export function hiddenFieldsOf({ stored, shown }: Origin): string[] {
  return !isRecord(stored) ? [] : Object.keys(stored).filter((name) => {
    const [from, to] = [stored[name], partOf(shown, name)];
    // A nested object has an origin of its own, which keeps its hidden data.
    if (from === to || isObject(from) && isObject(to)) return false;
    return !Object.hasOwn(shown as object, name) || hidesData({ stored: from, shown: to });
  });
}

/** Whether a field's stored value is shown in another item than its own, as after a sort. */
export function areMispaired(items: readonly Origin[]): boolean {
  const names = new Set(items.flatMap(({ shown }) => isRecord(shown) ? Object.keys(shown) : []));
  return [...names].some((name) => {
    const changed = items.map(({ stored, shown }) => [partOf(stored, name), partOf(shown, name)])
      .filter(([from, to]) => from !== undefined && from !== to)
      .map((pair) => pair.map(fingerprint));
    const shownPrints = new Set(changed.map(([, to]) => to));
    return changed.some(([from, to]) => from !== to && shownPrints.has(from));
  });
}

/** The error of an update that could lose hidden data, or give it to another object. */
export function hiddenDataError(): TypeError {
  return new TypeError(
    "Cannot update a part with stored data that its schema drops or replaces: copy an item as " +
      "in { ...item }, let the schema keep that data, as looseObject does, or use a codec",
  );
}
