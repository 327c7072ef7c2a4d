/** Finds the stored object from which an update's function has made an object of its result. */
import {
  differences,
  fingerprint,
  isObject,
  isRecord,
  isSame,
  partAt,
  partOf,
  type Path,
  withParts,
} from "./parts.ts";

/** The field that marks an array's item. Unlike a symbol, it survives `structuredClone`. */
const MARK = "\0kvorum";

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
 * An object that the function has moved or mutated keeps its identity. A copy does not, so for
 * copies the function runs once more, on items that carry a mark. That result is never stored.
 */
export class Origins {
  readonly #byIdentity = new Map<unknown, Origin>();
  /** The items of the arrays that are not stored as they are shown. A mark is an index in here. */
  readonly #items: (Origin & { readonly path: Path })[] = [];
  readonly #rerun: (mark: (argument: unknown) => unknown) => unknown;
  #marked: { readonly result: unknown } | null = null;

  /**
   * @param argument The function's argument, before the function has run.
   * @param rerun Runs the function on a new argument, which has passed through `mark`.
   */
  constructor(
    root: Origin,
    argument: unknown,
    rerun: (mark: (argument: unknown) => unknown) => unknown,
  ) {
    this.#rerun = rerun;
    this.#collect(root, argument, []);
  }

  #collect(origin: Origin, argument: unknown, path: Path): void {
    const { stored, shown } = origin;
    if (stored === undefined || !isObject(argument)) return;
    this.#byIdentity.set(argument, origin);
    if (!isObject(stored)) return;
    const isList = Array.isArray(stored) && Array.isArray(shown);
    if (isList && showsAllItems(stored, shown)) return;
    for (const name of Object.keys(stored)) {
      if (!isObject(partOf(argument, name))) continue;
      const part = { stored: stored[name], shown: partOf(shown, name), path: [...path, name] };
      if (isList && isRecord(part.shown)) this.#items.push(part);
      this.#collect(part, partOf(argument, name), part.path);
    }
  }

  /** The origin of an object that the function has taken from its argument. */
  ofObject(part: unknown): Origin | undefined {
    return this.#byIdentity.get(part);
  }

  /** The origin of the item at a path of the result, which may also be an edited copy. */
  ofItem(item: unknown, path: Path): Origin | undefined {
    const known = this.ofObject(item);
    if (known !== undefined || !isRecord(item) || this.#items.length === 0) return known;
    this.#marked ??= { result: this.#runMarked() };
    const twin = partAt(this.#marked.result, path);
    const mark = partOf(twin, MARK);
    const origin = typeof mark === "number" ? this.#items[mark] : undefined;
    // Safety: the marks may have changed what the function does, so a move needs the same result.
    const isProven = isSame(origin?.path, path) ||
      differences(item, twin).every((it) => it.path.at(-1) === MARK);
    return isProven ? origin : undefined;
  }

  #runMarked(): unknown {
    const marks = this.#items.map(({ path }, to) => ({ path: [...path, MARK], to }));
    try {
      return this.#rerun((argument) => withParts(argument, marks));
    } catch {
      // The function has succeeded without marks, so this only leaves its copies without origins.
      return undefined;
    }
  }
}
