import type { Origin } from "./origins.ts";
import { type Difference, differences, partAt, withParts } from "./parts.ts";

/**
 * Returns the fields that a patch omits because they equal their default, although the function has
 * assigned them. They must be stored, because a default such as today's date differs for later
 * readers. To find them, the function runs once more, on a value without defaults.
 *
 * @param rerun Runs the function on a new argument, which has passed through `prepare`.
 */
export function assignedDefaults(
  { stored, shown }: Origin,
  json: unknown,
  value: unknown,
  rerun: (prepare: (argument: unknown) => unknown) => unknown,
): Difference[] {
  const omitted = addedParts(json, value);
  if (omitted.length === 0) return [];
  const removals = addedParts(stored, shown).map(({ path }) => ({ path, to: undefined }));
  try {
    const result = rerun((argument) => withParts(argument, removals));
    return omitted.filter(({ path }) => partAt(result, path) !== undefined);
  } catch {
    // The function needs the defaults, so it may have assigned any of them.
    return omitted;
  }
}

function addedParts(json: unknown, value: unknown): Difference[] {
  return differences(json, value).filter(({ from }) => from === undefined);
}
