/**
 * Finds the fields to which an update assigns the fallback that they show. That may demote an
 * unknown role to "viewer", or only save a form's draft, so it is refused unless they are empty.
 *
 * A trial on the stored values shows an assignment. But such a value may send the function into
 * another branch, or make it throw. So further trials keep the field out of spreads, to see if the
 * function names it.
 */
import { hidesData, isEmpty, type Origin } from "./origins.ts";
import { describe, isSame, partAt, partOf, withParts } from "./parts.ts";
import { isSameSpelling, issuePaths, type Schema, validate } from "./read_back.ts";
import { HiddenDataError } from "./restore.ts";
import { type NewTag, showingStored, type Traced, tryRun, type Update } from "./tags.ts";

/** A leaf that the schema shows as another value. */
export interface Altered {
  readonly leaf: Origin;
  /** The nearest object around it, if any. Arrays may lie between the two. */
  readonly holder: Origin | undefined;
}

/** Runs the trials, and returns a function that checks the assignments in the update's result. */
export function tryFallbacks(
  fallbacks: readonly Altered[],
  update: Update,
  newTag: NewTag,
): (it: Traced) => void {
  if (fallbacks.length === 0) return () => {};
  const withStored = showingStored(update, fallbacks.map(({ leaf }) => leaf));
  const raw = tryRun(withStored, newTag);
  const unlisted = tryRun(unlisting(update, fallbacks), newTag);
  const both = tryRun(unlisting(withStored, fallbacks), newTag);
  return (traced) => {
    for (const fallback of fallbacks) {
      const { leaf, holder } = fallback;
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
        // Each is null if its trial says nothing. An empty value holds no data to protect.
        const isNamed = isField(fallback) && leaf.shown !== undefined
          ? unlisted && twinHas(unlisted, leaf.shown)
          : null;
        const isSet = raw === null
          ? isEmpty(leaf.stored) ? isNamed : null
          : twinHas(raw, leaf.shown) && !twinHas(raw, leaf.stored);
        if (isSet !== true && isNamed === false || isSet === false && isNamed === null) continue;
        // The function has named the field only to copy it, or to give it a default.
        if (isSet === false && (twinHas(both, leaf.stored) || twinHas(both, leaf.shown))) continue;
        // Safety: an item has no tag, and an object without one may have been parsed again.
        const isTraced = !isItem && (!holder || traced.copies.has(holder));
        if (!isSet || isNamed === false || !isTraced) throw new HiddenDataError();
        if (!isEmpty(leaf.stored)) throw assignedError(leaf);
        traced.assigned.set(leaf, [...traced.assigned.get(leaf) ?? [], holder && copy]);
      }
    }
  };
}

function assignedError({ path }: Origin): TypeError {
  return new TypeError(
    `Cannot assign ${describe(path)} the fallback that it shows, because that replaces stored ` +
      "data: assign only the fields that the user has changed, or use set or a codec",
  );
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

/**
 * A _fallback_ is a shown value that could also be stored in its place, unlike a converted unit.
 * Another spelling of the stored value is none.
 */
export function fallbacksOf(schema: Schema, root: Origin): Altered[] {
  const read = (all: readonly Altered[]) =>
    validate(schema, withParts(root.stored, all.map(({ leaf }) => ({ ...leaf, to: leaf.shown }))));
  const altered = alteredIn(root);
  if (altered.length === 0) return [];
  const rejected = new Set(issuePaths(read(altered)).map(String));
  const valid = altered.filter(({ leaf }) => !rejected.has(`${leaf.path}`));
  const { value, issues } = read(valid);
  return valid.filter(({ leaf }) => issues || isSame(partAt(value, leaf.path), leaf.shown));
}

function alteredIn(origin: Origin, holder?: Origin): Altered[] {
  const { shown, parts } = origin;
  if (hidesData(origin) && !isRespelled(origin)) return [{ leaf: origin, holder }];
  return [...parts ?? []].filter(([name]) => Object.hasOwn(shown!, name))
    .flatMap(([, part]) => alteredIn(part, Array.isArray(shown) ? holder : origin));
}

/** Whether a leaf shows its stored value in another type or letter case. */
function isRespelled({ stored, shown }: Origin): boolean {
  // deno-lint-ignore kvorum/simulated -- this reads no clock
  if (shown instanceof Date) return +new Date(stored as string ?? NaN) === +shown;
  if (typeof shown === "boolean") {
    return [+shown, `${+shown}`, `${shown}`].includes(stored as string);
  }
  if (typeof shown !== "number") return isSameSpelling(stored, shown);
  const text = typeof stored === "string" ? stored.trim() : JSON.stringify(stored);
  return text !== "" && Number(text) === shown;
}
