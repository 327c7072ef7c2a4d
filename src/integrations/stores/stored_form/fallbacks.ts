/**
 * Finds the fields to which an update assigns the fallback that they already show, as in demoting
 * an unknown role to "viewer". Only a trial in which they show another value can tell.
 */
import { ExactNumber } from "../../../client/exact_json.ts";
import { hidesData, type Origin } from "./origins.ts";
import { isSame, partAt, partOf, withParts } from "./parts.ts";
import { issuePaths, type Schema, validate } from "./read_back.ts";
import { HiddenDataError } from "./restore.ts";
import { type NewTag, run, type Traced, type Update } from "./tags.ts";

/** A leaf that the schema shows as another value. */
interface Altered {
  readonly leaf: Origin;
  /** The nearest object around it, if any. Arrays may lie between the two. */
  readonly holder: Origin | undefined;
}

/** Runs the trials, and returns a function that marks the assignments in the update's result. */
export function tryFallbacks(schema: Schema, update: Update, newTag: NewTag): (it: Traced) => void {
  const fallbacks = fallbacksOf(schema, update.root);
  if (fallbacks.length === 0) return () => {};
  const probes = fallbacks.map(({ leaf }, at) => ({ path: leaf.path, to: probeOf(leaf, at + 1) }));
  const probed = { ...update, decode: () => withParts(update.decode(), probes) };
  const trial = tryRun(probed, newTag);
  // A probe can send the function into another branch. These trials show if it names the field.
  const named = tryRun(unlisting(update, fallbacks), newTag);
  const copied = tryRun(unlisting(probed, fallbacks), newTag);
  return (traced) => {
    for (const [index, fallback] of fallbacks.entries()) {
      const { leaf, holder } = fallback;
      const probe = probes[index].to;
      const isItem = leaf.path.length > (holder ? holder.path.length + 1 : 0);
      const fieldOf = (it: unknown) => holder ? partOf(it, leaf.path[holder.path.length]) : it;
      const has = (it: unknown, part: unknown) =>
        (isItem ? [fieldOf(it)].flat(Infinity) : [fieldOf(it)]).some((own) => isSame(own, part));
      const copiesIn = (it: Traced) =>
        it.copies.get(holder) ?? (holder?.path.length ? [] : [it.value]);
      for (const [at, copy] of copiesIn(traced).entries()) {
        if (!has(copy, leaf.shown) || traced.origins.get(fieldOf(copy))?.includes(leaf)) continue;
        const twinHas = (it: Traced | null, part: unknown) =>
          it !== null && at < copiesIn(it).length && has(copiesIn(it)[at], part);
        const isNamed = named === null || !isField(fallback) ? null : twinHas(named, leaf.shown);
        const isAssigned = trial === null
          ? isNamed ?? true
          : twinHas(trial, leaf.shown) && !twinHas(trial, probe);
        // The function may also name the field to copy it, or to give it a default.
        const isExplained = twinHas(copied, probe) || twinHas(copied, leaf.shown);
        if (isNamed && !isAssigned && !isExplained && leaf.shown !== undefined) {
          throw new HiddenDataError();
        }
        if (!isAssigned) continue;
        // Safety: an item has no tag, and an object without one may have been parsed again.
        if (!trial || isItem || holder && !traced.copies.has(holder)) throw new HiddenDataError();
        traced.assigned.set(leaf, [...traced.assigned.get(leaf) ?? [], holder && copy]);
      }
    }
  };
}

function tryRun(update: Update, newTag: NewTag): Traced | null {
  try {
    return run(update, newTag);
  } catch {
    // The function has rejected the trial's value. The update is refused if that matters.
    return null;
  }
}

function isField({ leaf, holder }: Altered): boolean {
  return holder !== undefined && leaf.path.length === holder.path.length + 1;
}

/** An update whose function can read and assign these fields, but whose spreads omit them. */
function unlisting(update: Update, fallbacks: readonly Altered[]): Update {
  const change = (previous: unknown) => {
    for (const { leaf: { path }, holder } of fallbacks.filter(isField)) {
      const [object, name] = [partAt(previous, holder!.path) as object, path.at(-1)!];
      const shown = partOf(object, name);
      Object.defineProperty(object, name, {
        enumerable: false,
        configurable: true,
        get: () => shown,
        set: (value) =>
          Object.defineProperty(object, name, { value, enumerable: true, writable: true }),
      });
    }
    return update.change(previous);
  };
  return { ...update, change };
}

/** A fallback is what the schema also shows for other data. A conversion depends on the data. */
function fallbacksOf(schema: Schema, root: Origin): Altered[] {
  function showingTheSame(among: readonly Altered[], spoil: (leaf: Origin) => unknown): Altered[] {
    function readSpoiled(all: readonly Altered[]) {
      const parts = all.map(({ leaf }) => ({ path: leaf.path, to: spoil(leaf) }));
      return validate(schema, withParts(root.stored, parts));
    }
    if (among.length === 0) return [];
    const rejected = new Set(issuePaths(readSpoiled(among)).map(String));
    const tolerant = among.filter(({ leaf }) => !rejected.has(`${leaf.path}`));
    const { value, issues } = readSpoiled(tolerant);
    return tolerant.filter(({ leaf }) => issues || isSame(partAt(value, leaf.path), leaf.shown));
  }
  const altered = alteredIn(root);
  // A lenient conversion also ignores an extension, but its result cannot be stored in its place.
  const lenient = showingTheSame(showingTheSame(altered, extended), ({ shown }) => shown);
  return [...new Set([...showingTheSame(altered, spoiled), ...lenient])];
}

function alteredIn(origin: Origin, holder?: Origin): Altered[] {
  const { stored, shown, parts } = origin;
  const isRounded = stored instanceof ExactNumber && JSON.parse(JSON.stringify(stored)) === shown;
  if (hidesData(origin) && !isRounded) return [{ leaf: origin, holder }];
  return [...parts ?? []].filter(([name]) => Object.hasOwn(shown!, name))
    .flatMap(([, part]) => alteredIn(part, Array.isArray(shown) ? holder : origin));
}

function spoiled({ stored }: Origin): unknown {
  return typeof stored === "number" ? stored * 1.000_001 : stored === null ? null : "\0";
}

/** Other data that resembles the stored data, so that it passes a check before the fallback. */
function extended(leaf: Origin): unknown {
  const { stored, shown } = leaf;
  if (typeof stored === "string") return `${stored}x`;
  if (!Array.isArray(stored) || !Array.isArray(shown)) return spoiled(leaf);
  return [...stored, ...stored.filter((item) => !shown.some((it) => isSame(it, item)))];
}

/** What a fallback shows in the trial. If it can, it has the type that the function expects. */
function probeOf({ stored, shown }: Origin, count: number): unknown {
  if (typeof shown === "string") return `${shown}\0${count}`;
  return typeof shown === "number" ? shown + count : stored;
}
