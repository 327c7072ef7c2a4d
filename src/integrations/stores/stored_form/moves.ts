/** Finds a fallback or a rounded number that an update moves without its stored value. */
import { losesDigits } from "../../../client/exact_json.ts";
import { hidesData, leavesOf, type Origin } from "./origins.ts";
import { describe, differences, fingerprint, isSame, partAt, type Path } from "./parts.ts";
import { type NewTag, showingStored, type Traced, tryRun, type Update } from "./tags.ts";

/** The relative distance between the stand-ins of numbers that round alike. */
const STAND_IN_STEP = 2 ** -48;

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
  const leaves = [...fallbacks.filter(({ stored }) => stored !== null), ...rounded];
  const trial = leaves.length === 0 ? null : tryRun(showingStored(update, leaves), newTag);
  const checkTwins = tryTwins(rounded, update, newTag);
  if (trial === null) return checkTwins;
  const shown = new Map(leaves.map((it) => [fingerprint(it.stored), fingerprint(it.shown)]));
  const shownOf = (part: unknown) => shown.get(fingerprint(part)) ?? fingerprint(part);
  return (traced, json) => {
    checkTwins(traced, json);
    const changes = differences(json, trial.value);
    const twins = twinsAmong(changes.length === 0 ? [] : all);
    for (const { path, from, to } of changes) {
      const isAlike = fingerprint(from) !== fingerprint(to) && shownOf(from) === shownOf(to);
      const isMoved = isAlike && shown.has(fingerprint(to));
      // A draft or a deep copy drops the digits, which matters beside a number that rounds alike.
      const isInDoubt = (isAlike || isSame(to, {})) && shown.has(fingerprint(from)) &&
        twins.has(fingerprint(from));
      if ((isMoved || isInDoubt) && hasSameHolders(traced, trial, path)) throw moveError(path);
    }
  };
}

/** The same for numbers that round alike. Each gets a stand-in, which survives a deep copy. */
function tryTwins(
  rounded: readonly Origin[],
  update: Update,
  newTag: NewTag,
): (traced: Traced, json: unknown) => void {
  const standIns = new Map<string, number>();
  for (const [shown, leaves] of Map.groupBy(rounded, ({ shown }) => shown)) {
    if (typeof shown !== "number" || leaves.length === 1) continue;
    const twins = [...new Set(leaves.map(({ stored }) => fingerprint(stored)))];
    if (twins.length === 1) continue;
    twins.forEach((twin, at) => standIns.set(twin, shown * (1 + (at + 1) * STAND_IN_STEP)));
  }
  if (standIns.size === 0) return () => {};
  const standInOf = (stored: unknown) => standIns.get(fingerprint(stored));
  const leaves = rounded.map((it) => ({ ...it, stored: standInOf(it.stored) ?? it.shown }));
  const trial = tryRun(showingStored(update, leaves), newTag);
  if (trial === null) return () => {};
  const all = new Set<unknown>(standIns.values());
  return (traced, json) => {
    for (const { path, from, to } of differences(json, trial.value)) {
      const isMoved = all.has(to) && (standInOf(from) ?? to) !== to;
      if (isMoved && hasSameHolders(traced, trial, path)) throw moveError(path);
    }
  };
}

function moveError(path: Path): TypeError {
  return new TypeError(
    `Cannot move or copy stored data to ${describe(path)}, because the schema replaces it or ` +
      "JavaScript rounds it: move the object that holds it, or use a codec",
  );
}

/** A function that sorts rows by such a field puts another row in this place in the trial. */
function hasSameHolders(traced: Traced, trial: Traced, path: Path): boolean {
  const originAt = ({ value, origins }: Traced, length: number) =>
    origins.get(partAt(value, path.slice(0, length)))?.[0];
  return path.every((_, length) => originAt(traced, length) === originAt(trial, length));
}

/** The fingerprints of the stored values that show the same as another in their object or array. */
function twinsAmong(leaves: readonly Origin[]): Set<string> {
  const groups = Map.groupBy(leaves, ({ path, shown }) => fingerprint([path.slice(0, -1), shown]));
  const values = [...groups.values()].filter((group) => group.length > 1)
    .map((group) => new Set(group.map(({ stored }) => fingerprint(stored))));
  return new Set(values.flatMap((stored) => stored.size > 1 ? [...stored] : []));
}
