import { differences, isSame, partAt, type Replacement, withParts } from "./parts.ts";
import { type Draft, OTHER_INPUT, tryReading } from "./read_back.ts";

/**
 * Adds the fields that a patch omits because they equal their default. The update's function may
 * have assigned such a value, and a default such as today's date differs for later readers.
 */
export function withDefaults(draft: Draft): unknown {
  const readsBack = (parts: readonly Replacement[], inputs = parts) => {
    const read = tryReading(draft, withParts(draft.json, inputs));
    return parts.every(({ path, to }) => isSame(partAt(read, path), to));
  };
  const omitted = differences(draft.json, draft.value).filter(({ from }) => from === undefined);
  // A field that reads the same whatever it stores is no default: the schema derives it.
  const fields = [...Map.groupBy(omitted, ({ path }) => path.at(-1)).values()]
    .filter((parts) => !readsBack(parts, parts.map(({ path }) => ({ path, to: OTHER_INPUT }))));
  if (fields.length === 0) return draft.json;
  if (readsBack(fields.flat())) return withParts(draft.json, fields.flat());
  // The default of a field that is parsed may not be valid as its input.
  const valid = fields.filter((parts) => readsBack(parts)).flat();
  return readsBack(valid) ? withParts(draft.json, valid) : draft.json;
}
