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

/** Runs the trial, and returns a function that marks the assignments in the update's result. */
export function tryFallbacks(schema: Schema, update: Update, newTag: NewTag): (it: Traced) => void {
  const fallbacks = fallbacksOf(schema, update.root);
  const probes = fallbacks.map(({ leaf }, at) => ({ path: leaf.path, to: probeOf(leaf, at + 1) }));
  let trial: Traced | null = null;
  try {
    const decode = () => withParts(update.decode(), probes);
    if (probes.length > 0) trial = run({ ...update, decode }, newTag);
  } catch {
    // The function has rejected a probe. The update is refused below if that matters.
  }
  return (traced) => {
    for (const [index, { leaf, holder }] of fallbacks.entries()) {
      const probe = probes[index].to;
      const isItem = leaf.path.length > (holder ? holder.path.length + 1 : 0);
      const fieldOf = (it: unknown) => holder ? partOf(it, leaf.path[holder.path.length]) : it;
      const has = (it: unknown, part: unknown) =>
        (isItem ? [fieldOf(it)].flat(Infinity) : [fieldOf(it)]).some((own) => isSame(own, part));
      const copiesIn = (it: Traced) =>
        it.copies.get(holder) ?? (holder?.path.length ? [] : [it.value]);
      for (const [at, copy] of copiesIn(traced).entries()) {
        if (!has(copy, leaf.shown) || traced.origins.get(fieldOf(copy))?.includes(leaf)) continue;
        const twin = trial && copiesIn(trial)[at];
        if (trial && (twin === undefined || has(twin, probe) || !has(twin, leaf.shown))) continue;
        // Safety: an item has no tag, and an object without one may have been parsed again.
        if (!trial || isItem || holder && !traced.copies.has(holder)) throw new HiddenDataError();
        traced.assigned.set(leaf, [...traced.assigned.get(leaf) ?? [], holder && copy]);
      }
    }
  };
}

/** A fallback is what the schema also shows for other data. A conversion depends on the data. */
function fallbacksOf(schema: Schema, root: Origin): Altered[] {
  function readSpoiled(all: readonly Altered[]) {
    const parts = all.map(({ leaf: { path, stored } }) => ({ path, to: spoiled(stored) }));
    return validate(schema, withParts(root.stored, parts));
  }
  const altered = alteredIn(root);
  if (altered.length === 0) return [];
  const rejected = new Set(issuePaths(readSpoiled(altered)).map(String));
  const tolerant = altered.filter(({ leaf }) => !rejected.has(`${leaf.path}`));
  const { value, issues } = readSpoiled(tolerant);
  return tolerant.filter(({ leaf }) => issues || isSame(partAt(value, leaf.path), leaf.shown));
}

function alteredIn(origin: Origin, holder?: Origin): Altered[] {
  const { stored, shown, parts } = origin;
  if (hidesData(origin) && !(stored instanceof ExactNumber)) return [{ leaf: origin, holder }];
  return [...parts ?? []].filter(([name]) => Object.hasOwn(shown!, name))
    .flatMap(([, part]) => alteredIn(part, Array.isArray(shown) ? holder : origin));
}

function spoiled(stored: unknown): unknown {
  return typeof stored === "number" ? stored * 1.000_001 : stored === null ? null : "\0";
}

/** What a fallback shows in the trial. If it can, it has the type that the function expects. */
function probeOf({ stored, shown }: Origin, count: number): unknown {
  if (typeof shown === "string") return `${shown}\0${count}`;
  return typeof shown === "number" ? shown + count : stored;
}
