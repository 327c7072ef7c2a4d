import { differences, isObject, isSame, partAt, type Replacement, withParts } from "./parts.ts";
import { type Draft, fieldOf, TRIED_FIELDS_MAX, tryReading } from "./read_back.ts";

/**
 * Adds the fields that a patch omits because they equal their default. The update's function may
 * have assigned such a value, and a default such as today's date differs for later readers.
 */
export function withDefaults(draft: Draft): unknown {
  const { json, value } = draft;
  const omitted = differences(json, value).filter(({ from }) => from === undefined);
  if (omitted.length === 0) return json;
  const defaults = inputsAmong(draft, omitted);
  if (defaults.length === 0) return json;
  const read = tryReading(draft, json);
  // Safety: a stored field can change how the others are read, as a version number does. A part
  // may only come closer to the caller's value, as a time does whose default has since advanced.
  const areHarmless = (parts: readonly Replacement[]) =>
    differences(read, tryReading(draft, withParts(json, parts)))
      .every(({ path, to }) => isSame(to, partAt(value, path)));
  if (areHarmless(defaults)) return withParts(json, defaults);
  const fields = [...Map.groupBy(defaults, ({ path }) => fieldOf(path)).values()];
  const harmless = fields.slice(0, TRIED_FIELDS_MAX).filter(areHarmless).flat();
  return areHarmless(harmless) ? withParts(json, harmless) : json;
}

/** The missing parts that the schema looks for. It derives the others from the stored fields. */
function inputsAmong(draft: Draft, missing: readonly Replacement[]): Replacement[] {
  const inputs = new Set<Replacement>();
  tryReading(draft, draft.json, (input) => {
    for (const part of missing) {
      const parent = partAt(input, part.path.slice(0, -1));
      const probe = { enumerable: true, get: () => void inputs.add(part), set() {} };
      if (isObject(parent)) Object.defineProperty(parent, part.path.at(-1)!, probe);
    }
  });
  return [...inputs];
}
