/** Finds a fallback or a rounded number that an update moves without its stored value. */
import { losesDigits } from "../../../client/exact_json.ts";
import { hidesData, isEmpty, type Origin } from "./origins.ts";
import { describe, differences, fingerprint, isSame, partAt, type Path } from "./parts.ts";
import { type NewTag, showingStored, type Traced, tryRun, type Update } from "./tags.ts";

/**
 * Runs the function on the stored values, and returns a function that checks the update's JSON.
 * That throws if a place has another stored value than in the trial, but shows the same.
 *
 * @param fallbacks The leaves that show a fallback.
 */
export function tryMoves(
  fallbacks: readonly Origin[],
  update: Update,
  newTag: NewTag,
): (traced: Traced, json: unknown) => void {
  const all = leavesOf(update.root);
  const rounded = all.filter((it) =>
    it.shown !== undefined && losesDigits(it.stored) && hidesData(it)
  );
  const leaves = [...fallbacks.filter(({ stored }) => !isEmpty(stored)), ...rounded];
  const trial = leaves.length === 0 ? null : tryRun(showingStored(update, leaves), newTag);
  if (trial === null) return () => {};
  const shown = new Map(leaves.map((it) => [fingerprint(it.stored), fingerprint(it.shown)]));
  const shownOf = (part: unknown) => shown.get(fingerprint(part)) ?? fingerprint(part);
  return (traced, json) => {
    for (const { path, from, to } of differences(json, trial.value)) {
      const isAlike = fingerprint(from) !== fingerprint(to) && shownOf(from) === shownOf(to);
      if (!isAlike || !hasSameHolders(traced, trial, path)) continue;
      // A draft assigns a rounded number that is stored nowhere. Its place keeps its digits.
      if (!all.some(({ stored }) => isSame(stored, to))) continue;
      throw new TypeError(
        `Cannot move or copy stored data to ${describe(path)}, because the schema replaces it or ` +
          "JavaScript rounds it: move the object that holds it, or use a codec",
      );
    }
  };
}

/** A function that sorts rows by such a field puts another row in this place in the trial. */
function hasSameHolders(traced: Traced, trial: Traced, path: Path): boolean {
  const originAt = ({ value, origins }: Traced, length: number) =>
    origins.get(partAt(value, path.slice(0, length)))?.[0];
  return path.every((_, length) => originAt(traced, length) === originAt(trial, length));
}

function leavesOf(origin: Origin): Origin[] {
  return origin.parts === null ? [origin] : [...origin.parts.values()].flatMap(leavesOf);
}
